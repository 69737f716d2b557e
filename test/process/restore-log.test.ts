/** A snapshot and the log after it, taken from a real member, become a cluster of several members. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { ReadOnlyLog } from "../../node/replica/storage/read-only-log.ts";
import { encodeSegment, UNKNOWN_HASH } from "../../src/archive/segment.ts";
import { segmentName } from "../../src/archive/segment-names.ts";
import type { Index } from "../../src/raft/types.ts";
import { MemberClient } from "../support/client.ts";
import { Cluster, type Member, restoreFlags } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { putMany, STABLE, readAll, withClient, withMembers } from "../support/members.ts";

/** Writes the log of a stopped member as one archived segment, and returns its folder. */
function archive(folder: string, member: Member): string {
  const dataDir = new DataDir(member.dataDir, null);
  const identity = dataDir.readIdentity();
  const wal = new ReadOnlyLog(dataDir.wal, identity);
  const [first, last] = [wal.firstIndex(), wal.lastIndex()];
  const entries = wal.entries(first, (last + 1) as Index, Number.MAX_SAFE_INTEGER) ?? [];
  const previous = {
    index: first - 1,
    term: wal.term((first - 1) as Index) ?? 0,
    hash: UNKNOWN_HASH,
  };
  const log = join(folder, "log");
  mkdirSync(log);
  const bytes = encodeSegment(identity.clusterId, previous, entries, []);
  writeFileSync(join(log, segmentName({ first, last })), bytes);
  return log;
}

describe("a cluster that was restored with the archived log", () => {
  it("has everything that was written after the snapshot, and takes writes", async () => {
    await withMembers(1, [], async (source) => {
      const from = source.member(0);
      const file = join(source.folder, "base.db");
      await withClient(from, (client) => putMany(client, "a", 50));
      const saved = await command(["snapshot", "save", file, `--endpoints=${from.endpoint}`]);
      assert.equal(saved.code, 0, saved.stderr);
      const written = await withClient(from, async (client) => {
        await putMany(client, "b", 100);
        await client.call("KV/DeleteRange", { key: Buffer.from("a1") });
        return await readAll(client);
      });
      await from.stop("SIGTERM");
      const log = archive(source.folder, from);

      const next = await Cluster.prepare({ product: "quorate", members: 2, flags: STABLE });
      try {
        for (const member of next.members) {
          const { code, stderr } = await command([
            "snapshot",
            "restore",
            file,
            `--log=${log}`,
            ...restoreFlags(member, next.initialCluster),
            "--keep-revision",
          ]);
          assert.equal(code, 0, stderr);
        }
        for (const member of next.members) next.restart(member);
        await next.awaitHealthy();
        const client = new MemberClient(next.member(1).endpoint);
        assert.deepEqual(await readAll(client), written);
        await client.call("KV/Put", { key: Buffer.from("after"), value: Buffer.from("x") });
        const list = (await client.call("Cluster/MemberList", {})) as { members: unknown[] };
        assert.equal(list.members.length, 2);
        client.close();
      } finally {
        await next.stop();
      }
    });
  });
});
