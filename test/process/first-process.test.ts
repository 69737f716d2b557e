// @needs root
/** SIGTERM for the first process of a container, while the program is still loading. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const moduleOf = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;

/** Runs a program as process 1, with `code` in the place of its large module. Resolves to the exit code. */
async function runAsFirst(program: string, module: string, code: string): Promise<number | null> {
  const slow = moduleOf(`${code}; process.kill(1, "SIGTERM");
    await new Promise(() => setTimeout(() => process.exit(99), 30_000));`);
  const hook = moduleOf(`import { registerHooks } from "node:module";
    registerHooks({ resolve: (name, context, next) =>
      name === "${module}" ? { url: "${slow}", shortCircuit: true } : next(name, context) });`);
  const node = [process.execPath, `--import=${hook}`, join(ROOT, "node/bin", program)];
  const unshare = ["unshare", "--pid", "--fork", "--kill-child"];
  return (await run([...unshare, ...node], { timeoutMs: 120_000 })).code;
}

for (const [program, module] of [
  ["quorate.js", "./member-process.ts"],
  ["quorate-operator.js", "./process.ts"],
] as const)
  it(`${program} ends as the first process, although it has no handler yet`, async () => {
    assert.equal(await runAsFirst(program, module, ""), 143);
  });

it("a program that has a handler stops in its own way", async () => {
  const handler = 'process.once("SIGTERM", () => setImmediate(() => process.exit(7)))';
  assert.equal(await runAsFirst("quorate-operator.js", "./process.ts", handler), 7);
});
