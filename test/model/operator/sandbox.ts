/** A modeled Kubernetes cluster with the real controller in it. */
import { Registry } from "prom-client";
import { Prng } from "../../../src/base/prng.ts";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  QUORATE_USER,
  VOLUME_SNAPSHOT,
} from "../../../operator/kube/resources.ts";
import type {
  QuorateCluster,
  QuorateClusterSpec,
  QuorateTask,
  QuorateTaskSpec,
} from "../../../operator/api/gen/types.ts";
import type { Action } from "../../../operator/cluster/model/action.ts";
import type { Journal } from "../../../operator/cluster/model/journal.ts";
import { type ClusterReconciler, reconcileCluster } from "../../../operator/cluster/reconcile.ts";
import { NEWEST_LAYOUT } from "../../../operator/cluster/objects/layout.ts";
import { CONFIG_MAP } from "../../../operator/kube/resources.ts";
import type { ConfigMap } from "../../../operator/cluster/model/kube-types.ts";
import { CLUSTER_RULES, NAMESPACED_RULES } from "../../../operator/api/rbac.ts";
import { BackupMetrics } from "../../../operator/backup-metrics.ts";
import { sleep } from "../../../src/process/time.ts";
import { FakeApi } from "./fake-api/fake-api.ts";
import { customKind } from "./fake-api/kinds.ts";
import { VirtualTime } from "./virtual-time.ts";
import { type AdminHook, ModelAdmins } from "./model-admin.ts";
import { BackupService as RestoreJobs } from "../../../operator/backup/backup-service.ts";
import { parseJournal } from "../../../operator/cluster/model/stored-journal.ts";
import { Archives } from "./archives.ts";
import { Restores } from "./restores.ts";
import { StoredBackups } from "./stored-backups.ts";
import { StatefulSets } from "./stateful-sets.ts";
import { VERSION } from "./pod-status.ts";
import { VolumeSnapshots } from "./volume-snapshots.ts";
import { Volumes } from "./volumes.ts";
import { NAMESPACE, World } from "./world.ts";

export const CLUSTER = "kv";
const KINDS = [
  QUORATE_CLUSTER,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_TASK,
  QUORATE_USER,
  VOLUME_SNAPSHOT,
];

export interface EventTold {
  readonly type: string;
  readonly reason: string;
  readonly note: string;
}

/** The field manager that creates a task, and what it puts on it. */
export interface TaskOrigin {
  readonly manager?: string;
  readonly labels?: Record<string, string>;
  readonly annotations?: Record<string, string>;
}

export class Sandbox {
  readonly time: VirtualTime = new VirtualTime();
  readonly random: Prng;
  readonly api: FakeApi;
  readonly world: World;
  readonly statefulSets: StatefulSets;
  readonly volumes: Volumes;
  readonly restores: Restores;
  readonly archives: Archives;
  readonly backups: StoredBackups;
  readonly volumeSnapshots: VolumeSnapshots;
  readonly actions: Action[] = [];
  readonly events: EventTold[] = [];
  readonly failures: unknown[] = [];
  readonly registry: Registry = new Registry();
  readonly gauges: BackupMetrics = new BackupMetrics(this.registry);
  /** Called before each action is carried out. */
  onAction: (action: Action) => void = () => {};
  /** Called around each call to a member, unless the reconciler has a hook of its own. */
  onCall: AdminHook = async () => {};
  /** How far the operator's clock is ahead of Kubernetes' clock. */
  clockAheadMs = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.api = new FakeApi({
      time: this.time,
      kinds: KINDS.map((kind) => customKind(kind)),
      namespaces: [NAMESPACE],
      rules: [...NAMESPACED_RULES, ...CLUSTER_RULES],
    });
    this.world = new World(this.api, this.time, this.random.fork("world"), CLUSTER);
    this.statefulSets = new StatefulSets(this.api, this.time);
    this.statefulSets.start();
    this.volumes = new Volumes(this.api, this.time);
    this.volumes.start();
    this.world.start();
    this.archives = new Archives(this.api, this.time);
    this.restores = new Restores(this);
    this.restores.start();
    this.backups = new StoredBackups(this);
    this.backups.start();
    this.volumeSnapshots = new VolumeSnapshots(this);
    this.volumeSnapshots.start();
  }

  create(spec: Partial<QuorateClusterSpec> = {}): void {
    const cluster: QuorateCluster = {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateCluster",
      metadata: { name: CLUSTER, namespace: NAMESPACE },
      spec: {
        replicas: 3,
        storage: { size: "8Gi" },
        unsafe: { plaintext: true },
        ...spec,
      },
    };
    this.api.store.create(QUORATE_CLUSTER, cluster, "person");
  }

  edit(spec: Partial<QuorateClusterSpec>): void {
    const ref = { namespace: NAMESPACE, name: CLUSTER };
    this.api.store.mergePatch(QUORATE_CLUSTER, ref, { spec }, "person");
  }

  task(
    name: string,
    spec: Omit<QuorateTaskSpec, "clusterRef">,
    { manager = "person", ...metadata }: TaskOrigin = {},
  ): void {
    const task: QuorateTask = {
      apiVersion: "quorate.io/v1alpha1",
      kind: "QuorateTask",
      metadata: { ...metadata, name, namespace: NAMESPACE },
      spec: { clusterRef: { name: CLUSTER }, ...spec },
    };
    this.api.store.create(QUORATE_TASK, task, manager);
  }

  taskStatus(name: string): QuorateTask["status"] {
    const ref = { namespace: NAMESPACE, name };
    return (this.api.store.get(QUORATE_TASK, ref) as unknown as QuorateTask | null)?.status;
  }

  get cluster(): QuorateCluster {
    const ref = { namespace: NAMESPACE, name: CLUSTER };
    return this.api.store.get(QUORATE_CLUSTER, ref) as unknown as QuorateCluster;
  }

  /** The generation that paused the cluster; null if it is not paused. */
  get paused(): number | null {
    const cluster = this.cluster as QuorateCluster | null;
    return cluster?.spec.paused === true ? (cluster.metadata.generation ?? 1) : null;
  }

  get journal(): Journal | null {
    const ref = { namespace: NAMESPACE, name: `${CLUSTER}-journal` };
    const map = this.api.store.get(CONFIG_MAP, ref) as ConfigMap | null;
    return map === null ? null : parseJournal(map.data?.["journal"] ?? "");
  }

  condition(type: string): string | undefined {
    return this.cluster.status?.conditions?.find((each) => each.type === type)?.status;
  }

  reconciler(hook: AdminHook = (call, when) => this.onCall(call, when)): ClusterReconciler {
    return {
      kube: this.api.operator,
      admins: new ModelAdmins(this.world, hook),
      restores: (kube) => new RestoreJobs(kube, this.archives.ask),
      defaults: {
        version: VERSION,
        repository: "example.org/quorate",
        image: `example.org/quorate:${VERSION}`,
        layoutRevision: NEWEST_LAYOUT,
        clusterDomain: "cluster.local",
        namespace: "quorate-system",
      },
      now: () => this.time.wall() + this.clockAheadMs,
      entropy: () => `nonce-${this.random.bits().toString(16)}`,
      recorder: {
        event: (_about, type, reason, note) => void this.events.push({ type, reason, note }),
      },
      gauges: this.gauges,
      setbacks: new Map(),
      unhealthyTimes: new Map(),
      hashing: new Map(),
      onAction: (_ref, action) => {
        this.actions.push(action);
        this.onAction(action);
      },
    };
  }

  /** Reconciles until the signal aborts. An error is recorded, and the next reconcile follows after a second. */
  async operate(reconciler: ClusterReconciler, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let afterMs = 1_000;
      try {
        const ref = { namespace: NAMESPACE, name: CLUSTER };
        afterMs = Math.min((await reconcileCluster(reconciler, ref)).afterMs ?? 1_000, 2_000);
      } catch (thrown) {
        this.failures.push(thrown);
      }
      await sleep(this.time, Math.max(afterMs, 20), signal);
    }
  }

  /** Whether the status reports that all members are ready and up to date. */
  isSettled(replicas: number): boolean {
    const { status, metadata } = this.cluster;
    return (
      status?.observedGeneration === metadata.generation &&
      this.condition("Ready") === "True" &&
      status?.readyReplicas === replicas &&
      status.replicas === replicas &&
      this.condition("Updated") === "True" &&
      this.condition("Reconciling") === "False"
    );
  }
}
