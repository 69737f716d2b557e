import assert from "node:assert/strict";
import { dirname, relative } from "node:path";
import { it } from "node:test";
import { testsFor } from "../../support/runner/selection.ts";

const IMPORTS: Readonly<Record<string, readonly string[]>> = {
  "src/a/leaf.ts": [],
  "src/a/trunk.ts": ["src/a/leaf.ts"],
  "src/a/lonely.ts": [],
  "src/ab/user.ts": ["src/a/trunk.ts"],
  "test/unit/property/a/indirect.test.ts": ["src/ab/user.ts"],
  "test/unit/src/a/unrelated.test.ts": [],
  "test/unit/src/ab/far.test.ts": ["src/ab/user.ts"],
  "test/unit/property/near.test.ts": ["src/a/trunk.ts"],
  "test/process/leaf.test.ts": [],
  "test/kubernetes/leaf.test.ts": ["src/a/leaf.ts"],
};
const FILES = Object.entries(IMPORTS).map(([path, imports]) => ({
  path,
  text: imports.map((each) => `import "./${relative(dirname(path), each)}";`).join("\n"),
}));
const LOADING = ["test/unit/property/a/indirect.test.ts", "test/unit/property/near.test.ts"];

it("a source has its nearest tests, those of its folder that load it, and those named after it", () => {
  assert.deepEqual(testsFor("src/a/leaf.ts", FILES), [...LOADING, "test/process/leaf.test.ts"]);
  assert.deepEqual(testsFor("src/a", FILES), LOADING);
});

it("a thread has the tests of the code that starts it, and a program those that begin with its name", () => {
  const files = [
    { path: "src/a/thread.ts", text: "" },
    { path: "src/a/pool.ts", text: 'threadScript(import.meta.url, "thread");' },
    { path: "test/unit/pool.test.ts", text: 'import "../../src/a/pool.ts";' },
    { path: "test/process/thread-ends.test.ts", text: "" },
    { path: "test/process/threadbare.test.ts", text: "" },
  ];
  assert.deepEqual(testsFor("src/a/thread.ts", files), [files[2]?.path, files[3]?.path]);
});

it("a folder of tests stands for itself", () => {
  assert.deepEqual(testsFor("test/kubernetes", FILES), ["test/kubernetes/leaf.test.ts"]);
});

it("a file that no test loads, or that does not exist, has no tests", () => {
  assert.deepEqual(testsFor("src/a/lonely.ts", FILES), []);
  assert.deepEqual(testsFor("src/b/leaf.ts", FILES), []);
});
