import assert from "node:assert/strict";
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { replaceFile } from "../../../../src/process/replace-file.ts";

it("a write that fails leaves the old file and no draft", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-replace-"));
  const path = join(folder.path, "file");
  writeFileSync(path, "old");
  const replaced = replaceFile(path, async (file) => {
    await file.writeFile("half");
    throw new Error("the source broke");
  });
  await assert.rejects(replaced, /the source broke/);
  assert.deepEqual(readdirSync(folder.path), ["file"]);
  assert.equal(readFileSync(path, "utf8"), "old");
});

it("a failed sync of the directory is an error, unless the file system has no such sync", async ({
  mock,
}) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-replace-"));
  const replaceWith = (code: string): Promise<void> =>
    replaceFile(join(folder.path, "file"), async (file) => {
      mock.restoreAll();
      mock.method(Object.getPrototypeOf(file), "sync", async function (this: FileHandle) {
        if (this !== file) throw Object.assign(new Error(code), { code });
      });
    });
  await replaceWith("EINVAL");
  await assert.rejects(replaceWith("EIO"), { code: "EIO" });
});
