/** Problems about which the operator gives advice, and steps that people take. */
import assert from "node:assert/strict";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { freezeId } from "../../../src/api/freeze-alarm.ts";
import type {
  FollowSpec,
  QuorateClusterSpec,
  QuorateTaskSpec,
} from "../../../operator/api/gen/types.ts";
import type { ConfigMap, StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { KubeError, type ObjectRef } from "../../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  SERVICE,
  STATEFUL_SET,
  STORAGE_CLASS,
  TLS_ROUTE,
  VOLUME_SNAPSHOT,
} from "../../../operator/kube/resources.ts";
import { CertManager } from "./cert-manager.ts";
import { Company } from "./company.ts";
import { type Disk, emptyDisk } from "./consensus.ts";
import { asFrom, backUpNamespace, restoreNamespace } from "./namespace-backup.ts";
import { customKind } from "./fake-api/kinds.ts";
import { identityOf } from "./identities.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE, idOf, lineageOf } from "./settled.ts";
import { Topology } from "./topology.ts";
import { NAMESPACE } from "./world.ts";

export type Step = (sandbox: Sandbox) => void | Promise<void>;

export interface Problem {
  /** One member, unless it says otherwise. */
  readonly spec?: Partial<QuorateClusterSpec>;
  /** Happens as soon as the cluster is created. */
  readonly atStart?: Step;
  /** Happens to a healthy cluster that has data. */
  readonly later?: Step;
  /** Undoes what the problem has done outside the sandbox. */
  readonly atEnd?: () => void;
}

export const ENDPOINTS: readonly string[] = ["http://10.1.0.1:2379"];
export const STANDBY: Partial<QuorateClusterSpec> = { follow: { etcd: { endpoints: ENDPOINTS } } };
export const SHELVED = { pvc: { claimName: "shelf", path: "kv.db" } } as const;
export const VOLUME_SNAPSHOT_SOURCE = { volumeSnapshot: { name: "copy" } } as const;
const THREE = { replicas: 3 };
const WITH_TLS = { unsafe: { plaintext: false } };
const MEBIBYTE = 2 ** 20;

export function at(name: string): ObjectRef & { readonly namespace: string } {
  return { namespace: NAMESPACE, name };
}

export function limited(memory: string): Partial<QuorateClusterSpec> {
  const containers = [{ name: "quorate", resources: { limits: { memory } } }];
  return { podTemplate: { spec: { containers } } };
}

export function heapOf(mebibytes: number): Partial<QuorateClusterSpec> {
  const env = [{ name: "NODE_OPTIONS", value: `--max-old-space-size=${mebibytes}` }];
  return { podTemplate: { spec: { containers: [{ name: "quorate", env }] } } };
}

export function sizeOf(size: string): Partial<QuorateClusterSpec> {
  return { storage: { size } };
}

/** Puts a backup with everything that was written on a claim. */
export function shelve({ api, restores, world }: Sandbox): void {
  restores.snapshot = [...world.lineages.values()].flatMap(({ writes }) => writes);
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: at("shelf") };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

async function deleteCluster({ api, time }: Sandbox): Promise<void> {
  api.store.delete(QUORATE_CLUSTER, at(CLUSTER));
  await time.until(
    "it is gone",
    10 * MINUTE,
    () => api.store.get(QUORATE_CLUSTER, at(CLUSTER)) === null && api.store.all(POD).length === 0,
  );
}

export function createAgain(spec: Partial<QuorateClusterSpec>, how?: "without claims"): Step {
  return async (sandbox) => {
    await deleteCluster(sandbox);
    if (how !== undefined) await deleteDisks("kv-0")(sandbox);
    sandbox.create({ replicas: 1, ...spec });
  };
}

export function deleteDisks(...pods: readonly string[]): Step {
  return async ({ api, time, world }) => {
    for (const pod of pods) {
      api.store.delete(PERSISTENT_VOLUME_CLAIM, at(`data-${pod}`));
      if (world.podOf(pod) !== null) api.store.delete(POD, at(pod));
    }
    await time.run(1_000);
  };
}

export async function restartPods({ api, time }: Sandbox): Promise<void> {
  for (const { metadata } of api.store.all(POD)) {
    api.store.delete(POD, at(metadata.name));
    await time.run(30_000);
  }
}

export function claimUidOf({ api }: Sandbox, pod: string): string {
  return api.store.get(PERSISTENT_VOLUME_CLAIM, at(`data-${pod}`))?.metadata.uid ?? "";
}

export function diskOf(sandbox: Sandbox, pod: string): Disk {
  return sandbox.world.disks.get(claimUidOf(sandbox, pod)) ?? assert.fail(`${pod} has no disk`);
}

function swapDisk(sandbox: Sandbox, pod: string, disk: Disk = emptyDisk()): void {
  sandbox.world.disks.set(claimUidOf(sandbox, pod), disk);
  sandbox.world.stop(pod);
}

export function edited(
  spec: Partial<QuorateClusterSpec>,
  before: Partial<QuorateClusterSpec> = {},
): Problem {
  return { spec: before, later: (sandbox) => sandbox.edit(spec) };
}

function asked(
  task: Omit<QuorateTaskSpec, "clusterRef">,
  spec: Partial<QuorateClusterSpec> = {},
): Problem {
  return { spec, later: (sandbox) => sandbox.task("first", task) };
}

export const outOfMemory: Problem = {
  spec: { ...THREE, ...limited("256Mi") },
  later: ({ world }) => void (world.memoryBytes = 300 * MEBIBYTE),
};

export const manyKeys: Problem = {
  spec: limited("256Mi"),
  later: ({ world }) => void (world.memoryBytes = 250 * MEBIBYTE),
};

/** Above 100 percent, all of the database is in use. */
export function full(spec: Partial<QuorateClusterSpec> = {}, percent = 101): Problem {
  const later: Step = (sandbox) => {
    sandbox.world.sizes.set(idOf(sandbox, "kv-0"), percent);
    sandbox.world.alarms.add(`NOSPACE ${idOf(sandbox, "kv-0")}`);
  };
  return { spec, later };
}

function shrinkAndMove(sandbox: Sandbox): void {
  sandbox.edit(sizeOf("4Gi"));
  sandbox.task("first", { moveVolumes: {} });
}

export const tooLargeToMove: Problem = {
  later: (sandbox) => {
    sandbox.world.sizes.set(idOf(sandbox, "kv-0"), 45);
    shrinkAndMove(sandbox);
  },
};

export const taskBehindMove: Problem = {
  spec: { replicas: 3 },
  later: async (sandbox) => {
    sandbox.world.receiving.add("kv-3");
    sandbox.edit(sizeOf("4Gi"));
    sandbox.task("move", { moveVolumes: {} });
    await sandbox.time.run(30_000);
    sandbox.task("first", { moveLeader: {} });
  },
};

export const noNodeForMove: Problem = {
  spec: { scheduling: { hosts: "Required" } },
  atStart: (sandbox) => new Topology(sandbox, ["a1"]).start(),
  later: async (sandbox) => {
    shrinkAndMove(sandbox);
    await sandbox.time.run(10_000);
    sandbox.time.skip(10 * MINUTE);
  },
};

export const retainedBeforeMove: Problem = {
  later: (sandbox) => {
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: at("data-kv-1") };
    sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
    shrinkAndMove(sandbox);
  },
};

export const unknownClass: Problem = {
  spec: { storage: { size: "8Gi", storageClassName: "fast" } },
};

export const noDefaultClass: Problem = {
  atStart: ({ api }) => void api.store.delete(STORAGE_CLASS, { namespace: null, name: "standard" }),
};

export const deadNode: Problem = { spec: THREE, later: ({ world }) => world.loseMachine("kv-1") };

export const keptPod: Problem = {
  spec: { repair: { notReadyAfter: "1m" } },
  later: ({ api }) => {
    api.store.mergePatch(
      POD,
      at("kv-0"),
      { metadata: { finalizers: ["example.org/keep"] } },
      "person",
    );
    api.store.delete(POD, at("kv-0"));
  },
};

export const lostFirstDisk: Problem = {
  spec: THREE,
  atStart: async (sandbox) => {
    const { time, world } = sandbox;
    // It stays unready, so the operation does not end.
    sandbox.onAction = (action) => {
      if (action.kind === "journal" && action.document.clusterId !== null) world.cut.add("kv-0");
    };
    await time.until("it has started", MINUTE, () => world.cut.has("kv-0"));
    sandbox.onAction = () => {};
    await time.run(5_000);
    swapDisk(sandbox, "kv-0");
    world.cut.clear();
  },
};

export const damagedSource: Problem = {
  spec: { bootstrap: { restoreFrom: { pvc: { ...SHELVED.pvc, path: "damaged.db" } } } },
  atStart: (sandbox) => {
    shelve(sandbox);
    sandbox.restores.damage.set("damaged.db", "early");
  },
};

export const divergedStandby: Problem = {
  spec: STANDBY,
  later: (sandbox) => void sandbox.world.source.diverged.add(lineageOf(sandbox).clusterId),
};

export const volumeSnapshotInPlace: Problem = {
  later: async (sandbox) => {
    const snapshot = {
      apiVersion: "snapshot.storage.k8s.io/v1",
      kind: "VolumeSnapshot",
      metadata: at("copy"),
      spec: { source: { persistentVolumeClaimName: "data-kv-0" } },
    };
    sandbox.api.store.create(VOLUME_SNAPSHOT, snapshot, "person");
    await sandbox.time.run(MINUTE);
    sandbox.task("first", { restore: { from: VOLUME_SNAPSHOT_SOURCE, acknowledgeDataLoss: true } });
  },
};

export const lostOnlyDisk: Problem = { later: (sandbox) => swapDisk(sandbox, "kv-0") };

export const lostDiskByHand: Problem = {
  spec: { ...THREE, repair: { onDataLoss: "Manual" } },
  later: (sandbox) => swapDisk(sandbox, "kv-1"),
};

async function untilQuorumLost(sandbox: Sandbox): Promise<void> {
  const { time } = sandbox;
  await time.until("no quorum", MINUTE, () => sandbox.condition("Available") === "False");
  await time.run(20_000);
  time.skip(5 * MINUTE);
  await time.until("lost", MINUTE, () => sandbox.condition("QuorumLost") === "True");
}

export const lostQuorum: Problem = {
  spec: THREE,
  later: async (sandbox) => {
    for (const pod of ["kv-0", "kv-1"]) swapDisk(sandbox, pod);
    await untilQuorumLost(sandbox);
  },
};

export const emptySurvivor: Problem = {
  spec: THREE,
  later: async (sandbox) => {
    for (const pod of ["kv-0", "kv-1"]) diskOf(sandbox, pod).isOlderCopy = true;
    await untilQuorumLost(sandbox);
    sandbox.task("first", { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } });
    diskOf(sandbox, "kv-0").identity = null;
  },
};

export const emptyCopy: Problem = {
  later: async (sandbox) => {
    const backup = asFrom("prod", sandbox, backUpNamespace(sandbox));
    await restoreNamespace(
      sandbox,
      backup.filter(
        ({ resource }) => ![PERSISTENT_VOLUME_CLAIM.kind, POD.kind].includes(resource.kind),
      ),
    );
  },
};

export const meddlingWebhook: Problem = {
  later: (sandbox) => {
    const { faults, store } = sandbox.api;
    faults.hook = ({ verb, name }, when) => {
      if (when === "after" && verb === "apply" && name === "kv-client")
        store.mergePatch(SERVICE, at(name), { spec: { sessionAffinity: "None" } }, "webhook");
    };
    sandbox.edit({ clientService: { spec: { sessionAffinity: "ClientIP" } } });
  },
};

export function behindGateway(hostName: string): Partial<QuorateClusterSpec> {
  return { listeners: [{ name: "public", hostNames: [hostName], gateways: [{ name: "edge" }] }] };
}

export const installGatewayApi: Step = ({ api }) => api.store.register(customKind(TLS_ROUTE));

export const routeByAddress: Problem = {
  ...edited(behindGateway("192.0.2.1")),
  atStart: installGatewayApi,
};

export const keptMinority: Problem = {
  spec: THREE,
  later: async (sandbox) => {
    await deleteCluster(sandbox);
    await deleteDisks("kv-1", "kv-2")(sandbox);
    sandbox.create(THREE);
  },
};

export const twoHistories: Problem = {
  spec: { replicas: 2, unsafe: { plaintext: true, evenReplicas: true } },
  later: (sandbox) => {
    sandbox.world.odd.add(idOf(sandbox, "kv-1"));
    sandbox.world.alarms.add(`CORRUPT ${idOf(sandbox, "kv-1")}`);
  },
};

function foreignDisk(): Disk {
  return { ...emptyDisk(), identity: identityOf("abc", "def", 1, "elsewhere"), index: 1 };
}

export const mixedDisks: Problem = {
  spec: THREE,
  later: async (sandbox) => {
    await deleteCluster(sandbox);
    swapDisk(sandbox, "kv-2", foreignDisk());
    sandbox.create(THREE);
  },
};

export const retainedClaim: Problem = {
  later: (sandbox) => {
    const claim = {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: at("data-kv-1"),
      spec: { resources: { requests: { storage: "8Gi" } } },
    };
    sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
    swapDisk(sandbox, "kv-1", foreignDisk());
    sandbox.edit(THREE);
  },
};

export const foreignService: Problem = {
  atStart: ({ api }) => {
    const service = { apiVersion: "v1", kind: "Service", metadata: at("kv-client") };
    api.store.create(SERVICE, service, "person");
  },
};

export const editedJournal: Problem = {
  later: ({ api }) => {
    const { data } = api.store.get(CONFIG_MAP, at("kv-journal")) as ConfigMap;
    api.store.mergePatch(
      CONFIG_MAP,
      at("kv-journal"),
      { data: { journal: `#${data?.["journal"]}` } },
      "person",
    );
  },
};

export const undoJournalEdit: Step = ({ api }) => {
  const { data } = api.store.get(CONFIG_MAP, at("kv-journal")) as ConfigMap;
  api.store.mergePatch(
    CONFIG_MAP,
    at("kv-journal"),
    { data: { journal: data?.["journal"]?.slice(1) } },
    "person",
  );
};

export const stranger: Problem = {
  later: (sandbox) => {
    const lineage = lineageOf(sandbox);
    const seat = {
      id: sandbox.world.newId(),
      url: "http://elsewhere:2380",
      learner: true,
      name: "",
    };
    lineage.reseat([...lineage.seats, seat], sandbox.world.running(lineage));
  },
};

export const needlessRecovery: Problem = asked(
  { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } },
  THREE,
);
export const replacedOnlyVoter: Problem = asked({ replaceMember: { member: "kv-0" } });

/** Does what an operator of another release would: pins the version `to`, and restarts the members with it. */
export function movedByOtherOperator(to: string): Step {
  return async (sandbox) => {
    const { api, time } = sandbox;
    const from = sandbox.journal?.pinned.version ?? assert.fail("there is no journal");
    const moved = (text: string): string => text.replaceAll(from, to);
    sandbox.edit({ paused: true });
    await time.run(MINUTE);
    const journal = moved(journalText(sandbox.journal ?? assert.fail()));
    api.store.mergePatch(CONFIG_MAP, at("kv-journal"), { data: { journal } }, "other");
    const { spec } = api.store.get(STATEFUL_SET, at("kv")) as StatefulSet;
    const template: unknown = JSON.parse(moved(JSON.stringify(spec.template)));
    api.store.mergePatch(STATEFUL_SET, at("kv"), { spec: { template } }, "other");
    await restartPods(sandbox);
    sandbox.edit({ paused: false, version: to });
  };
}

export const allowedDowngrade: Problem = asked({ downgrade: { version: "1.3.0" } });

export const repeatedTask: Problem = {
  spec: THREE,
  later: async (sandbox) => {
    const task = { replaceMember: { member: "kv-1" } };
    sandbox.task("first", task);
    await sandbox.time.until(
      "done",
      10 * MINUTE,
      () => sandbox.taskStatus("first")?.phase === "Complete",
    );
    await sandbox.time.run(10_000);
    sandbox.api.store.delete(QUORATE_TASK, at("first"));
    sandbox.task("first", task);
  },
};

export const brokenVersion: Problem = {
  later: (sandbox) => {
    sandbox.world.broken.set("1.4.3", "quorate: no such thing");
    sandbox.edit({ version: "1.4.3" });
  },
};

export const tlsByHand: Problem = edited(WITH_TLS, { update: { strategy: "Manual" } });

const PUBLIC_CAS = getCACertificates("default");

export const publicPeerCertificate: Problem = {
  spec: { ...WITH_TLS, tls: { peer: { issuer: { secretRef: { name: "peers" } } } } },
  atStart: (sandbox) => {
    const company = new Company();
    setDefaultCACertificates([company.certificate]);
    const { "ca.crt": _ca, ...pair } = company.sign();
    company.put(sandbox, "peers", pair);
  },
  atEnd: () => setDefaultCACertificates(PUBLIC_CAS),
};

export const issuerWithoutCa: Problem = {
  spec: {
    ...WITH_TLS,
    tls: { client: { issuer: { certManager: { issuerRef: { name: "company" } } } } },
  },
  atStart: (sandbox) => {
    const { company } = new CertManager(sandbox, { returnsCa: false, refusal: () => null });
    company.put(sandbox, "company-ca", { "ca.crt": company.certificate });
  },
};

export const refusedGrowth: Problem = {
  later: (sandbox) => {
    const error = new KubeError("forbidden", "exceeded quota: storage", { status: 403 });
    sandbox.api.faults.plan({
      on: { verb: "patch", resource: "persistentvolumeclaims" },
      times: Infinity,
      error,
    });
    sandbox.edit(sizeOf("16Gi"));
  },
};

export const infeasibleGrowth: Problem = {
  later: (sandbox) => {
    sandbox.volumes.largest = 20 * 2 ** 30;
    sandbox.edit(sizeOf("100Gi"));
  },
};

export const fixedVolumes: Problem = edited(sizeOf("16Gi"), {
  ...THREE,
  storage: { size: "8Gi", storageClassName: "manual" },
});

/** The provider does nothing but report this about the claim of the first member. */
async function reportOnClaim(sandbox: Sandbox, spec: object, status: object): Promise<void> {
  sandbox.volumes.isSlow = true;
  sandbox.edit(spec as QuorateClusterSpec);
  await sandbox.time.run(10_000);
  const bound = { phase: "Bound", capacity: { storage: "8Gi" } };
  sandbox.api.setStatus(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"), { ...bound, ...status });
}

export const infeasibleAttributes: Problem = {
  later: async (sandbox) => {
    const modifyVolumeStatus = { status: "Infeasible", targetVolumeAttributesClassName: "gold" };
    await reportOnClaim(
      sandbox,
      { storage: { volumeAttributesClassName: "gold" } },
      { modifyVolumeStatus },
    );
    sandbox.onAction = ({ kind }) => void (sandbox.volumes.isSlow &&= kind !== "modifyClaim");
  },
};

export const volumeInUse: Problem = {
  later: async (sandbox) => {
    const lastTransitionTime = new Date(sandbox.time.wall() - 60 * MINUTE).toISOString();
    const conditions = [{ type: "FileSystemResizePending", status: "True", lastTransitionTime }];
    await reportOnClaim(sandbox, sizeOf("16Gi"), { conditions });
  },
};

export function following(follow: FollowSpec): Problem {
  return { spec: { follow } };
}

/** `texts`: what the Secret has; null if there is none. */
export function followingWithSecret(texts: Record<string, string> | null): Problem {
  return {
    ...following({ etcd: { endpoints: ENDPOINTS, tlsSecretRef: { name: "elsewhere" } } }),
    atStart: (sandbox) => {
      if (texts !== null) new Company().put(sandbox, "elsewhere", texts);
    },
  };
}

/** Only its resource: the members are those of `world.source`. */
export const createMain: Step = ({ api, cluster }) => {
  const { follow, ...spec } = cluster.spec;
  assert.ok(follow !== undefined);
  const main = { apiVersion: cluster.apiVersion, kind: cluster.kind, metadata: at("main"), spec };
  api.store.create(QUORATE_CLUSTER, main, "person");
  api.setStatus(QUORATE_CLUSTER, at("main"), { endpoint: "http://main-client.data.svc:2379" });
};

export const wrongSource: Problem = {
  spec: STANDBY,
  atStart: ({ world }) => void (world.source.wrongEndpoint = ENDPOINTS.join()),
};

export const frozen: Problem = {
  later: (sandbox) => {
    const { alarms, source } = sandbox.world;
    source.writes = lineageOf(sandbox).writes;
    source.hasTakenOver = true;
    alarms.add(`CORRUPT ${freezeId(7).toString(16)}`);
  },
};

export function deletedClaimByHand(replicas: number): Problem {
  return {
    spec: { replicas, repair: { mode: "Manual" } },
    later: ({ api }) => void api.store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-0")),
  };
}
