/** A test file that fails leaves no process behind. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { run, until } from "../support/tools.ts";

const TOOLS = new URL("../support/tools.ts", import.meta.url).href;
const ENDS = {
  "fails, and its own hooks still find them running": `
    after(() => { if (!shell.child.killed) console.log("child " + shell.stdout); });
    it("fails", () => { throw new Error("failed"); });`,
  exits: `console.log("child " + shell.stdout); process.exit(1);`,
};

for (const [name, end] of Object.entries(ENDS))
  it(`processes and their children end with a test file that ${name}`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "children-"));
    const file = join(folder.path, "leaks.test.ts");
    writeFileSync(
      file,
      `import { after, it } from "node:test";
      const { Running, until } = await import("${TOOLS}");
      const shell = new Running(["sh", "-c", "sleep 100 & echo $!; wait"], { timeoutMs: 100_000 });
      await until("the shell has a child", 30_000, () => shell.stdout !== "");
      ${end}`,
    );
    const { code, stdout, stderr } = await run([process.execPath, file]);
    assert.equal(code, 1, stderr);
    const [, pid = ""] = /child (\d+)/.exec(stdout) ?? assert.fail(stdout + stderr);
    await until(`process ${pid} has ended`, 30_000, async () => {
      return /^\s*(Z|$)/.test((await run(["ps", "-o", "stat=", "-p", pid])).stdout);
    });
  });
