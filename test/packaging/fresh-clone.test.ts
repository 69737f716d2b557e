// @needs released-node
/** The commands that people run first in a clone, with a stand-in for npm and for the command itself. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { StandIns } from "../support/stand-ins.ts";
import { run, succeed, tool } from "../support/tools.ts";

const DEPLOYMENT = ["deploy", "undeploy", "release", "tarball"];

/** Returns the command that runs a script in a clone without dependencies. */
function cloneInto(folder: string, script: string): string[] {
  const clone = join(folder, "clone");
  for (const path of ["package.json", "node/bin", "node/tooling/scripts.js"])
    cpSync(join(ROOT, path), join(clone, path), { recursive: true });
  return [process.execPath, tool("npm"), "--prefix", clone, "--silent", "run", script];
}

for (const name of DEPLOYMENT)
  it(`npm run ${name} installs the dependencies until that has succeeded once`, async () => {
    using standIns = new StandIns({ npm: "" }, ["sh", "node"]);
    const { folder } = standIns;
    const command = [...cloneInto(folder, name), "--", "--output=a b"];
    const program = "console.log(process.argv.slice(2).join())";
    writeFileSync(join(folder, "clone/node/tooling/commands.ts"), program);
    // As an interrupted installation leaves it.
    mkdirSync(join(folder, "clone/node_modules"));
    assert.equal(await succeed(command, { env: { PATH: folder } }), `${name},--output=a b\n`);
    writeFileSync(join(folder, "clone/node_modules/.package-lock.json"), "{}");
    await succeed(command, { env: { PATH: folder } });
    assert.deepEqual(standIns.calls(), ["npm ci"]);
  });

for (const name of ["start", "test", "prepare", ...DEPLOYMENT])
  it(`npm run ${name} with an old Node says in one line how to get a new one`, async () => {
    using standIns = new StandIns({ node: `exec "${tool("released-node")}" "$@"` }, ["sh"]);
    const { folder } = standIns;
    const { code, stderr } = await run(cloneInto(folder, name), { env: { PATH: folder } });
    assert.match(stderr, /^quorate: needs Node 26.15 or newer, but this is 24\..*nodejs.org.\n$/);
    assert.equal(code, 2);
  });
