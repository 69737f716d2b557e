/** The commands that people run first in a clone, with a stand-in for npm and for the command itself. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../unit/conventions/scan.ts";
import { StandIns } from "../support/stand-ins.ts";
import { run, succeed, tool } from "../support/tools.ts";

for (const name of ["deploy", "undeploy", "release", "tarball"])
  it(`npm run ${name} installs the dependencies until that has succeeded once`, async () => {
    using standIns = new StandIns({ npm: "", node: "" }, ["sh"]);
    const { folder } = standIns;
    for (const file of ["package.json", "operator/deploy/run.sh"])
      cpSync(join(ROOT, file), join(folder, file));
    const command = [process.execPath, tool("npm"), "--prefix", folder, "run", name];
    // As an interrupted installation leaves it.
    mkdirSync(join(folder, "node_modules"));
    await succeed(command, { env: { PATH: folder } });
    writeFileSync(join(folder, "node_modules/.package-lock.json"), "{}");
    await succeed(command, { env: { PATH: folder } });
    const own = `node operator/deploy/commands.ts ${name}`;
    const check = "node node/bin/check-node.js";
    assert.deepEqual(standIns.calls(), [check, "npm ci", own, check, own]);
  });

it("an old Node is named as the problem where no other can be fetched", async () => {
  const check = (platform: string, node: string): ReturnType<typeof run> => {
    const pretend = `Object.defineProperties(process, { platform: { value: "${platform}" }, versions: { value: { node: "${node}" } } })`;
    return run([
      process.execPath,
      `--import=data:text/javascript,${pretend}`,
      join(ROOT, "node/bin/check-node.js"),
    ]);
  };
  const { code, stderr } = await check("darwin", "20.19.0");
  assert.equal(code, 2);
  assert.match(stderr, /needs Node 24 or newer/);
  assert.equal((await check("darwin", "24.0.0")).code, 0);
  assert.equal((await check("linux", "20.19.0")).code, 0);
});
