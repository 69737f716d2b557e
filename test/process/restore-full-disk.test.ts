// @needs root
/** Commands that build a store name the disk that is too small for it, in one line. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { gzipSync } from "node:zlib";
import { commandOf } from "../support/cluster.ts";
import { fillDisk } from "../support/faults.ts";
import { clientOf } from "../support/following.ts";
import { withMembers } from "../support/members.ts";
import { mountSmall } from "../support/small-disk.ts";
import { run } from "../support/tools.ts";

it("snapshot restore, snapshot extract, and revert name the full disk", async (context) => {
  const small = mountSmall(4);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  const quorate = (args: readonly string[], env = {}) =>
    run([...commandOf("quorate"), ...args], { env });
  const assertNames = async (path: string, args: readonly string[], env = {}): Promise<void> => {
    const { code, stderr } = await quorate(args, env);
    assert.match(stderr, new RegExp(`^quorate \\w+: no space is left on the disk of ${path}.*\n$`));
    assert.equal(code, 1);
  };
  await withMembers(1, [], async (cluster) => {
    await using client = clientOf(cluster);
    for (let at = 0; at < 80; at++) await client.kv.put(`k${at}`, randomBytes(100_000));
    const file = join(cluster.folder, "snapshot.db");
    await quorate(["snapshot", "save", file, `--endpoints=${cluster.endpoints}`]);
    const restore = ["snapshot", "restore", file];

    await context.test("of the store", () =>
      assertNames(disk.path, [...restore, `--data-dir=${disk.path}/data`]),
    );
    await context.test("of the log", () =>
      assertNames(disk.path, [
        ...restore,
        `--data-dir=${cluster.folder}/data`,
        `--wal-dir=${disk.path}/wal`,
      ]),
    );
    await context.test("of the temporary folder", () =>
      assertNames(disk.path, ["snapshot", "extract", file], { TMPDIR: disk.path }),
    );
    await context.test("of the folder in which a snapshot is decompressed", async () => {
      writeFileSync(`${file}.gz`, gzipSync(readFileSync(file), { level: 1 }));
      const { code, stderr } = await quorate(["hashkv", `${file}.gz`], { TMPDIR: disk.path });
      assert.match(
        stderr,
        new RegExp(`TMPDIR.: no space is left on the disk of ${disk.path}.*\n$`),
      );
      assert.equal(code, 1);
    });
    assert.deepEqual(readdirSync(disk.path), []);

    await context.test("at each size up to the one that suffices", async () => {
      for (let mebibytes = 8; ; mebibytes += 2) {
        using larger = mountSmall(mebibytes) as typeof disk;
        const args = [...restore, `--data-dir=${larger.path}/data`];
        if ((await quorate(args)).code === 0) break;
        await assertNames(larger.path, args);
      }
    });
    await context.test("of a member that is reverted", async () => {
      using larger = mountSmall(64) as typeof disk;
      const dataDir = `--data-dir=${larger.path}/data`;
      assert.equal((await quorate([...restore, dataDir])).code, 0);
      fillDisk(larger.path, 6_000_000);
      await assertNames(larger.path, ["revert", dataDir]);
    });
  });
});
