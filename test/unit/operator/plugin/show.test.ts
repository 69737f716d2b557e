import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { QuorateCluster, QuorateTask } from "../../../../operator/api/gen/types.ts";
import { KubeError } from "../../../../operator/kube/api.ts";
import { LEASE, QUORATE_TASK } from "../../../../operator/kube/resources.ts";
import { NAMESPACE, NOW, Stage } from "./stage.ts";

describe("kubectl quorate status", () => {
  let stage: Stage;
  beforeEach(() => (stage = new Stage()));

  it("lists the clusters of the namespace, one a line", async () => {
    await stage.addCluster("kv");
    await stage.addCluster("other", { paused: true });
    const lines = (await stage.run("status")).trimEnd().split("\n");
    assert.equal(lines.length, 3);
    assert.match(lines[0] ?? "", /^NAME +READY +STATUS +VERSION +LEADER +OPERATION +AGE$/);
    assert.match(lines[1] ?? "", /^kv +2\/3 +MemberNotReady +0\.1\.0 +kv-1 +Roll kv-2 +0s$/);
    assert.match(lines[2] ?? "", /^other +2\/3 +Paused /);
  });

  it("reports that there are no clusters", async () => {
    assert.equal(await stage.run("status"), "");
    assert.deepEqual(stage.noted, ["no clusters in data"]);
  });

  it("shows the state of one cluster with its conditions", async () => {
    await stage.addCluster();
    const text = await stage.run("status", "kv");
    for (const part of [
      /^Cluster +data\/kv, id cdf818194e3a8c32$/m,
      /^Members +2 of 3 ready, leader kv-1$/m,
      /^Endpoint +https:\/\/kv-client\.data\.svc:2379$/m,
      /^Version +0\.1\.0, updating to 0\.2\.0$/m,
      /^Database +64Mi$/m,
      /^Alarms +NOSPACE$/m,
      /^Operation +Roll kv-2 at AwaitParticipating for 61s: kv-2 is behind$/m,
      /^Backup +nightly 3h ago, revision 17$/m,
      /^Ready +False +MemberNotReady +kv-2 is not ready$/m,
      /^kv-2 +8e9e05c521646942 +Voter +Running +no/m,
    ])
      assert.match(text, part);
  });

  it("shows when the members were last compared, and whether they differ", async () => {
    const lastTime = new Date(NOW - 3 * 3_600_000).toISOString();
    await stage.addCluster("new");
    await stage.addCluster("same", {}, { comparison: { lastTime, membersDiffer: false } });
    await stage.addCluster("split", {}, { comparison: { lastTime, membersDiffer: true } });
    await stage.addCluster("single", { replicas: 1 }, { replicas: 1 });
    assert.match(await stage.run("status", "new"), /^Compared +unknown$/m);
    assert.match(await stage.run("status", "same"), /^Compared +3h ago$/m);
    assert.match(await stage.run("status", "split"), /^Compared +3h ago; the members differ$/m);
    assert.doesNotMatch(await stage.run("status", "single"), /^Compared/m);
  });

  const conditionsOf = (...rows: readonly string[]): object[] =>
    rows.map((row) => {
      const [type, status, reason, ...words] = row.split(" ");
      const lastTransitionTime = "2026-05-04T03:00:00Z";
      return { type, status, reason, message: words.join(" "), lastTransitionTime };
    });

  it("shows problems first, each once, and leaves out healthy conditions and members", async () => {
    const conditions = conditionsOf(
      "Ready False DiskFull 3 of 3 members are healthy; the disk is full",
      "Available True Quorum all answer",
      "Stalled True DiskFull the disk is full",
      "Degraded False None all are healthy",
      "TLSReady False Plaintext there is no TLS",
      "TopologySatisfied Unknown ZonesUnknown no zones",
      "BackupHealthy False Overdue a backup is overdue",
      "OfNewerOperator True Unheard who knows",
    );
    await stage.addCluster("kv", {}, { conditions });
    const sections = (await stage.run("status", "kv")).trimEnd().split("\n\n");
    const [problems, members, summary] = sections.map((section) =>
      section.split("\n").map((line) => line.split(" ")[0]),
    );
    assert.deepEqual(problems, ["CONDITION", "Ready", "BackupHealthy", "OfNewerOperator"]);
    assert.deepEqual(members, ["MEMBER", "kv-2"]);
    assert.equal(summary?.[0], "Cluster");
  });

  it("shows only the summary of a healthy or hibernating cluster", async () => {
    const quiet = { alarms: [], operation: undefined };
    const healthy = conditionsOf("Ready True AllMembers all is well", "SpaceLow False None enough");
    await stage.addCluster("kv", {}, { ...quiet, members: [], conditions: healthy });
    const asleep = conditionsOf("Ready True Hibernating asleep", "Available False NoQuorum no pod");
    await stage.addCluster("asleep", { replicas: 0 }, { ...quiet, conditions: asleep });
    for (const name of ["kv", "asleep"])
      assert.doesNotMatch(await stage.run("status", name), /CONDITION|MEMBER|Alarms|Operation/);
  });

  it("says that an update is waiting for its window", async () => {
    const conditions = conditionsOf("Reconciling False AwaitWindow it waits until Saturday");
    await stage.addCluster("kv", {}, { conditions });
    assert.match(await stage.run("status", "kv"), /AwaitWindow +it waits until Saturday/);
  });

  it("names the members on outdated volumes, and the command that moves them", async () => {
    await stage.addCluster("kv", {}, { outdatedVolumes: ["kv-0", "kv-2"] });
    const line = /^Volumes +outdated on kv-0, kv-2: kubectl quorate move-volumes kv -n data$/m;
    assert.match(await stage.run("status", "kv"), line);
  });

  async function addMove(name: string, phase: string): Promise<void> {
    const metadata = { namespace: NAMESPACE, name };
    await stage.admin.create<QuorateTask>(QUORATE_TASK, {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateTask",
      metadata,
      spec: { clusterRef: { name: "kv" }, moveVolumes: {} },
    });
    stage.fake.setStatus(QUORATE_TASK, metadata, { phase, message: "kv-0 is next" });
  }

  it("shows a move of volumes between its operations, and does not advise another move", async () => {
    await stage.addCluster("kv", {}, { outdatedVolumes: ["kv-0"], operation: undefined });
    await addMove("earlier", "Failed");
    assert.match(await stage.run("status", "kv"), /move-volumes/);
    await addMove("queued", "Pending");
    assert.doesNotMatch(await stage.run("status", "kv"), /move-volumes/);
    assert.doesNotMatch(await stage.run("status"), /MoveVolumes/);
    await addMove("started", "Running");
    const line = /^Volumes +the QuorateTask started is running: kv-0 is next$/m;
    assert.match(await stage.run("status", "kv"), line);
    assert.match(await stage.run("status"), /^kv .* MoveVolumes /m);
  });

  it("works without the permission to list tasks", async () => {
    await stage.addCluster("kv", {}, { outdatedVolumes: ["kv-0"] });
    stage.fake.faults.plan({
      on: { manager: "kubectl-quorate", resource: "quoratetasks" },
      times: 1,
      error: new KubeError("forbidden", "no"),
    });
    assert.match(await stage.run("status", "kv"), /^Volumes +outdated on kv-0/m);
  });

  it("counts a surge member in both numbers", async () => {
    await stage.addCluster("kv", { replicas: 1 }, { replicas: 2, readyReplicas: 2 });
    const line = /^Members +2 of 2 ready \(spec\.replicas is 1\), leader kv-1$/m;
    assert.match(await stage.run("status", "kv"), line);
    assert.match(await stage.run("status"), /^kv +2\/2 /m);
  });

  it("says whether an operator keeps the status up to date", async () => {
    await stage.addCluster("kv", {}, { operatorLease: `${NAMESPACE}/operator` });
    assert.match(
      await stage.run("status", "kv"),
      /^Operator +not running: the Lease data\/operator is gone/m,
    );
    const renew = async (renewTime: string, holderIdentity = "a"): Promise<string> => {
      const lease = {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { name: "operator", namespace: NAMESPACE },
        spec: { holderIdentity, leaseDurationSeconds: 15, renewTime },
      };
      await stage.admin.apply(LEASE, lease);
      return await stage.run("status", "kv");
    };
    assert.match(await renew("2026-05-04T03:01:59.000000Z"), /^Operator +running, seen 2s ago$/m);
    assert.match(
      await renew("2026-05-04T03:01:59.000000Z", ""),
      /^Operator +not running/m,
      "released",
    );
    assert.match(
      await renew("2026-05-04T03:01:41.000000Z"),
      /^Status +Unknown: no operator\nOperator +not running: last seen 20s ago/m,
    );
    assert.match(await stage.run("status"), /^kv .* Unknown: no operator /m);
    stage.fake.faults.plan({
      on: { manager: "kubectl-quorate", resource: "leases" },
      times: 1,
      error: new KubeError("forbidden", "no"),
    });
    assert.match(await stage.run("status", "kv"), /^Operator +unknown, .* last changed 2m ago$/m);
  });

  it("shows the quota, explains an operation, and has neither an empty column nor a broken row", async () => {
    const operation = {
      id: "1-1",
      type: "AddMember",
      step: "Ticket",
      attempts: 0,
      startedAt: "2026-05-04T03:02:00Z",
    };
    const member = {
      name: "kv-0",
      role: "Voter",
      phase: "Pending",
      ready: false,
      leader: false,
      reason: "one\n  two",
      recreates: 0,
    };
    await stage.addCluster("kv", {}, { dbQuota: "2Gi", operation, members: [member] });
    const text = await stage.run("status", "kv");
    assert.match(text, /^Database +64Mi of 2Gi$/m);
    assert.match(text, /^Operation +AddMember for 1s: A member joins/m);
    assert.match(text, /^kv-0 .* one two$/m);
    assert.doesNotMatch(text, /TERM/);
  });

  it("prints the object itself with -o json", async () => {
    await stage.addCluster();
    const cluster = JSON.parse(await stage.run("status", "kv", "-o", "json")) as QuorateCluster;
    assert.equal(cluster.status?.leader, "kv-1");
  });

  it("asks to install the operator if the custom resources are missing", async () => {
    stage.fake.faults.plan({
      on: { manager: "kubectl-quorate", resource: "quorateclusters" },
      times: 2,
      error: new KubeError("notFound", "404 page not found", { status: 404 }),
    });
    for (const words of [["status"], ["status", "kv"]])
      await assert.rejects(stage.run(...words), /install the operator first/);
  });

  it("names a cluster that does not exist", async () => {
    await assert.rejects(stage.run("status", "kw"), /no QuorateCluster kw in the namespace data/);
  });
});

describe("kubectl quorate members", () => {
  it("shows the role and node of each member, and why it is not ready", async () => {
    const stage = new Stage();
    await stage.addCluster();
    const lines = (await stage.run("members", "kv")).trimEnd().split("\n");
    assert.equal(lines.length, 4);
    assert.match(lines[2] ?? "", /^kv-1 +8e9e05c521646941 +Leader +Running +yes/);
    assert.match(
      lines[3] ?? "",
      /^kv-2 .* Voter .* no +1\.5 MiB +3\/42 +node-2 +a +its pod is not scheduled$/,
    );
  });
});
