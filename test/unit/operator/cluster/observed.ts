/** The observed state of a healthy cluster, and what tests change of it. */
import { NOT_PRUNED } from "../../../../operator/cluster/model/pruning.ts";
import type { BootReport } from "../../../../src/api/boot.ts";
import type { MemberEntry, MemberState } from "../../../../operator/members/port.ts";
import { withDefaults } from "../../../../operator/api/apply-defaults.ts";
import type { QuorateCluster, QuorateClusterSpec } from "../../../../operator/api/gen/types.ts";
import {
  desiredObjects,
  desiredStatefulSet,
} from "../../../../operator/cluster/objects/objects.ts";
import {
  type ObservedState,
  type ObservedMember,
  known,
} from "../../../../operator/cluster/model/observed-state.ts";
import type {
  Journal,
  PinnedSettings,
  Operation,
} from "../../../../operator/cluster/model/journal.ts";
import { BOOT_ANNOTATION, ROLE_LABEL } from "../../../../operator/cluster/model/names.ts";
import type { Claim, Pod, StatefulSet } from "../../../../operator/cluster/model/kube-types.ts";
import { buildView, peerUrlOf } from "../../../../operator/cluster/model/cluster-view.ts";
import type { KubeObject } from "../../../../operator/kube/api.ts";
import { digestOf } from "../../../../operator/base/digest.ts";

export const NOW: number = Date.UTC(2026, 0, 5, 12);
export const REVISION = "kv-1";

export const PINNED: PinnedSettings = {
  version: "1.4.2",
  repository: "example.org/quorate",
  layoutRevision: "v1",
  clusterDomain: "cluster.local",
  transport: "Plaintext",
};

/** A rollout that has deleted the pod of kv-2, and waits until the next one is healthy. */
export const ROLLING: Operation<"Roll"> = {
  id: "1-4",
  type: "Roll",
  step: "AwaitParticipating",
  attempts: 0,
  startedAt: new Date(NOW - 1_000).toISOString(),
  deadline: new Date(NOW + 60_000).toISOString(),
  task: null,
  revision: REVISION,
  current: { member: "kv-2", podUid: "older" },
  seenAt: null,
};

/** A member as a test needs it. Everything else is as in a healthy cluster. */
export interface MemberSketch {
  readonly voter?: boolean;
  /** False if it is not in the member list. */
  readonly listed?: boolean;
  readonly ready?: boolean;
  readonly leads?: boolean;
  readonly boot?: Partial<BootReport> | null;
  readonly revision?: string;
  readonly pod?: Partial<NonNullable<Pod["status"]>> | null;
  readonly claimLeaves?: boolean;
  /** Since when the pod should have stopped, in milliseconds. */
  readonly overdueMs?: number;
  readonly finalizers?: readonly string[];
}

export interface Sketch {
  readonly spec?: Partial<QuorateClusterSpec>;
  readonly members?: readonly MemberSketch[];
  readonly journal?: Partial<Journal>;
  readonly operation?: Operation | null;
  readonly observed?: Partial<ObservedState>;
  readonly cluster?: Partial<QuorateCluster["metadata"]>;
  /** Whether the member list cannot be read. */
  readonly listUnknown?: boolean;
}

export function idOf(ordinal: number): string {
  return `a${ordinal}`;
}

/** The observed state of a cluster. By default it has three healthy members, and the first one leads. */
export function observedStateOf(sketch: Sketch = {}): ObservedState {
  const members = sketch.members ?? [{ leads: true }, {}, {}];
  const cluster = clusterOf(sketch, members.length);
  const journal = journalOf(cluster, sketch, members);
  const bare = baseState(cluster, journal);
  const pods = new Map<string, Pod>();
  const claims = new Map<string, Claim>();
  const answers = new Map<string, ObservedMember>();
  const list: MemberEntry[] = [];
  const leads = members.findIndex(({ leads: is }) => is === true);
  for (const [ordinal, member] of members.entries()) {
    const name = `kv-${ordinal}`;
    const isVoter = member.voter !== false;
    const url = peerUrlOf(bare, journal, ordinal);
    if (member.listed !== false)
      list.push({ id: idOf(ordinal), name, peerUrls: [url], isLearner: !isVoter });
    if (member.pod !== null) pods.set(name, podOf(name, member, journal, isVoter));
    claims.set(`data-${name}`, claimOf(name, member));
    answers.set(name, memberOf(ordinal, member, leads < 0 ? null : idOf(leads), isVoter));
  }
  const listed =
    sketch.listUnknown === true
      ? { known: false as const, why: "no leader" }
      : known<readonly MemberEntry[]>(list);
  const observed = { ...bare, pods, claims, members: answers, memberList: listed };
  return { ...withObjects(observed, journal), ...sketch.observed };
}

function clusterOf(sketch: Sketch, replicas: number): QuorateCluster {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateCluster",
    metadata: { name: "kv", namespace: "data", uid: "c-1", generation: 1, ...sketch.cluster },
    spec: {
      replicas,
      storage: { size: "8Gi" },
      unsafe: { plaintext: true, evenReplicas: true },
      monitoring: { podMonitor: "Disabled", rules: "Disabled" },
      ...sketch.spec,
    },
  };
}

function journalOf(
  cluster: QuorateCluster,
  sketch: Sketch,
  members: readonly MemberSketch[],
): Journal {
  const fence = (ordinal: number): Journal["boot"][string] => ({
    ticket: null,
    fence: { incarnation: 1, clusterId: "cc", memberId: idOf(ordinal) },
  });
  return {
    version: 1,
    revision: 7,
    pinned: PINNED,
    accepted: { generation: 1, spec: withDefaults(cluster.spec), refusal: null },
    lastGood: {
      revision: REVISION,
      spec: withDefaults(cluster.spec),
      pinned: PINNED,
      upgradedDisks: [],
    },
    failed: null,
    incarnation: 1,
    clusterId: "cc",
    size: members.length,
    wakeSize: null,
    boot: Object.fromEntries(
      members.flatMap(({ listed }, at) => (listed === false ? [] : [[`kv-${at}`, fence(at)]])),
    ),
    operation: sketch.operation ?? null,
    counter: 3,
    recreates: {},
    rootPassword: null,
    downgradeTo: null,
    rotated: null,
    history: [],
    ...sketch.journal,
  };
}

function baseState(cluster: QuorateCluster, document: Journal): ObservedState {
  return {
    now: NOW,
    entropy: "fresh",
    cluster,
    journal: { document, resourceVersion: "70" },
    bootFiles: { files: document.boot, journalRevision: document.revision, resourceVersion: "71" },
    configMaps: [],
    statefulSet: null,
    pods: new Map(),
    claims: new Map(),
    members: new Map(),
    memberList: known([]),
    // A member that a test makes unhealthy has been so for long.
    unhealthyMs: new Map(Array.from({ length: document.size }, (_, at) => [idOf(at), 3_600_000])),
    alarms: known([]),
    strandedClaims: new Set(),
    claimsWithoutNode: new Map(),
    refusedClaimChanges: new Map(),
    refusedResizes: new Set(),
    restore: null,
    heldJobs: [],
    jobs: [],
    cordonedNodes: new Set(),
    rejectedPods: new Map(),
    check: null,
    zones: new Map(),
    readyNodes: new Set(),
    secrets: new Map(),
    owned: new Map(),
    served: new Set(),
    issuance: new Map(),
    tasks: [],
    backups: [],
    idleBackups: new Set(),
    backupHealth: {
      type: "BackupHealthy",
      status: "Unknown",
      reason: "NoBackup",
      message: "no backup has been made yet",
    },
    archive: null,
    followed: null,
    following: null,
    largestPrefix: null,
    defaults: {
      version: "1.4.2",
      repository: "example.org/quorate",
      image: "example.org/quorate:operator",
      layoutRevision: "v1",
      clusterDomain: "cluster.local",
      namespace: "quorate-system",
    },
  };
}

function podOf(name: string, member: MemberSketch, { boot }: Journal, isVoter: boolean): Pod {
  const ready = member.ready !== false;
  const role = isVoter && member.listed !== false ? "voter" : "learner";
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace: "data",
      uid: `p-${name}`,
      labels: {
        "quorate.io/cluster": "kv",
        "controller-revision-hash": member.revision ?? REVISION,
        [ROLE_LABEL]: role,
      },
      annotations: { [BOOT_ANNOTATION]: digestOf(boot[name] ?? { ticket: null, fence: null }) },
      creationTimestamp: new Date(NOW - 3_600_000).toISOString(),
      ...(member.overdueMs === undefined
        ? {}
        : { deletionTimestamp: new Date(NOW - member.overdueMs).toISOString() }),
      ...(member.finalizers === undefined ? {} : { finalizers: [...member.finalizers] }),
    },
    spec: { nodeName: `node-${name}` },
    status: {
      phase: "Running",
      conditions: [
        {
          type: "Ready",
          status: ready ? "True" : "False",
          lastTransitionTime: new Date(NOW - 60_000).toISOString(),
        },
      ],
      containerStatuses: [{ name: "quorate", ready, restartCount: 0, state: { running: {} } }],
      ...member.pod,
    },
  };
}

function claimOf(name: string, { claimLeaves }: MemberSketch): Claim {
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: `data-${name}`,
      namespace: "data",
      uid: `d-${name}`,
      annotations: NOT_PRUNED,
      ...(claimLeaves === true ? { deletionTimestamp: new Date(NOW).toISOString() } : {}),
    },
    spec: { storageClassName: "fast", resources: { requests: { storage: "8Gi" } } },
  };
}

function memberOf(
  ordinal: number,
  member: MemberSketch,
  leader: string | null,
  isVoter: boolean,
): ObservedMember {
  const silent = { known: false as const, why: "connect ECONNREFUSED" };
  if (member.boot === null || member.pod === null)
    return { boot: silent, state: silent, linearizableRead: silent };
  const boot: BootReport = {
    phase: "Running",
    reason: "",
    name: `kv-${ordinal}`,
    version: "1.4.2",
    memberId: idOf(ordinal),
    clusterId: "cc",
    incarnation: 1,
    usedNonce: "used",
    lastTerm: 2,
    lastIndex: 100,
    appliedIndex: 100,
    leader,
    tls: { client: null, peer: null },
    ...member.boot,
  };
  if (boot.phase !== "Running")
    return { boot: known(boot), state: silent, linearizableRead: silent };
  const state: MemberState = {
    memberId: idOf(ordinal),
    clusterId: "cc",
    leader,
    isLearner: !isVoter,
    version: "1.4.2",
    raftTerm: 2,
    raftIndex: 100,
    appliedIndex: 100,
    revision: 90,
    dbSize: 1_000,
    dbSizeInUse: 1_000,
    dbSizeQuota: 3_435_973_836,
    errors: [],
  };
  const linearizableRead = member.ready === false || leader === null ? silent : known(90);
  return { boot: known(boot), state: known(state), linearizableRead };
}

/** Everything that the operator applies is there. */
function withObjects(observed: ObservedState, journal: Journal): ObservedState {
  const set = desiredStatefulSet(buildView(observed, journal)).object as unknown as StatefulSet;
  const statefulSet: StatefulSet = {
    ...set,
    metadata: { ...set.metadata, uid: "s-1", generation: 1, resourceVersion: "60" },
    status: { observedGeneration: 1, updateRevision: REVISION },
  };
  const owned = new Map<string, KubeObject>([[`StatefulSet/kv`, statefulSet]]);
  for (const { object } of desiredObjects(buildView(observed, journal)))
    owned.set(`${object.kind}/${object.metadata.name}`, object);
  return { ...observed, statefulSet, owned };
}
