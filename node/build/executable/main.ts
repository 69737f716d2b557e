/**
 * `node node/build/executable/main.ts FOLDER [ARCHITECTURE]` writes the standalone program `quorate` for Linux, and the licenses
 * of its parts. The image and the tarballs in etcd's layout contain this program as `etcd`, `etcdctl`, and `etcdutl`.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NO_WARNINGS, V8_FLAGS } from "../../runtime/node-flags.ts";
import { type Addon, LOADER } from "../../executable/names.ts";
import { bundleScripts } from "./assets.ts";
import { buildExecutable } from "./executable.ts";
import { readLocked } from "./locked-package.ts";
import { ARM64, X64 } from "./prologue.ts";

const LEVEL = "node_modules/classic-level";
/** By Node's name of the architecture. */
const TARGETS = new Map([
  ["x64", { cpu: X64, level: "classic-level.node" }],
  ["arm64", { cpu: ARM64, level: "classic-level.armv8.node" }],
]);

const [folder, architecture = process.arch] = process.argv.slice(2);
const target = TARGETS.get(architecture);
if (folder === undefined || target === undefined)
  throw new Error(`the arguments are a folder and one of ${[...TARGETS.keys()].join(", ")}`);

const node = readLocked(`node-linux-${architecture}`, { program: "bin/node", license: "LICENSE" });
const koffi = readLocked(`@koromix/koffi-linux-${architecture}`, {
  addon: `linux_${architecture}/koffi.node`,
});
const addons: Record<Addon, Buffer> = {
  "classic-level.addon": readFileSync(`${LEVEL}/prebuilds/linux-${architecture}/${target.level}`),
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
  `LevelDB\n\n${readFileSync(`${LEVEL}/deps/leveldb/leveldb-1.20/LICENSE`, "utf8")}`,
  `Snappy\n\n${readFileSync(`${LEVEL}/deps/snappy/snappy/COPYING`, "utf8")}`,
  scripts.licenses,
];
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, "quorate"), program, { mode: 0o755 });
writeFileSync(join(folder, "LICENSES.txt"), licenses.join("\n\n"));
