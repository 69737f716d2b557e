/** The runner itself, in a repository that has only a few small tests. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { ROOT } from "../unit/conventions/scan.ts";
import { unmetNeeds } from "../support/runner/needs.ts";
import { SHARES } from "../support/runner/plan.ts";
import { run, succeed, until } from "../support/tools.ts";

const COPIED = ["unit/conventions/scan.ts", "support"];
const IMPORTS = `import { describe, it } from "node:test"; import { spawn } from "node:child_process"; import fs from "node:fs";`;

function repositoryWith(context, tests) {
  const root = mkdtempSync(join(tmpdir(), "runner-"));
  context.after(() => rmSync(root, { recursive: true, force: true }));
  for (const path of COPIED)
    cpSync(join(ROOT, "test", path), join(root, "test", path), { recursive: true });
  const write = (path, text) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write(
    "package.json",
    JSON.stringify({ type: "module", scripts: { build: "true", test: "true", check: "true" } }),
  );
  write("test/support/seed.ts", "");
  write("test/support/runner/failed-seeds.tsv", "job\tseed\n");
  for (const [name, text] of Object.entries<string>(tests))
    write(`test/new/${name}.test.ts`, `${IMPORTS}\n${text}`);
  // With that variable, `node --test` would take itself for a test file.
  const main = [
    "env",
    "-u",
    "NODE_TEST_CONTEXT",
    "-u",
    "SEED",
    process.execPath,
    "test/support/runner/main.ts",
  ];
  return {
    git: (...words) =>
      succeed(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", ...words], {
        cwd: root,
      }),
    read: (path) => readFileSync(join(root, path), "utf8"),
    runner: (...words) =>
      run([...main, ...words], { cwd: root, env: { TMPDIR: root }, timeoutMs: 120_000 }),
  };
}

it("a skipped test or suite is counted, and fails a run of everything", async (context) => {
  const { runner } = repositoryWith(context, {
    one: `it("a", (t) => t.skip("no disk"));`,
    suite: `describe("b", { skip: "no disk" }, () => it("c", () => {}));`,
  });
  const named = await runner("test/new");
  assert.equal(named.code, 0, named.stdout + named.stderr);
  assert.match(named.stdout, /^skipped tests: 2$/m);
  const all = await runner("all");
  assert.equal(all.code, 1);
  assert.match(all.stdout, /^0 passed, 2 failed$/m);
});

it("a file fails if it leaves a process running, which is then killed", async (context) => {
  const { runner, read } = repositoryWith(context, {
    leaks: `it("a", () => {
      const child = spawn("sleep", ["200"], { stdio: "ignore", detached: true });
      child.unref();
      fs.writeFileSync("pid", String(child.pid));
    });`,
  });
  const { code, stdout } = await runner("test/new");
  assert.equal(code, 1);
  assert.match(stdout, /left a process running: sleep 200/);
  await until("the process has ended", 10_000, async () =>
    /^\s*(Z|$)/.test((await run(["ps", "-o", "stat=", "-p", read("pid")])).stdout),
  );
});

it("a file fails if it leaves a process that has an environment of its own", async (context) => {
  const { runner } = repositoryWith(context, {
    leaks: `it("a", () => spawn("/bin/sleep", ["60"], { stdio: "ignore", env: {} }).unref());`,
  });
  assert.match((await runner("test/new")).stdout, /left a process running: \/bin\/sleep 60/);
});

it("a file fails if it has no tests, exits early, or excuses a failure as to do", async (context) => {
  const { runner } = repositoryWith(context, {
    empty: "",
    exits: `it("a", () => process.exit(0)); it("b", () => { throw new Error("b"); });`,
    excuses: `it("a", (t) => { t.todo(); throw new Error("a"); });`,
  });
  assert.match((await runner("test/new")).stdout, /^\d+ passed, 3 failed$/m);
});

it("the seed of a job that crashes is kept with the job's variables", async (context) => {
  const { runner, read } = repositoryWith(context, {
    a: `// @long 1\nimport "../support/seed.ts"; it("a", () => {}); if (process.env.TEST_LONG) process.kill(process.pid, "SIGKILL");`,
  });
  await runner("--long", "test/new");
  assert.equal(
    read("test/support/runner/failed-seeds.tsv"),
    "job\tseed\ntest/new/a.test.ts TEST_LONG=1 TEST_PART=1/1\t1\n",
  );
});

it("a file fails if it uses a program that it has not declared", async (context) => {
  const { runner } = repositoryWith(context, {
    a: `import { tool } from "../support/tools.ts"; it("a", () => tool("promtool"));`,
  });
  assert.match((await runner("test/new")).stdout, /uses promtool: add prometheus/);
});

it("a file that needs a quiet machine starts when the others have ended", async (context) => {
  const { runner, read } = repositoryWith(context, {
    a: `// @needs quiet\nfs.appendFileSync("order", "quiet ");`,
    b: `setTimeout(() => fs.appendFileSync("order", "other "), 1000);`,
  });
  await runner("test/new");
  assert.equal(read("order"), "other quiet ");
});

it("a file that starts kubelets runs after the other quiet files, even if it is longer", async (context) => {
  if (unmetNeeds().includes("kubelets")) return context.skip("this machine cannot run kubelets");
  const { runner, read } = repositoryWith(context, {
    long: `// @needs quiet, kubelets\n// @parts 1\nfs.appendFileSync("order", "kubelets "); it("a", () => {});`,
    short: `// @needs quiet\nfs.appendFileSync("order", "quiet "); it("a", () => {});`,
  });
  await runner("test/new");
  assert.equal(read("order"), "quiet kubelets ");
});

it("the commit selects the share and the seed, and a seed that has failed runs again later", async (context) => {
  const { runner, git } = repositoryWith(context, {
    seeded: `// @always\nimport "../support/seed.ts"; it("a", () => { throw new Error("with " + process.env.SEED); });`,
  });
  await git("init");
  await git("commit", "--allow-empty", "--message=first");
  const first = await runner();
  const [, seed] =
    new RegExp(`^== share 2 of ${SHARES}, SEED=(\\d+)`).exec(first.stdout) ??
    assert.fail(first.stdout + first.stderr);
  assert.equal(first.code, 1);
  assert.ok(first.stdout.includes(`with ${seed}`));

  await git("commit", "--allow-empty", "--message=second");
  const second = await runner();
  assert.match(second.stdout, new RegExp(`^== share 3 of ${SHARES},`));
  assert.match(second.stdout, /^jobs left out: 1 not selected/m);
  assert.ok(!second.stdout.includes(seed));
  assert.ok((await runner("all", "1")).stdout.includes(`with ${seed}`));
});
