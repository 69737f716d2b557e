// @needs judge
/**
 * Clusters of the operator, while their pods, volumes and nodes and the operator itself are lost at random. Clients use all
 * members at once, and the checks of the simulation and etcd's own model judge what they were told. CHAOS_MINUTES=30 makes it
 * longer, with a new cluster every five minutes.
 */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { Prng } from "../../src/base/prng.ts";
import { RealClient } from "../process/chaos/client.ts";
import { judge } from "../process/chaos/judged-history.ts";
import type { Exchange } from "../support/history/requests.ts";
import { Workload } from "../support/history/workload.ts";
import { ClusterFaults } from "./support/cluster-faults.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { NO_NODES } from "./support/nodes.ts";
import { installOperator } from "./support/operator.ts";
import { PodEndpoints } from "./support/pod-endpoints.ts";
import { SEED } from "../support/seed.ts";

const MINUTES = Number(process.env["CHAOS_MINUTES"] ?? 1);
const ROUND_MINUTES = 5;
const ROUNDS = Math.ceil(MINUTES / ROUND_MINUTES);
const HEALED_MS_MAX = 300_000;
const PLAINTEXT = { unsafe: { plaintext: true, acceptPlaintext: false } };

describe("clusters of three, under random faults", { skip: NO_NODES }, () => {
  before(async () => await installOperator());

  for (let round = 0; round < ROUNDS; round++)
    it(`give right answers, and are whole again afterwards (${round + 1} of ${ROUNDS})`, async (context) => {
      const seed = SEED + round;
      context.diagnostic(`SEED=${seed}`);
      const random = new Prng(seed);
      const cluster = await ClusterUnderTest.create(`e2e-chaos-${round}`, {
        replicas: 3,
        ...PLAINTEXT,
      });
      await cluster.ready(120_000);
      const endpoints = await PodEndpoints.follow(cluster);
      using client = new RealClient();
      const exchanges: Exchange[] = [];
      const workload = new Workload({
        leases: false,
        record: (exchange) => exchanges.push(exchange),
        client,
        random: random.fork("workload"),
        endpoints: () => endpoints.all,
        clients: 10,
        thinkMs: 50,
        keys: 20,
      });
      try {
        const working = workload.run();
        await workload.write("first");
        const faults = new ClusterFaults(cluster, random.fork("faults"));
        await faults.run(Math.min(MINUTES, ROUND_MINUTES) * 60_000);
        await cluster.ready(HEALED_MS_MAX);
        for (const endpoint of endpoints.all) await workload.untilServing(endpoint);
        workload.stop();
        await working;
        await workload.compareMembers();
        workload.history.verify();
        judge(exchanges, workload.history);
        const answers = exchanges.filter(({ response }) => response !== null).length;
        assert.ok(answers > 0);
        context.diagnostic(
          `${[...faults.counts].map((each) => each.join(" ")).join(", ")}; ${answers} of ${exchanges.length} requests answered`,
        );
      } finally {
        workload.stop();
        for (const watcher of workload.watchers) watcher.close();
        endpoints.close();
        await cluster.remove();
      }
    });
});
