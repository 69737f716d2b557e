// @always
/** An endpoint never takes back what it has said, although a peer has answered for it. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { status } from "@grpc/grpc-js";
import { commandOf } from "../support/cluster.ts";
import { Sickness } from "../support/sickness.ts";
import { run, until } from "../support/tools.ts";
import { CALM_THREE, putAt, roles, stall, THREE, watchAt } from "./sick-members.ts";
import { awaitCaughtUp, idOf, withClient } from "../support/members.ts";

const KEY = Buffer.from("k");

async function assertNoSnapshot(member) {
  const snapshot = await withClient(member, (client) => client.collect("Maintenance/Snapshot", {}));
  assert.equal(snapshot.status, status.FAILED_PRECONDITION);
  assert.match(snapshot.text, /older than the responses that it has passed on/);
}

it("a stalled member gives no snapshot without the writes that it has acknowledged, until it is the last survivor", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    await stall(sickness, sick, leader);
    const revision = await putAt(sick, "k");
    await assertNoSnapshot(sick);

    await Promise.all([leader, other].map((member) => member.stop("SIGKILL")));
    const read = () =>
      withClient(sick, (client) => client.call("KV/Range", { key: KEY, serializable: true }));
    await until(
      "the member serves its old data",
      90_000,
      async () => (await read().catch(() => null))?.count === "0",
    );
    const { created } = await withClient(sick, (client) => watchAt(client, { key: KEY }));
    assert.equal(created.header.revision, "1", "a watch gets the changes that the read has lacked");
    const save = [
      "snapshot",
      "save",
      join(cluster.folder, "last.db"),
      `--endpoints=${sick.endpoint}`,
    ];
    const { code, stderr } = await run([...commandOf("quorate"), "ctl", ...save]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, new RegExp(`ends at revision 1\\..* at least revision ${revision}`));
  });
});

it("a member with a slow disk serves watches and large reads itself, from no older data than it has acknowledged", async () => {
  // The disk is slow for this timeout, and even a busy machine applies an entry within it.
  await Sickness.use(
    { ...THREE, flags: ["--election-timeout=4000"] },
    async (sickness, cluster) => {
      const [leader, sick] = await roles(cluster);
      const [sickId, large] = [await idOf(sick), Buffer.alloc(300_000)];
      await putAt(leader, "k", large);
      await awaitCaughtUp(sick, leader);
      await stall(sickness, sick, leader, { kind: "writes", ms: 600 });
      await withClient(sick, async (client) => {
        const put = async () => (await client.call("KV/Put", { key: KEY, value: large })).header;
        const first = await put();
        assert.notEqual(first.memberId, sickId);
        const { created, next } = await watchAt(client, { key: KEY });
        assert.deepEqual(
          [created.header.memberId, created.header.revision],
          [sickId, first.revision],
        );

        const request = { key: KEY, rangeEnd: Buffer.from("l"), serializable: true };
        const reads = [
          () => client.call("KV/Range", request),
          () => client.call("KV/Txn", { success: [{ requestRange: request }] }),
          async () =>
            (await client.collect("KV/RangeStream", request)).messages.at(-1).rangeResponse,
        ];
        for (const read of reads) {
          const { revision } = await put();
          const { header } = await read();
          assert.deepEqual([header.memberId, header.revision], [sickId, revision]);
          assert.equal((await next()).events[0].kv.modRevision, revision);
        }
      });
    },
  );
});
