/**
 * `node node/tooling/build/executable/main.ts FOLDER [ARCHITECTURE]` writes the standalone program `quorate` for Linux, and the
 * licenses of its parts. The program consists of Node, the bundled scripts, and two native addons: classic-level for LevelDB, and
 * @node-rs/crc32. The image and the tarballs that replace those of etcd contain it as `etcd`, `etcdctl`, and `etcdutl`.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Addon, LOADER, VFS_FLAG } from "./names.ts";
import { NO_WARNINGS, V8_FLAGS } from "../../../base/runtime/node-flags.ts";
import { bundleScripts } from "./assets.ts";
import { type Locked, unpackLocked } from "./locked-package.ts";

const LEVELDB_PACKAGE = "node_modules/classic-level";
/** LevelDB's addon for each supported architecture, by its name in `process.arch`. */
const LEVELDB_ADDONS = new Map([
  ["x64", "classic-level.node"],
  ["arm64", "classic-level.armv8.node"],
]);

const [folder, architecture = process.arch] = process.argv.slice(2);
const levelDbAddon = LEVELDB_ADDONS.get(architecture);
if (folder === undefined || levelDbAddon === undefined)
  throw new Error(`the arguments are a folder and one of ${[...LEVELDB_ADDONS.keys()].join(", ")}`);
if (process.platform !== "linux" || !LEVELDB_ADDONS.has(process.arch))
  throw new Error("the standalone program can be built only on Linux, on x64 or arm64");

const read = (...path: string[]): string => readFileSync(join(...path), "utf8");
const lock = JSON.parse(read("package-lock.json")) as { packages: Record<string, Locked> };
const { version, integrity } = JSON.parse(read("node/tooling/build/executable/node.json")) as {
  version: string;
  integrity: Record<string, string>;
};
using work = mkdtempDisposableSync(join(tmpdir(), "quorate-"));
const unpackNode = (cpu: string): string =>
  unpackLocked(`node-linux-${cpu}`, { version, integrity: integrity[cpu] ?? "" }, work.path);
const node = unpackNode(architecture);
// Node reads only the format that the same version writes, so this machine's own Node cannot be the builder.
const builder = architecture === process.arch ? node : unpackNode(process.arch);
const crcName = `@node-rs/crc32-linux-${architecture}-gnu`;
const crc = unpackLocked(crcName, lock.packages[`node_modules/${crcName}`] as Locked, work.path);

const scripts = await bundleScripts();
for (const [name, text] of scripts.assets) writeFileSync(join(work.path, name), text);
const addons: Record<Addon, string> = {
  "classic-level.addon": resolve(LEVELDB_PACKAGE, `prebuilds/linux-${architecture}`, levelDbAddon),
  "crc32.addon": join(crc, `crc32.linux-${architecture}-gnu.node`),
};
const config = {
  executable: join(node, "bin/node"),
  output: resolve(folder, "quorate"),
  // The program contains this path, so it is relative. Each build then has the same bytes.
  main: LOADER,
  assets: { ...Object.fromEntries(scripts.assets.keys().map((name) => [name, name])), ...addons },
  execArgv: [...V8_FLAGS, NO_WARNINGS, VFS_FLAG],
  disableExperimentalSEAWarning: true,
};
writeFileSync(join(work.path, "sea.json"), JSON.stringify(config));
mkdirSync(folder, { recursive: true });
execFileSync(join(builder, "bin/node"), ["--build-sea=sea.json"], { cwd: work.path });

const licenses = [
  `Node.js\n\n${read(node, "LICENSE")}`,
  `LevelDB\n\n${read(LEVELDB_PACKAGE, "deps/leveldb/leveldb-1.20/LICENSE")}`,
  `Snappy\n\n${read(LEVELDB_PACKAGE, "deps/snappy/snappy/COPYING")}`,
  `@node-rs/crc32\n\n${read("node_modules/@node-rs/crc32/LICENSE")}`,
  scripts.licenses,
];
writeFileSync(join(folder, "LICENSES.txt"), licenses.join("\n\n"));
