/** What /livez says about a member whose work is slow, stuck, or waits for other members. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../support/tools.ts";
import { changeMembers, putMany, withClient, withSlowableMembers } from "../support/members.ts";
import { refusingEndpoint } from "../support/cluster.ts";
import { harmLog } from "../support/faults.ts";

const ELECTION_MS = 50;
const FLAGS = ["--heartbeat-interval=10", `--election-timeout=${ELECTION_MS}`];
/** More than the 60 election timeouts after which work counts as stuck. */
const LONG_MS = 80 * ELECTION_MS;
/** The event loop writes smaller batches itself. */
const VALUE_BYTES = 20_000;

describe("/livez", () => {
  it("fails while a write of the log hangs, but not for a slow disk or without a quorum", async () => {
    await withSlowableMembers(1, FLAGS, async (cluster) => {
      const member = cluster.member(0);
      const livez = async (): Promise<string> => {
        const answer = await fetch(`${member.clientUrl}/livez`);
        return `${answer.status} ${await answer.text()}`;
      };
      const put = (): Promise<unknown> =>
        withClient(member, (client) => putMany(client, "k", 1, VALUE_BYTES)).catch(() => {});
      const staysAlive = async (meanwhile: () => Promise<unknown>): Promise<void> => {
        for (const end = performance.now() + LONG_MS; performance.now() < end; await meanwhile())
          assert.equal(await livez(), "200 ok\n");
      };

      harmLog(member, 8 * ELECTION_MS);
      await staysAlive(put);

      const hang = harmLog(member, "forever");
      await until("the member is not alive", 60_000, async () => {
        void put();
        return (await livez()).startsWith("503");
      });
      assert.match(await livez(), /progress failed: a write of the log has made no progress/);
      hang.end();
      await until("the member is alive again", 60_000, async () => (await livez()) === "200 ok\n");

      using absent = await refusingEndpoint();
      await changeMembers(member, "MemberAdd", { peerURLs: [`http://${absent.endpoint}`] });
      void put();
      await staysAlive(() => sleep(ELECTION_MS));
    });
  });
});
