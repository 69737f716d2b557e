/**
 * `npm run build && node test/released/record.ts FOLDER` writes what this checkout stores to FOLDER, and the names that it
 * offers to `surface.json`. It needs etcd. If the release's own recorder misses something, extend this one, and copy the folder
 * `test` into the checkout of the release.
 */
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ROOT } from "../support/scan.ts";
import { recordAdopted } from "./adopted.ts";
import { recordCopies } from "./copies.ts";
import { recordMembers } from "./members.ts";
import { recordOperatorObjects } from "./operator-objects.ts";
import { pack } from "./programs.ts";
import { recordRequests } from "./request-records.ts";
import { recordSetAside } from "./set-aside.ts";
import { recordSuccession } from "./succession.ts";
import { surface } from "./surface.ts";
import { recordValueFiles } from "./value-files.ts";

const [, , name] = process.argv;
if (name === undefined) throw new Error("usage: node test/released/record.ts FOLDER");
const target = resolve(name);
mkdirSync(target, { recursive: true });

// The new record replaces the old one, so it must have all of its names.
execFileSync(process.execPath, [join(import.meta.dirname, "surface.test.ts")], {
  stdio: "inherit",
});
const names = `${JSON.stringify(await surface(), null, 1)}\n`;
writeFileSync(join(import.meta.dirname, "surface.json"), names);
pack(join(ROOT, "charts"), ["quorate-operator"], join(target, "chart.tar.gz"));
const built = join(ROOT, "dist");
const types = globSync("src/{api,base,client}/**/*.d.ts", { cwd: built });
pack(built, types, join(target, "client-types.tar.gz"));

const folder = mkdtempSync(join(tmpdir(), "released-"));
try {
  await recordAdopted(folder, target);
  await recordValueFiles(folder, target);
  await recordMembers(folder, target);
  await recordCopies(folder, target);
  await recordSuccession(folder, target);
  await recordSetAside(folder, target);
} finally {
  rmSync(folder, { recursive: true });
}
await recordRequests(target);
await recordOperatorObjects(target);
