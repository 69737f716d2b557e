/** A cluster continues with its data after its namespace was restored, or its resource was created again. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Condition } from "../../../operator/api/gen/types.ts";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import { isOwned } from "../../../operator/cluster/model/drift.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  SECRET,
  SERVICE,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import { OTHER_HISTORY, SUSPENDED } from "../../../src/api/boot.ts";
import {
  type BackedUpObject,
  asFrom,
  backUpNamespace,
  restoreNamespace,
} from "./namespace-backup.ts";
import { diskOf } from "./problems.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE, lineageOf, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const WRITES = [1, 2, 3, 4, 5];
const TLS = { unsafe: { plaintext: false } };

function at(name: string): { namespace: string; name: string } {
  return { namespace: NAMESPACE, name };
}

function write(sandbox: Sandbox): void {
  const lineage = lineageOf(sandbox);
  for (const id of WRITES) lineage.propose({ kind: "write", id }, sandbox.world.running(lineage));
}

async function continues(sandbox: Sandbox, replicas = 3): Promise<void> {
  await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(replicas));
  assert.deepEqual(lineageOf(sandbox).writes, WRITES);
}

async function stalledFor(sandbox: Sandbox, reason: string): Promise<string> {
  const find = (): Condition | undefined =>
    sandbox.cluster.status?.conditions?.find(
      (each) => each.type === "Stalled" && each.status === "True" && each.reason === reason,
    );
  await sandbox.time.until(reason, 2 * MINUTE, () => find() !== undefined);
  assert.equal(sandbox.condition("Ready"), "False");
  return find()?.message ?? "";
}

/** Types the command at the end of a message. */
async function recoverAsAdvised(sandbox: Sandbox, message: string): Promise<void> {
  const [, survivor] = /kubectl quorate recover kv .*--survivor (kv-\d)/.exec(message) ?? [];
  assert.ok(survivor !== undefined, message);
  await recover(sandbox, survivor);
}

async function recover(sandbox: Sandbox, survivor: string): Promise<void> {
  const name = `recover-${Math.round(sandbox.time.now())}`;
  sandbox.task(name, { recoverQuorum: { survivor, acknowledgeDataLoss: true } });
  await sandbox.time.until(
    "recovered",
    2 * MINUTE,
    () => sandbox.taskStatus(name)?.phase === "Complete",
  );
}

async function deleteCluster({ api: { store }, time }: Sandbox): Promise<void> {
  store.delete(QUORATE_CLUSTER, at(CLUSTER));
  await time.until("it is gone", MINUTE, () =>
    [STATEFUL_SET, POD, CONFIG_MAP].every((resource) => store.all(resource).length === 0),
  );
}

describe("a copy in another namespace", () => {
  const only =
    (...kinds: readonly string[]) =>
    ({ resource }: BackedUpObject): boolean =>
      kinds.includes(resource.kind);
  const VOLUMES = only(PERSISTENT_VOLUME_CLAIM.kind, QUORATE_CLUSTER.kind);

  /** Only the disk of the last member has all writes. */
  async function copy(sandbox: Sandbox, keep: (each: BackedUpObject) => boolean): Promise<void> {
    const before = lineageOf(sandbox).entries.length;
    write(sandbox);
    const pods = [...sandbox.world.processes.keys()].toSorted();
    for (const pod of pods)
      diskOf(sandbox, pod).index = before + (pod === pods.at(-1) ? WRITES.length : 1);
    await restoreNamespace(
      sandbox,
      asFrom("origin", sandbox, backUpNamespace(sandbox)).filter(keep),
    );
  }

  async function continuesApart(sandbox: Sandbox, original: string, replicas = 3): Promise<void> {
    await continues(sandbox, replicas);
    assert.notEqual(lineageOf(sandbox).clusterId, original);
    assert.ok(lineageOf(sandbox).seats.every(({ url }) => url.includes(`.${NAMESPACE}.svc`)));
    assert.deepEqual([...sandbox.world.intruders], []);
  }

  for (const [what, keep, replicas] of [
    ["all objects", (): boolean => true, 3],
    ["only the volumes", VOLUMES, 3],
    ["all objects of one member", (): boolean => true, 1],
    ["only the volume of one member", VOLUMES, 1],
  ] as const)
    it(`of ${what} becomes a cluster of its own with the newest data, and never calls the original`, async () => {
      const test = async (sandbox: Sandbox): Promise<void> => {
        const { clusterId } = lineageOf(sandbox);
        await copy(sandbox, keep);
        await continuesApart(sandbox, clusterId, replicas);
      };
      await settled(811, test, { replicas });
    });

  it("is fenced by the operator if its members cannot tell that they are copies", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const { clusterId } = lineageOf(sandbox);
      const ca = sandbox.api.store.get(SECRET, at("kv-ca"))?.data;
      sandbox.world.noticesCopies = false;
      await copy(sandbox, (each) => !only(POD.kind)(each));
      await continuesApart(sandbox, clusterId);
      assert.deepEqual(sandbox.api.store.get(SECRET, at("kv-ca"))?.data, ca);
    };
    await settled(812, test, TLS);
  });

  it("of a minority of the volumes waits for the command that its status names", async () => {
    await settled(813, async (sandbox) => {
      const { clusterId } = lineageOf(sandbox);
      await copy(sandbox, ({ object }) => !/^data-kv-[01]$/.test(object.metadata.name));
      await recoverAsAdvised(sandbox, await stalledFor(sandbox, "AwaitQuorum"));
      await continuesApart(sandbox, clusterId);
    });
  });

  it("without volumes begins empty only after its journal is deleted", async () => {
    await settled(814, async (sandbox) => {
      await copy(sandbox, (each) => !only(PERSISTENT_VOLUME_CLAIM.kind, POD.kind)(each));
      assert.match(await stalledFor(sandbox, "DataLost"), /delete the ConfigMap kv-journal/);
      sandbox.api.store.delete(CONFIG_MAP, at("kv-journal"));
      await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(3));
    });
  });
});

describe("a cluster that is created again", () => {
  it("on a minority of its volumes recovers with the command that its status names, also a second time", async () => {
    await settled(821, async (sandbox) => {
      write(sandbox);
      await sandbox.time.run(5_000);
      for (let round = 0; round < 2; round++) {
        await deleteCluster(sandbox);
        for (const name of ["data-kv-1", "data-kv-2"])
          sandbox.api.store.delete(PERSISTENT_VOLUME_CLAIM, at(name));
        sandbox.create();
        const message = await stalledFor(sandbox, "AwaitQuorum");
        assert.doesNotMatch(JSON.stringify(sandbox.cluster.status), /has a quorum/);
        await recoverAsAdvised(sandbox, message);
        await continues(sandbox);
      }
    });
  });

  it("with another StorageClass replaces the claims that never had a volume", async () => {
    await settled(822, async (sandbox) => {
      const { store } = sandbox.api;
      await deleteCluster(sandbox);
      for (const { metadata } of store.all(PERSISTENT_VOLUME_CLAIM))
        store.delete(PERSISTENT_VOLUME_CLAIM, at(metadata.name));
      await sandbox.time.run(5_000);
      sandbox.create({ storage: { size: "8Gi", storageClassName: "missing" } });
      await sandbox.time.run(30_000);
      const phases = (store.all(PERSISTENT_VOLUME_CLAIM) as Claim[]).map(
        ({ status }) => status?.phase,
      );
      assert.deepEqual(phases, ["Pending", "Pending", "Pending"]);
      await deleteCluster(sandbox);
      sandbox.create();
      await sandbox.time.until("it is ready", 5 * MINUTE, () => sandbox.isSettled(3));
    });
  });
});

describe("a recovery", () => {
  async function refuse(sandbox: Sandbox, ...pods: readonly string[]): Promise<void> {
    write(sandbox);
    await sandbox.time.run(5_000);
    for (const pod of pods) diskOf(sandbox, pod).isOlderCopy = true;
    await sandbox.time.until("lost", 10 * MINUTE, () => sandbox.condition("QuorumLost") === "True");
  }

  it("continues with a survivor that keeps ending because its peers have refused it", async () => {
    await settled(831, async (sandbox) => {
      await refuse(sandbox, "kv-0", "kv-1");
      await recover(sandbox, "kv-0");
      await continues(sandbox);
    });
  });

  it("gives way to another one if its survivor loses its disk", async () => {
    await settled(832, async (sandbox) => {
      await refuse(sandbox, "kv-0", "kv-1");
      sandbox.task("first", { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } });
      Object.assign(diskOf(sandbox, "kv-0"), { identity: null });
      assert.match(await stalledFor(sandbox, "AwaitSurvivor"), /another survivor/);
      await recover(sandbox, "kv-2");
      assert.equal(sandbox.taskStatus("first")?.phase, "Failed");
      await continues(sandbox);
    });
  });
});

describe("a member that runs on a wrong disk", () => {
  it("does not count against the others while it is kept out, and is replaced only on request", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      write(sandbox);
      diskOf(sandbox, "kv-2").sidelined = OTHER_HISTORY;
      assert.match(await stalledFor(sandbox, "DataLost"), /only kv-2 has.*quorate replace kv kv-2/);
      await sandbox.time.run(2 * MINUTE);
      assert.equal(sandbox.condition("Available"), "True");
      assert.ok(!sandbox.actions.some(({ kind }) => /^(memberRemove|delete)/.test(kind)));
      sandbox.task("replace", { replaceMember: { member: "kv-2" } });
      await continues(sandbox);
    };
    await settled(833, test, { repair: { notReadyAfter: "1m", maxRecreates: 0 } });
  });

  it("is part of a lost quorum while it stays suspended, which a recovery ends", async () => {
    await settled(834, async (sandbox) => {
      write(sandbox);
      await sandbox.time.run(5_000);
      diskOf(sandbox, "kv-0").sidelined = SUSPENDED;
      diskOf(sandbox, "kv-1").isDamaged = true;
      await sandbox.time.until(
        "lost",
        10 * MINUTE,
        () => sandbox.condition("QuorumLost") === "True",
      );
      await recover(sandbox, "kv-2");
      await continues(sandbox);
    });
  });
});

describe("a namespace that is restored", () => {
  it("continues with its data, CA, pods and history, and the cluster owns its objects again", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      const { store } = sandbox.api;
      write(sandbox);
      const before = { ca: store.get(SECRET, at("kv-ca"))?.data, journal: sandbox.journal };
      await restoreNamespace(sandbox, backUpNamespace(sandbox));
      await continues(sandbox);
      assert.deepEqual(store.get(SECRET, at("kv-ca"))?.data, before.ca);
      assert.deepEqual(sandbox.journal?.history, before.journal?.history);
      assert.ok(!sandbox.actions.some(({ kind }) => kind === "deletePod" || kind === "issue"));
      const others = store
        .everything()
        .filter(({ object }) => object.metadata.namespace === NAMESPACE)
        .filter(({ object }) => !isOwned(object, sandbox.cluster))
        .map(({ object }) => object.metadata.name);
      assert.deepEqual(others.filter((name) => !/^(data-)?kv-\d$/.test(name)).toSorted(), ["kv"]);
    };
    await settled(801, test, TLS);
  });

  it("follows a spec that differs from the journal's, although both have the first generation", async () => {
    await settled(802, async (sandbox) => {
      write(sandbox);
      const backup = backUpNamespace(sandbox);
      await restoreNamespace(
        sandbox,
        backup.filter(({ resource }) => resource.kind !== QUORATE_CLUSTER.kind),
      );
      sandbox.create({ replicas: 5 });
      await continues(sandbox, 5);
    });
  });

  it("keeps a volume with writes that the others lack, until its replacement is asked for", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      write(sandbox);
      diskOf(sandbox, "kv-2").isNewerCopy = true;
      assert.match(await stalledFor(sandbox, "DataLost"), /only kv-2 has.*quorate replace kv kv-2/);
      await sandbox.time.run(2 * MINUTE);
      assert.ok(!sandbox.actions.some(({ kind }) => /^(memberRemove|delete)/.test(kind)));
      sandbox.task("replace", { replaceMember: { member: "kv-2" } });
      await continues(sandbox);
    };
    await settled(807, test, { repair: { notReadyAfter: "1m", maxRecreates: 0 } });
  });

  it("keeps the pods whose volumes are still being filled", async () => {
    await settled(803, async (sandbox) => {
      const { api, world, time } = sandbox;
      const pods = api.store.all(POD).map(({ metadata }) => metadata);
      const initContainerStatuses = [{ name: "restore-wait", state: { running: {} } }];
      for (const { name, uid = "" } of pods) {
        world.off.add(uid);
        world.stop(name);
        api.store.amend(POD, at(name), (pod) => {
          pod.spec = { ...pod.spec, initContainers: [{ name: "restore-wait" }] };
          pod.status = { phase: "Pending", conditions: [], initContainerStatuses };
        });
      }
      sandbox.edit({ server: { electionTimeout: "2s" } });
      await time.run(7 * MINUTE);
      assert.ok(!sandbox.actions.some(({ kind }) => kind === "deletePod"));
      assert.match(JSON.stringify(sandbox.cluster.status), /its volume is being restored/);
    });
  });
});

describe("a cluster", () => {
  it("that was deleted without its objects takes them over, and restarts no member", async () => {
    await settled(804, async (sandbox) => {
      write(sandbox);
      sandbox.api.store.delete(QUORATE_CLUSTER, at(CLUSTER), { propagation: "Orphan" });
      await sandbox.time.until("it is gone", MINUTE, () => sandbox.cluster === null);
      sandbox.create();
      await continues(sandbox);
      assert.ok(!sandbox.actions.some(({ kind }) => kind === "deletePod"));
    });
  });

  it("that is deleted without its objects keeps members and volumes, whatever its retention says", async () => {
    const test = async (sandbox: Sandbox): Promise<void> => {
      write(sandbox);
      sandbox.api.store.delete(QUORATE_CLUSTER, at(CLUSTER), { propagation: "Orphan" });
      await sandbox.time.until("it is gone", 2 * MINUTE, () => sandbox.cluster === null);
      assert.ok(!sandbox.actions.some(({ kind }) => kind.startsWith("delete")));
      sandbox.create();
      await continues(sandbox);
    };
    await settled(808, test, { storage: { size: "8Gi", retention: { onDelete: "Delete" } } });
  });

  for (const [resource, name] of [
    [CONFIG_MAP, "kv-journal"],
    [SERVICE, "kv-client"],
  ] as const)
    it(`does not take the ${resource.kind} ${name} from another owner, and says so`, async () => {
      const test = async (sandbox: Sandbox): Promise<void> => {
        const { store } = sandbox.api;
        const other = { apiVersion: "v1", kind: "Secret", metadata: at("other") };
        const { uid = "" } = store.create(SECRET, other, "person").metadata;
        const ownerReferences = [{ apiVersion: "v1", kind: "Secret", name: "other", uid }];
        const before = store.mergePatch(resource, at(name), { metadata: { ownerReferences } }, "x");
        const find = (): Condition | undefined =>
          sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
        await sandbox.time.until("stalled", MINUTE, () => find()?.reason === "ForeignObject");
        assert.match(find()?.message ?? "", new RegExp(name));
        assert.deepEqual(store.get(resource, at(name)), before);
      };
      await settled(805, test, { replicas: 1 });
    });

  it("reports a journal that it cannot read, and continues once that is deleted", async () => {
    await settled(806, async (sandbox) => {
      const { store } = sandbox.api;
      write(sandbox);
      for (const journal of ["{", '{"version":1}', '{"version":2}']) {
        store.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } }, "person");
        assert.match(await stalledFor(sandbox, "JournalUnreadable"), /kv-journal/);
        assert.doesNotMatch(JSON.stringify(sandbox.cluster.status), /not been created/);
        store.delete(CONFIG_MAP, at("kv-journal"));
        await continues(sandbox);
      }
    });
  });
});
