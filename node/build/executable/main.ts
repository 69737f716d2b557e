/**
 * `node node/build/executable/main.ts FOLDER [ARCHITECTURE]` writes the standalone program `quorate` for Linux, and the licenses
 * of its parts. The program consists of Node, the bundled scripts, and two native addons: classic-level for LevelDB, and koffi
 * for calling C functions. The image and the tarballs that replace those of etcd contain it as `etcd`, `etcdctl`, and `etcdutl`.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NO_WARNINGS, V8_FLAGS } from "../../runtime/node-flags.ts";
import { type Addon, LOADER } from "../../executable/names.ts";
import { bundleScripts } from "./assets.ts";
import { buildExecutable } from "./executable.ts";
import { type Locked, readLockedPackageFiles } from "./locked-package.ts";
import { ARM64, X64 } from "./prologue.ts";

const LEVELDB_PACKAGE = "node_modules/classic-level";
/** The supported architectures, by their names in `process.arch`. */
const TARGETS = new Map([
  ["x64", { cpu: X64, levelDbAddon: "classic-level.node" }],
  ["arm64", { cpu: ARM64, levelDbAddon: "classic-level.armv8.node" }],
]);

const [folder, architecture = process.arch] = process.argv.slice(2);
const target = TARGETS.get(architecture);
if (folder === undefined || target === undefined)
  throw new Error(`the arguments are a folder and one of ${[...TARGETS.keys()].join(", ")}`);

// These packages are specific to the architecture. They come from npm, in the versions that node.json and package-lock.json name.
const lock = JSON.parse(readFileSync("package-lock.json", "utf8")) as {
  packages: Record<string, Locked>;
};
const pinned = JSON.parse(readFileSync("node/build/executable/node.json", "utf8")) as {
  version: string;
  integrity: Record<string, string>;
};
const node = readLockedPackageFiles(
  `node-linux-${architecture}`,
  { ...pinned, integrity: pinned.integrity[architecture] ?? "" },
  {
    program: "bin/node",
    license: "LICENSE",
  },
);
const koffi = readLockedPackageFiles(
  `@koromix/koffi-linux-${architecture}`,
  lock.packages[`node_modules/@koromix/koffi-linux-${architecture}`] as Locked,
  {
    addon: `linux_${architecture}/koffi.node`,
  },
);
const addons: Record<Addon, Buffer> = {
  "classic-level.addon": readFileSync(
    `${LEVELDB_PACKAGE}/prebuilds/linux-${architecture}/${target.levelDbAddon}`,
  ),
  "koffi.addon": koffi.addon,
};
const scripts = await bundleScripts();
const program = buildExecutable(node.program, target.cpu, {
  main: scripts.assets.get(LOADER) ?? "",
  assets: new Map<string, string | Buffer>([...scripts.assets, ...Object.entries(addons)]),
  nodeFlags: [...V8_FLAGS, NO_WARNINGS],
});
const licenses = [
  `Node.js\n\n${node.license.toString()}`,
  `LevelDB\n\n${readFileSync(`${LEVELDB_PACKAGE}/deps/leveldb/leveldb-1.20/LICENSE`, "utf8")}`,
  `Snappy\n\n${readFileSync(`${LEVELDB_PACKAGE}/deps/snappy/snappy/COPYING`, "utf8")}`,
  scripts.licenses,
];
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, "quorate"), program, { mode: 0o755 });
writeFileSync(join(folder, "LICENSES.txt"), licenses.join("\n\n"));
