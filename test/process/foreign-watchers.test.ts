/** Watches at future revisions, on a real member. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { Replica } from "../../node/replica/consensus/replica.ts";
import { EtcdSource } from "../../node/server/follow/source-etcd.ts";
import { OtherHistoryError } from "../../node/server/follow/source.ts";
import { BUMP_REVISION, minRevisionAt } from "../../src/api/bump-revision.ts";
import { Client, CompactedError } from "../../src/client/client.ts";
import { PATIENT } from "../support/patient.ts";
import { withMembers } from "../support/members.ts";

it("a watch from before a restore ends as compacted, and other future watches wait", () =>
  withMembers(1, [], async ({ endpoints }) => {
    await using client = new Client({ endpoints: [endpoints], ...PATIENT });
    const ended: number[] = [];
    // The store is at revision 1. etcd's grpc-proxy watches at the highest revision.
    for (const fromRevision of [500, 1 + BUMP_REVISION, Number.MAX_SAFE_INTEGER]) {
      const watch = client.watch("k", { fromRevision });
      await watch.started;
      Array.fromAsync(watch).catch(() => ended.push(fromRevision));
    }
    for (const fromRevision of [2 + BUMP_REVISION, minRevisionAt(Date.UTC(2027, 0))]) {
      const watch = client.watch("k", { fromRevision, signal: AbortSignal.timeout(60_000) });
      await assert.rejects(Array.fromAsync(watch), (error) => {
        assert.ok(error instanceof CompactedError, String(error));
        return error.compactRevision === 1;
      });
    }
    assert.deepEqual(ended, []);
  }));

it("a cluster that follows with a watch does not take a restore of its source for a compaction", (context) =>
  withMembers(1, [], async ({ endpoints }) => {
    await using client = new Client({ endpoints: [endpoints], ...PATIENT });
    const revision = 2 * BUMP_REVISION;
    // The first read finds the source as it was before the restore.
    const before = { ...(await client.kv.range("k")), revision };
    context.mock.method(client.kv, "range", () => Promise.resolve(before), { times: 1 });
    const auth = await client.auth.status();
    const machine = { store: { revision }, lessor: { list: () => [] }, auth };
    const source = new EtcdSource({ machine } as unknown as Replica, client);
    const log = { onReading: () => {}, add: async () => {}, drain: async () => {} };
    await assert.rejects(source.read(log, AbortSignal.timeout(60_000)), OtherHistoryError);
  }));
