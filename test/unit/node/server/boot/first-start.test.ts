// @slow
/** A first start that fails deletes nothing that another process has written meanwhile. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, it } from "node:test";

import { FirstStart } from "../../../../../node/server/boot/first-start.ts";
import { loadConfig } from "../../../../../node/base/config/config.ts";

const home = mkdtempSync(join(tmpdir(), "quorate-undo-"));
after(() => rmSync(home, { recursive: true, force: true }));

const FILES: Readonly<Record<string, string>> = {
  "the log of a member with the same --wal-dir": "wal/0000000000000001.wal",
  "the database of an etcd": "data/member/snap/db",
  "a restore in progress": "data/member/RESTORING",
  "a complete member": "data/member/IDENTITY",
};

describe("undoing a first start", () => {
  for (const [what, file] of Object.entries(FILES)) {
    it(`keeps ${what}`, async () => {
      const root = mkdtempSync(join(home, "case-"));
      const config = loadConfig([`--data-dir=${root}/data`, `--wal-dir=${root}/wal`], {});
      const first = FirstStart.of(config) ?? assert.fail("the directory is empty");
      const path = join(root, file);
      for (const each of [join(root, "data", "member"), join(root, "wal"), dirname(path)])
        mkdirSync(each, { recursive: true });
      writeFileSync(path, "dear");
      await first.undo();
      assert.ok(existsSync(path));
    });
  }
});
