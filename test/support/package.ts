/** Installs the npm package without the sources, and with its declared dependencies only. Needs no network. */
import assert from "node:assert/strict";
import { chmodSync, cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "./scan.ts";
import { codeBlocks } from "./markdown.ts";
import { succeed } from "./tools.ts";

const PACKAGE = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  readonly version: string;
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
};

/** The runner builds the sources before it starts a job. */
const IS_BUILT = "TEST_OPERATOR" in process.env;

/** Packs the package, and unpacks it below `home` as npm would. Its programs are then in `node_modules/.bin`. */
export async function installPackage(home: string, { builds = !IS_BUILT } = {}): Promise<void> {
  const [stage, modules] = [join(home, "stage"), join(home, "node_modules")];
  mkdirSync(stage);
  for (const name of ["package.json", "LICENSE", "tsconfig.json", "src", "node", "operator"])
    cpSync(join(ROOT, name), join(stage, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(stage, "node_modules"));
  if (builds) await succeed(["npm", "run", "build", "--prefix", stage]);
  else cpSync(join(ROOT, "dist"), join(stage, "dist"), { recursive: true });
  await succeed(["npm", "pack", stage, "--ignore-scripts", "--pack-destination", home]);
  const installed = join(modules, "quorate");
  mkdirSync(installed, { recursive: true });
  const archive = join(home, `quorate-${PACKAGE.version}.tgz`);
  await succeed(["tar", "-xzf", archive, "-C", installed, "--strip-components=1"]);
  for (const name of Object.keys(PACKAGE.dependencies))
    link(join(ROOT, "node_modules", name), join(modules, name));
  for (const [name, path] of Object.entries(PACKAGE.bin)) {
    chmodSync(join(installed, path), 0o755);
    link(join(installed, path), join(modules, ".bin", name));
  }
}

/** The programs of a page that talk to the cluster of `npm start`, changed to talk to `endpoint`. */
export function clientPrograms(page: string, endpoint: string): string[] {
  const local = /\["127\.0\.0\.1:2379".*?\]/;
  const programs = codeBlocks(readFileSync(join(ROOT, page), "utf8"))
    .filter(({ code }) => local.test(code))
    .map(({ code }) => code.replace(local, `["${endpoint}"]`));
  assert.notEqual(programs.length, 0, `${page} has programs`);
  return programs;
}

/** The example `service.mjs` runs until it is stopped. conformance/client-service.test.ts tests it. */
export function isFiniteExample(path: string): boolean {
  return path.endsWith(".mjs") && !path.endsWith("service.mjs");
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path);
}
