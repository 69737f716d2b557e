/** Which program the launcher starts in a checkout and in an installed package, and on which versions of Node. */
import { deepEqual, equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import manifest from "../../package.json" with { type: "json" };
import { run } from "../support/tools.ts";

const BIN = fileURLToPath(new URL("../../node/bin", import.meta.url));

/** A folder with the launcher, but without a program. */
function folder(context: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), "quorate-launcher-"));
  context.after(() => rmSync(root, { recursive: true, force: true }));
  cpSync(BIN, join(root, "node/bin"), { recursive: true });
  writeFileSync(join(root, "package.json"), '{"type":"module"}');
  return root;
}

/** The program that the launcher starts if all of `programs` exist. */
async function started(context: TestContext, programs: readonly string[]): Promise<string> {
  const root = folder(context);
  for (const program of programs) {
    mkdirSync(dirname(join(root, program)), { recursive: true });
    writeFileSync(join(root, program), `console.log(${JSON.stringify(program)});\n`);
  }
  const launcher = join(root, "node/bin/quorate.js");
  const { code, stdout } = await run([process.execPath, launcher], { timeoutMs: 20_000 });
  equal(code, 0);
  return stdout.trim();
}

test("in a checkout the launcher starts the sources, even if there is an old build in dist", async (context) => {
  equal(await started(context, ["node/main.ts", "dist/bin/quorate.js"]), "node/main.ts");
});

test("in a package, which has no sources, the launcher starts the build", async (context) => {
  equal(await started(context, ["dist/bin/quorate.js"]), "dist/bin/quorate.js");
});

test("a program starts on the Node that package.json names and on later ones, and says one line on an older one", async (context) => {
  const root = folder(context);
  writeFileSync(join(root, "node/main.ts"), "");
  const oldest = manifest.engines.node.replace(">=", "");
  const [major, minor] = oldest.split(".").map(Number);
  const outcomeOn = async (version: string): Promise<unknown> => {
    const pretend = `--import=data:text/javascript,Object.defineProperty(process.versions,"node",{value:"${version}"})`;
    const { code, stderr } = await run([
      process.execPath,
      pretend,
      join(root, "node/bin/quorate.js"),
    ]);
    return [code, stderr];
  };
  for (const version of [`${oldest}.0`, `${major}.100.0`, `${major + 1}.0.0`])
    deepEqual(await outcomeOn(version), [0, ""]);
  for (const version of [`${major}.${minor - 1}.9`, `${major}.2.0`, `${major - 1}.99.0`])
    deepEqual(await outcomeOn(version), [
      2,
      `quorate: needs Node ${oldest} or newer, but this is ${version}. Install it from https://nodejs.org.\n`,
    ]);
});

test("the program gets the bytes of its arguments and variables", (context) => {
  const root = folder(context);
  const program = `
    import { exactArguments, exactEnvironment } from ${JSON.stringify(join(BIN, "../../src/process/exact-words.ts"))};
    console.log(JSON.stringify([...exactArguments(), exactEnvironment().KEY]));`;
  writeFileSync(join(root, "node/main.ts"), program);
  const script = String.raw`KEY=$'\xff' exec "$@" $'caf\xe9' ''`;
  const args = ["-c", script, "-", process.execPath, join(root, "node/bin/quorate.js")];
  const { stdout } = spawnSync("bash", args, { timeout: 20_000, encoding: "utf8" });
  deepEqual(JSON.parse(stdout), ["caf\udce9", "", "\udcff"]);
});
