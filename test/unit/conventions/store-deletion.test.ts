/** A member deletes its stores in one place, which asks whether the copies that remain contain them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readTree } from "../../support/scan.ts";

const GATE = "node/replica/storage/discard-store.ts";
/** How often other files delete a whole directory, and why that is never a store that has served. */
const OTHERS: Readonly<Record<string, readonly [count: number, what: string]>> = {
  "node/server/boot/adopt.ts": [3, "locks and drafts"],
  "node/server/boot/copy-aside.ts": [2, "an incomplete copy"],
  "node/server/boot/etcd-data.ts": [1, "the file that keeps etcd from starting"],
  "node/server/boot/first-start.ts": [1, "a directory without an identity"],
  "node/server/boot/revert.ts": [
    3,
    "a lock, drafts, and the remains of an etcd that failed to start",
  ],
  "node/server/restore/build-member.ts": [1, "the directories that a failed restore has created"],
  "node/replica/storage/data-dir.ts": [
    3,
    "the authors, an earlier damaged log, and the other files of an interrupted first start",
  ],
};

describe("a member's stores", () => {
  const files = readTree(["node/replica", "node/recorder", "node/server"], /\.ts$/);

  it("are deleted only by the file that asks reasonToKeep", () => {
    const counts = files
      .filter(({ path }) => path !== GATE)
      .map(
        ({ path, text }) =>
          [path, text.match(/\brm(?:Sync)?\([^;]*recursive/g)?.length ?? 0] as const,
      )
      .filter(([, count]) => count > 0);
    const allowed = Object.entries(OTHERS).map(([path, [count]]) => [path, count]);
    assert.deepEqual(Object.fromEntries(counts), Object.fromEntries(allowed));
    assert.match(files.find(({ path }) => path === GATE)?.text ?? "", /reasonToKeep\(/);
  });
});
