/** operator-9: conditions that forbid the operator to stop or remove a healthy member, and since when each has held. */
import { askedQuota } from "../../../operator/cluster/model/quota.ts";
import {
  CONFIG_MAP,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  QUORATE_TASK,
  STATEFUL_SET,
} from "../../../operator/kube/resources.ts";
import type {
  QuorateBackup,
  QuorateCluster,
  QuorateTask,
} from "../../../operator/api/gen/types.ts";
import type { ConfigMap, Pod, StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import { parseJournal } from "../../../operator/cluster/model/stored-journal.ts";
import { JOB_NAME_LABEL } from "../../../operator/cluster/model/transfer-pod.ts";
import type { Seat } from "./consensus.ts";
import { quotaOf } from "./pod-status.ts";
import { isMuted } from "./soundness.ts";
import { NAMESPACE, type World } from "./world.ts";

export class Holds {
  readonly #world: World;
  /** When each condition began, by its description. */
  #since = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  look(now: number): void {
    const { alarms, api } = this.#world;
    const backups = api.store.all(QUORATE_BACKUP) as unknown as QuorateBackup[];
    const reading = backups.filter((backup) => this.#isReading(backup));
    const holds = [
      ...[...alarms].map((raised) => `the alarm ${raised} was raised`),
      ...reading.map(({ metadata }) => `the backup ${metadata.name} read`),
    ];
    this.#since = new Map(holds.map((hold) => [hold, this.#since.get(hold) ?? now]));
  }

  /** After the first minute of a backup and of its Job, the backup holds only while its pod runs. */
  #isReading({ status }: QuorateBackup): boolean {
    if (status?.phase !== "Running") return false;
    // A VolumeSnapshot has no Job.
    if (status.jobName === undefined) return status.takenAt === undefined;
    const { api, time } = this.#world;
    const isRunning = (pod: Pod): boolean =>
      pod.metadata.labels?.[JOB_NAME_LABEL] === status.jobName && pod.status?.phase === "Running";
    if ((api.store.all(POD) as Pod[]).some(isRunning)) return true;
    const job = api.store.get(JOB, { namespace: NAMESPACE, name: status.jobName });
    const starts = [status.startedAt, job?.metadata.creationTimestamp];
    return starts.some((start = "") => time.wall() - Date.parse(start) < 60_000);
  }

  /** The condition that forbade removing this healthy voter when the reconcile began; null if there was none. */
  ofRemoval(seat: Seat, since: number): string | null {
    if (this.#isIll(seat)) return null;
    const tasks = this.#world.api.store.all(QUORATE_TASK) as unknown as QuorateTask[];
    const isAsked = tasks.some(({ spec }) => spec.replaceMember?.member === seat.name);
    return isAsked ? this.#known(since, /backup/) : this.ofRoll(seat, since);
  }

  /** NOSPACE holds up nothing while a larger quota is on its way, because that quota may resolve the alarm. */
  ofRoll(seat: Seat, since: number): string | null {
    if (this.#isIll(seat)) return null;
    return this.#known(since, this.#isQuotaRaised() ? /CORRUPT|backup/ : /./);
  }

  /**
   * The template has a larger quota than the spec if the data is too large for the spec's quota. The accepted spec counts too,
   * because an operation that is under way does not see a newer one.
   */
  #isQuotaRaised(): boolean {
    const { api, processes } = this.#world;
    const [cluster] = api.store.all(QUORATE_CLUSTER) as unknown as QuorateCluster[];
    const [set] = api.store.all(STATEFUL_SET) as StatefulSet[];
    const ref = { namespace: NAMESPACE, name: `${cluster?.metadata.name}-journal` };
    const journal = (api.store.get(CONFIG_MAP, ref) as ConfigMap | null)?.data?.["journal"];
    const { accepted, pinned = {} } = journal === undefined ? {} : parseJournal(journal);
    const specs = [cluster?.spec, accepted?.spec];
    const asked = Math.max(...specs.map((spec) => (spec ? askedQuota(spec, pinned) : 0)));
    const wanted = Math.max(asked, set === undefined ? 0 : quotaOf(set.spec.template as Pod));
    return [...processes.values()].some(({ quotaBytes }) => quotaBytes < wanted);
  }

  /** The member's history differs, a CORRUPT alarm names it, or its claim is lost or being deleted. */
  #isIll({ id, name }: Seat): boolean {
    const ref = { namespace: NAMESPACE, name: `data-${name}` };
    const claim = this.#world.api.store.get(PERSISTENT_VOLUME_CLAIM, ref);
    const isLost = claim === null || claim.metadata.deletionTimestamp !== undefined;
    return isLost || this.#world.odd.has(id) || isMuted(this.#world, id);
  }

  #known(since: number, which: RegExp): string | null {
    const found = [...this.#since].find(([hold, at]) => at <= since && which.test(hold));
    return found?.[0] ?? null;
  }
}
