/** Members of builds that support different versions of the peer protocol. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { PROTOCOL_MAX, PROTOCOL_MIN } from "../../node/replica/peer/handshake.ts";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { BootCluster, grow } from "./boot-cluster.ts";
import { putMany, readAll, withClient } from "../support/members.ts";

const PRELOAD = fileURLToPath(new URL("protocol-range.ts", import.meta.url));
const MAIN = fileURLToPath(new URL("../../node/main.ts", import.meta.url));
const CURRENT = `${PROTOCOL_MIN} ${PROTOCOL_MAX}`;
const WIDER = `${PROTOCOL_MIN} ${PROTOCOL_MAX + 1}`;
const NEXT_ONLY = `${PROTOCOL_MAX + 1} ${PROTOCOL_MAX + 1}`;

/** Applies to members that are started afterwards. */
function setProtocols(range: string): void {
  process.env["QUORATE_TEST_PROTOCOLS"] = range;
}

async function restart(cluster: BootCluster, at: number, range: string): Promise<void> {
  await cluster.member(at).stop("SIGTERM");
  setProtocols(range);
  cluster.start(at);
}

describe("members with builds that support different peer protocols", () => {
  it("work together if the ranges overlap; otherwise the odd one reports why, and the others serve without it", async () => {
    process.env["QUORATE_COMMAND"] = `${process.execPath} --import=${PRELOAD} ${MAIN}`;
    await BootCluster.with(3, async (cluster) => {
      setProtocols(CURRENT);
      await grow(cluster, 3);
      const written = new Map<string, string>();
      const write = async (at: number, prefix: string): Promise<void> => {
        const some = await withClient(cluster.member(at), (client) => putMany(client, prefix, 20));
        for (const [key, value] of some) written.set(key, value);
      };
      await write(0, "together");

      await restart(cluster, 2, NEXT_ONLY);
      const [lone = "", most = ""] = [NEXT_ONLY.split(" ")[0], CURRENT.split(" ")[1]];
      const { reason, refusal, memberId } = await cluster.awaitReport(
        2,
        "is refused",
        (report) => report.refusal !== undefined,
      );
      const who = `member ${memberId} of version ${QUORATE_VERSION} speaks peer protocol ${lone} to ${lone}`;
      assert.match(refusal ?? "", new RegExp(`^${who}, member \\w+ of version .* to ${most}$`));
      assert.equal(reason, `its peers refuse this member: ${refusal}`);
      const { status, body } = await cluster.get(2, "/ready");
      assert.deepEqual([status, body], [503, "there is no leader\n"]);
      await write(0, "without");

      // A member that has no quorum because another is down does not report a protocol mismatch.
      await cluster.member(0).stop("SIGKILL");
      const left = await cluster.awaitReport(1, "has no leader", ({ leader }) => leader === null);
      assert.deepEqual([left.reason, left.refusal], ["there is no leader", undefined]);
      setProtocols(CURRENT);
      cluster.start(0);
      await cluster.awaitReady(1);

      for (const at of [2, 1, 0]) {
        await restart(cluster, at, WIDER);
        await cluster.awaitReady(at);
        await write((at + 1) % 3, `while-${at}`);
      }
      await restart(cluster, 2, NEXT_ONLY);
      await cluster.awaitReady(2);
      assert.equal((await cluster.report(2))?.refusal, undefined);
      await write(2, "after");
      for (const member of cluster.members)
        assert.deepEqual(await withClient(member, readAll), written);
    });
  });
});
