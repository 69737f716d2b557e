/** Members that return at other peer URLs, before the member list has them. */
import { describe, it } from "node:test";
import { freePorts } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { ask, STABLE, statusFields, withMembers } from "../support/members.ts";

const WAIT_MS = 60_000;

describe("two of three members that have moved", () => {
  it("form a quorum with the third, take its calls, and can be updated in the member list", async () => {
    await withMembers(3, [], async (cluster) => {
      const [stays, moved] = [cluster.member(0), cluster.members.slice(1)];
      const urls = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
      const ids = await Promise.all(
        moved.map(async (member) => {
          const { header } = await statusFields(member);
          return (header as { readonly memberId: unknown }).memberId;
        }),
      );
      await Promise.all(moved.map((member) => member.stop("SIGKILL")));
      for (const [at, member] of moved.entries()) {
        const flags = ["listen", "initial-advertise"].map((of) => `--${of}-peer-urls=${urls[at]}`);
        member.start(cluster.initialCluster, "new", [...STABLE, ...flags]);
      }
      const succeeds = (method: string, request: Record<string, unknown>): Promise<boolean> =>
        ask(stays, method, request, 5_000).then(
          () => true,
          () => false,
        );
      await until("a leader that has moved lists the leases", WAIT_MS, async () => {
        await succeeds("Maintenance/MoveLeader", { targetID: ids[0] });
        const { leader } = await statusFields(stays);
        return ids.map(String).includes(String(leader)) && succeeds("Lease/LeaseLeases", {});
      });
      await stays.awaitLogged("if it has moved, run member update", WAIT_MS);
      for (const [at, ID] of ids.entries()) {
        await until("the member is updated", WAIT_MS, () =>
          succeeds("Cluster/MemberUpdate", { ID, peerURLs: [urls[at]] }),
        );
      }
      await cluster.awaitHealthy();
    });
  });
});
