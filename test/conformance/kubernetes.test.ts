// @needs control-plane
/**
 * A real kube-apiserver keeps its state in three Quorate members, and each is killed while Deployments are created and deleted.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameData } from "../support/checker.ts";
import type { Cluster } from "../support/cluster.ts";
import { PatientClient, lifecycle } from "./support/deployments.ts";
import { ControlPlane } from "../support/control-plane.ts";
import { doctor } from "../support/doctor.ts";
import { scrape } from "../support/scrape.ts";
import { IS_TIMED, recordTiming, timedSize } from "../support/timings.ts";
import { run, tool } from "../support/tools.ts";
import { withQuorate } from "./support/twins.ts";

const DEPLOYMENTS = timedSize(50, 15);
/** Longer than a client must keep failing before `doctor` reports it. */
const BUSY_MS = 25_000;

/** Kills each member in turn and waits until it is back. */
async function killEach(cluster: Cluster): Promise<void> {
  for (const member of cluster.members) {
    await new Promise((resolve) => setTimeout(resolve, 3000));
    await member.stop("SIGKILL");
    await new Promise((resolve) => setTimeout(resolve, 2000));
    cluster.restart(member);
    await member.awaitHealthy();
  }
}

/** Number of lists that members answered by KV.RangeStream since they started. */
async function streamedLists(cluster: Cluster): Promise<number> {
  let count = 0;
  for (const { clientUrl } of cluster.members) {
    const handled = (await scrape(clientUrl)).get("grpc_server_handled_total");
    for (const { labels, value } of handled?.samples ?? []) {
      const isStream = labels.get("grpc_method") === "RangeStream";
      if (isStream && labels.get("grpc_code") === "OK") count += value;
    }
  }
  return count;
}

/** kube-apiserver 1.37 and later list by RangeStream. */
async function usesRangeStream(): Promise<boolean> {
  const { stdout } = await run([tool("kube-apiserver"), "--version"]);
  const [, minor = ""] = /v1\.(\d+)/.exec(stdout) ?? [];
  return Number(minor) >= 37;
}

/** Conflicts and compacted revisions are normal for kube-apiserver. Other tests can really make the members or the disk late. */
async function assertDoctorIsContent(cluster: Cluster, client: PatientClient): Promise<void> {
  const signal = { harming: true };
  setTimeout(() => (signal.harming = false), BUSY_MS);
  await lifecycle(client, DEPLOYMENTS, signal);
  const verdict = await doctor([`--endpoints=${cluster.endpoints}`, "--command-timeout=60s"]);
  const excused = IS_TIMED ? [] : ["stalled", "slowNetwork", "slowDisk", "slowCalls"];
  const kinds = verdict.findings.map(({ kind }) => kind).filter((kind) => !excused.includes(kind));
  assert.deepEqual(kinds, ["checked"], JSON.stringify(verdict, null, 1));
}

describe("kube-apiserver", () => {
  it(`runs ${DEPLOYMENTS} Deployments from creation to deletion while each member is killed once`, async (context) => {
    await withQuorate({ members: 3 }, async (cluster) => {
      const urls = cluster.members.map(({ clientUrl }) => clientUrl);
      const plane = await ControlPlane.start(urls, { flags: ["--etcd-compaction-interval=2s"] });
      let keep = true;
      try {
        const client = new PatientClient(plane);
        await client.do([200], "GET", "/api/v1/namespaces/default");
        const streamed = await streamedLists(cluster);
        context.diagnostic(`${streamed} lists by RangeStream`);
        assert.equal(streamed > 0, await usesRangeStream());
        await assertDoctorIsContent(cluster, client);
        const signal = { harming: true };
        const work = lifecycle(client, DEPLOYMENTS, signal);
        await Promise.all([killEach(cluster).finally(() => (signal.harming = false)), work]);
        await lifecycle(client, DEPLOYMENTS, { harming: false });
        context.diagnostic(
          `${client.operations} operations, ${client.errors} errors, ` +
            `longest run of errors ${client.longestOutageMs.toFixed(0)} ms`,
        );
        recordTiming("kube-apiserver outage", client.longestOutageMs);
        keep = false;
      } finally {
        await plane.stop({ keep });
      }
      await assertSameData(cluster.members);
    });
  });
});
