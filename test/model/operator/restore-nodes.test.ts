/** Restores on nodes with local volumes: they finish wherever the backup is, or the cluster serves its old data again. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RestoreSource } from "../../../operator/api/gen/types.ts";
import { CLAIM_LABEL } from "../../../operator/backup/names.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import { digestOf } from "../../../operator/base/digest.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { affinityTo } from "../../../operator/cluster/objects/job-template.ts";
import { KubeError } from "../../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  JOB,
  NETWORK_POLICY,
  NODE,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_TASK,
  SECRET,
  SERVICE,
} from "../../../operator/kube/resources.ts";
import { PLACING, objectsOf } from "./contract/placing.ts";
import { endJob, keepActive, programImageOf, purposeOf } from "./jobs.ts";
import { at } from "./problems.ts";
import { SPARE_NODE } from "./restores.ts";
import { Sandbox } from "./sandbox.ts";
import { feasibleNodes } from "./scheduler.ts";
import { MINUTE, idOf, lineageOf, settled, started } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const [IN_BACKUP, LATER] = [7, 8];
const SNAPSHOT: RestoreSource = { pvc: { claimName: "shelf", path: "kv.db" } };
const ARCHIVE: RestoreSource = { archive: { pvc: { claimName: "shelf" } } };

function shelve({ api, volumes, restores }: Sandbox, node: string | null): void {
  if (node !== null) volumes.makeLocal(node);
  restores.snapshot = [IN_BACKUP];
  restores.archives.set("data/kv", [IN_BACKUP]);
  const claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: at("shelf"),
    spec: { accessModes: ["ReadWriteOnce"] },
  };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

/** Writes something that the backup lacks, and creates the task. */
function begin(sandbox: Sandbox, from = SNAPSHOT, node: string | null = SPARE_NODE): void {
  shelve(sandbox, node);
  const lineage = lineageOf(sandbox);
  lineage.propose({ kind: "write", id: LATER }, sandbox.world.running(lineage));
  sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
}

function holdClaim({ api, restores }: Sandbox, nodeName: string, labels = {}): void {
  restores.attachedTo = nodeName;
  const volumes = [{ name: "files", persistentVolumeClaim: { claimName: "shelf" } }];
  const metadata = { ...at("holder"), labels };
  const pod = { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName, volumes } };
  api.store.create(POD, pod, "person");
  api.setStatus(POD, at("holder"), { phase: "Running" });
}

/** Restores from a claim that the archiver uses on this node. The first member's zone also has the spare node. */
function beginBesideArchiver(sandbox: Sandbox, node: string): void {
  sandbox.volumes.nodesOf = (claim) => (claim === "data-kv-0" ? ["node-kv-0", SPARE_NODE] : []);
  holdClaim(sandbox, node, { [CLAIM_LABEL]: digestOf("shelf") });
  begin(sandbox, ARCHIVE, null);
}

async function jobFor({ api, time }: Sandbox, purpose: string): Promise<Job> {
  const find = (): Job | undefined =>
    (api.store.all(JOB) as unknown as Job[]).find((job) => purposeOf(job) === purpose);
  await time.until(`the Job for ${purpose}`, 5 * MINUTE, () => find() !== undefined);
  return find() ?? assert.fail();
}

/** Waits for the end of the restore, and returns its message. */
async function ended(sandbox: Sandbox, outcome: "Done" | "Failed"): Promise<string> {
  const find = () => sandbox.journal?.history.find(({ type }) => type === "Restore");
  await sandbox.time.until("the restore ends", 5 * MINUTE, () => find() !== undefined);
  assert.equal(find()?.outcome, outcome, find()?.message);
  return find()?.message ?? "";
}

async function assertWhole(sandbox: Sandbox, write: number, replicas = 3): Promise<void> {
  const { time, world, api } = sandbox;
  await time.until(
    "it is whole",
    10 * MINUTE,
    () => sandbox.isSettled(replicas) && world.isWhole(replicas),
  );
  assert.deepEqual(lineageOf(sandbox).writes, [write]);
  const names = [JOB, SERVICE, SECRET, NETWORK_POLICY].flatMap((kind) =>
    api.store.all(kind).map(({ metadata }) => metadata.name),
  );
  assert.deepEqual(
    names.filter((name) => /-(check|relay|build)-/.test(name)),
    [],
  );
}

describe("the modeled scheduler", () => {
  for (const [claim, placing] of Object.entries(PLACING))
    it(claim, () => {
      const [{ api }, nodes] = [new Sandbox(1), ["0", "1", "2"]];
      const { storage, pod } = objectsOf(placing, at("pod"), nodes);
      for (const [resource, object] of storage) api.store.create(resource, object, "person");
      assert.equal(feasibleNodes(api, NAMESPACE, pod, nodes).join(), String(placing.runsOn ?? ""));
    });
});

describe("a restore from a claim", () => {
  for (const [what, from] of Object.entries({ snapshot: SNAPSHOT, archive: ARCHIVE }))
    it(`completes with the ${what} on another node, which it reads before the members stop`, async () => {
      await settled(1, async (sandbox) => {
        begin(sandbox, from);
        await jobFor(sandbox, "relay");
        assert.equal(sandbox.journal?.size, 3);
        await ended(sandbox, "Done");
        await assertWhole(sandbox, IN_BACKUP);
      });
    });

  for (const [networkPolicy, count] of [
    ["Enabled", 2],
    ["Disabled", 0],
  ] as const)
    it(`has ${count} network policies with networkPolicy: ${networkPolicy}`, async () => {
      await settled(
        13,
        async (sandbox) => {
          begin(sandbox);
          await jobFor(sandbox, "restore");
          assert.equal(sandbox.api.store.all(NETWORK_POLICY).length, count);
        },
        { networkPolicy },
      );
    });

  it("needs no network if the first member's node can mount the claim", async () => {
    await settled(2, async (sandbox) => {
      sandbox.restores.isIsolated = true;
      begin(sandbox, SNAPSHOT, "node-kv-0");
      await ended(sandbox, "Done");
    });
  });

  it("completes if another pod keeps the claim attached to another node", async () => {
    await settled(14, async (sandbox) => {
      holdClaim(sandbox, "node-kv-2");
      begin(sandbox, SNAPSHOT, null);
      await ended(sandbox, "Done");
      await assertWhole(sandbox, IN_BACKUP);
    });
  });

  it("needs no network if the first member's volume can move to the archiver's node", async () => {
    await settled(21, async (sandbox) => {
      sandbox.restores.isIsolated = true;
      beginBesideArchiver(sandbox, SPARE_NODE);
      await ended(sandbox, "Done");
    });
  });

  const onlyFirstNode = { podTemplate: { spec: { affinity: affinityTo("node-kv-0") } } };
  for (const [where, node, spec] of [
    ["in another zone", "node-kv-2", {}],
    ["where no member may run", SPARE_NODE, onlyFirstNode],
  ] as const)
    it(`starts its relay before the members stop if the archiver is ${where}`, async () => {
      const act = async (sandbox: Sandbox): Promise<void> => {
        beginBesideArchiver(sandbox, node);
        await jobFor(sandbox, "relay");
        assert.equal(sandbox.journal?.size, 3);
      };
      await settled(22, act, spec);
    });

  it("creates a new cluster on other nodes", async () => {
    await started(
      3,
      async (sandbox) => {
        shelve(sandbox, SPARE_NODE);
        await assertWhole(sandbox, IN_BACKUP);
      },
      { bootstrap: { restoreFrom: SNAPSHOT } },
    );
  });

  it("completes if an earlier release has stopped the members for a Job that no node accepts", async () => {
    await settled(4, async (sandbox) => {
      begin(sandbox);
      await jobFor(sandbox, "verify");
      const { journal } = sandbox;
      assert.ok(journal?.operation?.type === "Restore");
      const operation = {
        ...journal.operation,
        stage: undefined,
        step: "StopMembers",
        verdict: { refusal: null },
      };
      const data = { journal: journalText({ ...journal, size: 0, operation }) };
      sandbox.api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data }, "person");
      assert.match((await jobFor(sandbox, "restore")).metadata.name, /^kv-restore-/);
      await ended(sandbox, "Done");
      assert.deepEqual(lineageOf(sandbox).writes, [IN_BACKUP]);
    });
  });

  it("runs the operator's program in the image of older members", async () => {
    await settled(
      5,
      async (sandbox) => {
        begin(sandbox, ARCHIVE);
        for (const purpose of ["verify", "restore"]) {
          const {
            containers: [main],
            initContainers: [init] = [],
          } = (await jobFor(sandbox, purpose)).spec.template.spec;
          assert.deepEqual(
            [main?.image, init?.image],
            ["example.org/quorate:1.3.0", "example.org/quorate:1.4.2"],
          );
          assert.ok(String(main?.["command"]).includes(init?.args.at(-1) ?? "?"));
        }
      },
      { version: "1.3.0" },
    );
  });
});

describe("a restore without the operator's image", () => {
  const [OPERATOR, MEMBERS] = ["example.org/quorate:1.4.2", "example.org/quorate:1.3.0"];
  const older = { version: "1.3.0" };

  for (const obstacle of ["private", "denied"] as const)
    it(`completes with the program of an earlier release if that image is ${obstacle}`, async () => {
      const act = async (sandbox: Sandbox): Promise<void> => {
        sandbox.restores.images.set(OPERATOR, obstacle).set(MEMBERS, "released");
        begin(sandbox, ARCHIVE, null);
        await ended(sandbox, "Done");
        await assertWhole(sandbox, IN_BACKUP);
      };
      await settled(15, act, older);
    });

  it("tries the members' image if a policy rejects the Job", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      const on = { verb: "create", resource: "jobs" } as const;
      sandbox.api.faults.plan({ on, times: 1, error: new KubeError("forbidden", "denied") });
      begin(sandbox, SNAPSHOT, null);
      assert.equal(programImageOf(await jobFor(sandbox, "verify")), MEMBERS);
    };
    await settled(16, act, older);
  });

  it("keeps its relay and its stages if the members' program has them", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private");
      begin(sandbox);
      await jobFor(sandbox, "replace");
      await ended(sandbox, "Done");
    };
    await settled(17, act, older);
  });

  it("stops no member if it needs a relay that their program lacks", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
      begin(sandbox);
      assert.match(await ended(sandbox, "Failed"), /relays the backup.*No member was stopped/);
    };
    await settled(18, act, older);
  });

  it("completes on the archiver's node if the first member's volume can move there", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
      beginBesideArchiver(sandbox, SPARE_NODE);
      await ended(sandbox, "Done");
      await assertWhole(sandbox, IN_BACKUP);
    };
    await settled(23, act, older);
  });

  it("starts the members again if it needs that relay only after they have stopped", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
      begin(sandbox, SNAPSHOT, null);
      keepActive(sandbox.api, await jobFor(sandbox, "restore"));
      assert.match(await ended(sandbox, "Failed"), /relays the backup.*old data$/);
      await assertWhole(sandbox, LATER);
    };
    await settled(24, act, older);
  });

  it("reports that a new cluster lacks that relay, and continues once the image can be pulled", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
      shelve(sandbox, SPARE_NODE);
      await sandbox.time.until(
        "it stalls",
        15 * MINUTE,
        () => sandbox.condition("Stalled") === "True",
      );
      assert.match(JSON.stringify(sandbox.cluster.status), /relays the backup.*quorate:1\.4\.2/);
      sandbox.restores.images.delete(OPERATOR);
      await assertWhole(sandbox, IN_BACKUP);
    };
    await started(25, act, { ...older, bootstrap: { restoreFrom: SNAPSHOT } });
  });

  it("creates a new cluster", async () => {
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(OPERATOR, "private").set(MEMBERS, "released");
      shelve(sandbox, null);
      await assertWhole(sandbox, IN_BACKUP);
    };
    await started(19, act, { ...older, bootstrap: { restoreFrom: SNAPSHOT } });
  });

  it("runs the program in the image that jobTemplate names, if that knows clusterID", async () => {
    const image = "mirror.example.org/quorate:1.3.0";
    const act = async (sandbox: Sandbox): Promise<void> => {
      sandbox.restores.images.set(image, "released");
      begin(sandbox, { archive: { ...ARCHIVE.archive, clusterID: "abc" } }, null);
      const job = await jobFor(sandbox, "verify");
      assert.equal(programImageOf(job), image);
      assert.match(String(job.spec.template.spec.containers[0]?.["command"]), /ignores clusterID/);
      await ended(sandbox, "Done");
    };
    await settled(20, act, {
      jobTemplate: { spec: { containers: [{ name: "transfer", image }] } },
    });
  });
});

describe("a restore stops no member", () => {
  const cordoned = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "node-kv-0" },
    spec: { unschedulable: true },
  };
  const obstacles: Record<string, readonly [(sandbox: Sandbox) => unknown, RegExp]> = {
    "if the relay cannot be reached": [
      ({ restores }) => (restores.isIsolated = true),
      /kv-relay-\w+ does not answer/,
    ],
    "if the volume is too small": [
      ({ world }) => (world.freeBytes = 2 ** 20),
      /has 1 MiB of free space/,
    ],
    "if the first member's node is cordoned": [
      ({ api }) => api.store.create(NODE, cordoned, "person"),
      /is cordoned/,
    ],
    "if the first member's node has just failed": [
      ({ world }) => world.loseMachine("kv-0"),
      /node-kv-0 does not answer/,
    ],
    "while a claim is being deleted": [
      ({ api }) => api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-1")),
      /claim of kv-1 is being deleted/,
    ],
  };
  for (const [claim, [obstruct, message]] of Object.entries(obstacles))
    it(claim, async () => {
      await settled(6, async (sandbox) => {
        begin(sandbox);
        await jobFor(sandbox, "verify");
        obstruct(sandbox);
        assert.match(await ended(sandbox, "Failed"), message);
        assert.ok(!sandbox.actions.some((each) => each.kind === "scale" && each.replicas === 0));
      });
    });

  for (const [what, on, minutes] of [
    ["its Jobs", { verb: "create", resource: "jobs" }, 3],
    ["the policy of its relay", { verb: "create", resource: "networkpolicies" }, 3],
    ["to delete its Jobs", { verb: "delete", resource: "jobs" }, 6],
  ] as const)
    it(`and lets repairs continue after ${minutes} minutes if Kubernetes refuses ${what}`, async () => {
      await settled(6, async (sandbox) => {
        const { api, time, world } = sandbox;
        api.faults.plan({ on, times: Infinity, error: new KubeError("forbidden", "denied") });
        begin(sandbox);
        await time.run((minutes - 1) * MINUTE);
        assert.equal(sandbox.journal?.operation?.type, "Restore");
        const oldId = idOf(sandbox, "kv-1");
        api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-1"));
        api.store.delete(POD, at("kv-1"));
        assert.match(await ended(sandbox, "Failed"), /refuses a request: denied.*No member was/);
        await time.until("kv-1 is back", 5 * MINUTE, () => world.isWhole(3));
        assert.notEqual(idOf(sandbox, "kv-1"), oldId);
        assert.deepEqual(lineageOf(sandbox).writes, [LATER]);
      });
    });
});

describe("a restore that has stopped the members", () => {
  type Mishap = (sandbox: Sandbox, job: Job) => unknown;
  const loseNode: Mishap = ({ api, time }, job) => keepActive(api, job, "off", time.wall());
  const mishaps: Record<string, readonly [Mishap, RegExp]> = {
    "its task is deleted": [({ api }) => api.store.delete(QUORATE_TASK, at("back")), /was deleted/],
    "no node accepts its Job": [
      ({ api }, job) => keepActive(api, job),
      /no progress.*Unschedulable/,
    ],
    "the node of its Job fails": [loseNode, /the node off does not answer/],
    "its Job is killed each time": [
      ({ api, time }, job) => endJob(api, time, job, null),
      /old data$/,
    ],
  };
  for (const [claim, [strike, message]] of Object.entries(mishaps))
    it(`starts even a single member again if ${claim}`, async () => {
      await settled(
        7,
        async (sandbox) => {
          begin(sandbox);
          strike(sandbox, await jobFor(sandbox, "restore"));
          assert.match(await ended(sandbox, "Failed"), message);
          await assertWhole(sandbox, LATER, 1);
        },
        { replicas: 1 },
      );
    });

  it("starts the others again if the first member's node fails while it stops", async () => {
    await settled(8, async (sandbox) => {
      sandbox.onAction = ({ kind }) => {
        if (kind === "scale") sandbox.world.loseMachine("kv-0");
      };
      begin(sandbox);
      await ended(sandbox, "Failed");
      await sandbox.time.until(
        "it serves",
        MINUTE,
        () => sandbox.condition("Available") === "True",
      );
      assert.deepEqual(lineageOf(sandbox).writes, [LATER]);
    });
  });

  it("waits for its Job to start although the operator's clock is ahead", async () => {
    await settled(12, async (sandbox) => {
      sandbox.clockAheadMs = 4 * MINUTE;
      begin(sandbox);
      keepActive(sandbox.api, await jobFor(sandbox, "restore"));
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.taskStatus("back")?.phase, "Running");
      assert.match(await ended(sandbox, "Failed"), /no progress/);
    });
  });

  it("gives a Job that works all the time it needs", async () => {
    await settled(9, async (sandbox) => {
      begin(sandbox);
      keepActive(sandbox.api, await jobFor(sandbox, "restore"), "node-kv-0");
      await sandbox.time.run(12 * MINUTE);
      assert.equal(sandbox.taskStatus("back")?.phase, "Running");
    });
  });

  it("completes if its task is deleted while the data are being replaced", async () => {
    await settled(10, async (sandbox) => {
      begin(sandbox);
      await jobFor(sandbox, "replace");
      sandbox.api.store.delete(QUORATE_TASK, at("back"));
      await ended(sandbox, "Done");
      await assertWhole(sandbox, IN_BACKUP);
    });
  });

  for (const when of ["before", "after"])
    it(`continues without the first disk if its node fails just ${when} the data are replaced`, async () => {
      await settled(11, async (sandbox) => {
        const [first, { clusterId }] = [idOf(sandbox, "kv-0"), lineageOf(sandbox)];
        begin(sandbox);
        const job = await jobFor(sandbox, "replace");
        if (when === "after") sandbox.restores.renew(job, { writes: [IN_BACKUP], password: null });
        loseNode(sandbox, job);
        const serving = new Set<string>();
        sandbox.onAction = () => {
          for (const [id, { leader }] of sandbox.world.lineages)
            if (leader !== null) serving.add(id);
        };
        await sandbox.time.run(1_000);
        serving.clear();
        assert.match(await ended(sandbox, "Failed"), /kv-0 will get a new disk/);
        await assertWhole(sandbox, LATER);
        assert.notEqual(idOf(sandbox, "kv-0"), first);
        assert.deepEqual([[...serving], sandbox.api.store.all(JOB)], [[clusterId], []]);
      });
    });
});
