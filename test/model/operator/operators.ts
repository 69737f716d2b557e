/**
 * Operators under bad conditions: calls are slow or fail, responses are lost, processes pause for up to 40 seconds or are killed
 * at any await, and sometimes two run at once. The controller's code is the real one.
 */
import type { BootFile } from "../../../src/api/boot.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { QuorateBackup, QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { Admin, RaisedAlarm } from "../../../operator/members/port.ts";
import {
  POD_DISRUPTION_BUDGET,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_CLUSTER,
} from "../../../operator/kube/resources.ts";
import type { MemberBackupContext } from "../../../operator/backup/context.ts";
import { reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import { reconcileSchedule } from "../../../operator/backup/reconcile-schedule.ts";
import { reconcileCluster } from "../../../operator/cluster/reconcile.ts";
import { podsKeptBy } from "../../../operator/cluster/model/budget.ts";
import type { Budget, ConfigMap, StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import {
  type DeleteOptions,
  type KubeApi,
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Resource,
} from "../../../operator/kube/api.ts";
import { JOURNAL_KEY } from "../../../operator/cluster/observe/observe.ts";
import { sleep } from "../../../src/process/time.ts";
import { parseJournal } from "../../../operator/cluster/model/stored-journal.ts";
import type { Judges } from "./judges.ts";
import { ModelAdmins } from "./model-admin.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

export interface Weather {
  /** Probabilities that an await is slow, or pauses for up to 40 seconds. */
  readonly slow: number;
  readonly paused: number;
  /** Probability that a call fails, before or after it had an effect. */
  readonly failing: number;
  /** Maximum number of awaits before the operator is killed; null: it is never killed. */
  readonly lifetime: number | null;
}

export const CALM: Weather = { slow: 0.02, paused: 0, failing: 0, lifetime: null };

class Killed extends Error {
  override readonly name = "Killed";
}

/** Calls that a paused cluster must not get. Writing a status is allowed, and so are a dry run and a lower budget. */
const CHANGING: ReadonlySet<string> = new Set([
  "create",
  "update",
  "apply",
  "mergePatch",
  "delete",
  "evict",
]);
const MEMBER_CALLS = ["members", "addLearner", "promote", "remove", "moveLeader", "alarms"];

/** One operator process. It runs until it is killed, which takes effect at the next await. */
export class OperatorProcess {
  readonly #sandbox: Sandbox;
  readonly #judges: Judges;
  readonly #random: Prng;
  weather: Weather;
  #left: number;
  #dead = false;
  #passSince = 0;
  /** The generation that paused the cluster, read when the reconcile began; null if it was not paused. */
  #paused: number | null = null;
  /** The cluster as the reconcile has read it, or with the status that it has written. Another operator may write another. */
  #cluster: QuorateCluster | null = null;

  constructor(sandbox: Sandbox, judges: Judges, random: Prng, weather: Weather) {
    this.#sandbox = sandbox;
    this.#judges = judges;
    this.#random = random;
    this.weather = weather;
    this.#left =
      weather.lifetime === null ? Number.POSITIVE_INFINITY : random.between(1, weather.lifetime);
  }

  kill(): void {
    this.#dead = true;
  }

  /** Returns once the process was killed. */
  async run(): Promise<void> {
    await Promise.all([this.#runClusters(), this.#runBackups()]);
  }

  /** Reconciles backups and schedules, concurrently with the cluster. */
  async #runBackups(): Promise<void> {
    const { api, time, failures } = this.#sandbox;
    const host: MemberBackupContext = {
      admins: new ModelAdmins(this.#sandbox.world, async () => {}),
      kube: this.#guarded(api.operator, (name, args) => this.#judgeExpiry(name, args)),
      recorder: { event: () => {} },
      gauges: this.#sandbox.gauges,
      wall: () => time.wall(),
      image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
    };
    while (!this.#dead) {
      for (const [resource, reconcile] of [
        [QUORATE_BACKUP_SCHEDULE, reconcileSchedule],
        [QUORATE_BACKUP, reconcileBackup],
      ] as const)
        for (const { metadata } of api.store.all(resource)) {
          try {
            await reconcile(host, { namespace: NAMESPACE, name: metadata.name });
          } catch (thrown) {
            if (!(thrown instanceof Killed)) failures.push(thrown);
          }
        }
      await sleep(time, this.#random.between(500, 2_000));
    }
  }

  #judgeExpiry(call: string, args: readonly unknown[]): void {
    const [resource, ref, options] = args as [Resource, ObjectRef, DeleteOptions];
    if (call !== "delete" || resource !== QUORATE_BACKUP) return;
    if (!this.#mayDelete(resource, ref.name, options)) return;
    const { api, backups } = this.#sandbox;
    const loss = backups.onExpire(api.store.get(resource, ref) as QuorateBackup);
    if (loss !== null) this.#judges.breach("only copy", loss);
  }

  async #runClusters(): Promise<void> {
    const reconciler = {
      ...this.#sandbox.reconciler(async (call, when) => {
        await this.#gate(call, when, MEMBER_CALLS.includes(call.split(" ")[0] ?? ""));
        if (when === "before") this.#judges.status.look();
      }),
      kube: this.#guarded(this.#sandbox.api.operator, (name, args) => this.#judge(name, args)),
    };
    const { admins } = reconciler;
    const judged = {
      ...reconciler,
      admins: {
        connect: (...args: Parameters<typeof admins.connect>): Admin =>
          this.#judgedAdmin(admins.connect(...args)),
        forget: (): void => {},
      },
    };
    while (!this.#dead) {
      let afterMs = this.#random.between(100, 2_000);
      this.#passSince = this.#sandbox.time.now();
      this.#paused = this.#sandbox.paused;
      this.#cluster = null;
      this.#judges.look();
      try {
        const next = await reconcileCluster(judged, { namespace: NAMESPACE, name: CLUSTER });
        afterMs = Math.min(next.afterMs ?? 1_000, 2_000);
        this.#judgeStatus();
      } catch (thrown) {
        if (!(thrown instanceof Killed)) this.#sandbox.failures.push(thrown);
      }
      await sleep(this.#sandbox.time, Math.max(afterMs, 20));
    }
  }

  /** The operator writes no status for a cluster that is being deleted. A killed one takes its end for silent members. */
  #judgeStatus(): void {
    const { status, metadata } = this.#cluster ?? {};
    if (!this.#dead && status !== undefined && metadata?.deletionTimestamp === undefined)
      this.#judges.onStatus(status, this.#passSince);
  }

  async #gate(call: string, when: "before" | "after", mayFail = true): Promise<void> {
    if (this.#dead) throw new Killed();
    if (--this.#left < 0) {
      this.#dead = true;
      throw new Killed();
    }
    const { slow, paused, failing } = this.weather;
    if (paused > 0 && this.#random.chance(paused))
      await sleep(this.#sandbox.time, this.#random.between(1_000, 40_000));
    else if (this.#random.chance(slow))
      await sleep(this.#sandbox.time, this.#random.between(1, 400));
    if (this.#dead) throw new Killed();
    if (mayFail && failing > 0 && this.#random.chance(failing))
      throw new KubeError("unavailable", `${call} failed ${when} it was done`);
  }

  #judgedAdmin(admin: Admin): Admin {
    return new Proxy(admin, {
      get: (target, name: keyof Admin) => {
        const method = target[name] as (...args: unknown[]) => Promise<unknown>;
        const judge = this.#judgesOf(name);
        if (judge === null) return method.bind(target);
        return async (...args: unknown[]): Promise<void> => {
          await this.#gate(name, "before");
          judge(args);
          await method.apply(target, args);
        };
      },
    });
  }

  /** The check for a call to a member, made right before the call; null if there is none. */
  #judgesOf(name: keyof Admin): ((args: readonly unknown[]) => void) | null {
    const judges = this.#judges;
    switch (name) {
      case "remove":
        return ([id]) => {
          for (const lineage of this.#sandbox.world.lineages.values())
            if (lineage.leader !== null) judges.onRemove(lineage, String(id), this.#passSince);
        };
      case "defragment":
        return ([pod]) => judges.onDefragment(String(pod), this.#passSince);
      case "disarm":
        return ([alarm]) => judges.onDisarm(alarm as RaisedAlarm, this.#passSince);
      default:
        return null;
    }
  }

  #guarded(api: KubeApi, judge: (name: string, args: readonly unknown[]) => void): KubeApi {
    return new Proxy(api, {
      get: (target, name: keyof KubeApi) => {
        const method = target[name] as (...args: unknown[]) => Promise<unknown>;
        return async (...args: unknown[]): Promise<unknown> => {
          await this.#gate(name, "before");
          judge(name, args);
          const answer = await method.apply(target, args);
          await this.#gate(name, "after");
          return answer;
        };
      },
    });
  }

  #lowersBudget(name: string, [resource, object]: readonly unknown[]): boolean {
    if (name !== "apply" || resource !== POD_DISRUPTION_BUDGET) return false;
    const [live = null] = this.#sandbox.api.store.all(POD_DISRUPTION_BUDGET);
    const isOutdated =
      (object as Budget).metadata.resourceVersion !== live?.metadata.resourceVersion;
    return isOutdated || podsKeptBy(object as Budget) < podsKeptBy(live);
  }

  #judge(name: string, args: readonly unknown[]): void {
    // If the cluster was resumed during the reconcile, the operator may know it already.
    const isPaused = this.#paused !== null && this.#sandbox.paused === this.#paused;
    const isDryRun = (args.at(-1) as { dryRun?: boolean } | undefined)?.dryRun === true;
    if (isPaused && CHANGING.has(name) && !isDryRun && !this.#lowersBudget(name, args))
      this.#judges.breach("pause", `${name} ${JSON.stringify(args[1]).slice(0, 80)}`);
    if (args[0] === QUORATE_CLUSTER && name === "get") this.#cluster ??= this.#sandbox.cluster;
    if (args[0] === QUORATE_CLUSTER && name === "applyStatus")
      this.#cluster = args[1] as QuorateCluster;
    const [{ plural }] = args as [Resource];
    if (name === "delete") {
      const [, { name: object }, options] = args as [Resource, ObjectRef, DeleteOptions];
      const uid = options.preconditions?.uid;
      if (plural === "pods" && this.#mayDelete(args[0] as Resource, object, options)) {
        this.#judges.onDeletePod(object, this.#passSince);
        if (options.gracePeriodSeconds === 0) this.#judges.onForcedDeletion(object);
      }
      if (plural === "persistentvolumeclaims") this.#judges.onDeleteClaim(object, uid);
      return;
    }
    const [, object] = args as [Resource, KubeObject];
    if (name === "update" && plural === "statefulsets") {
      if ((object as StatefulSet).spec.replicas === 0) this.#sandbox.restores.judgeStop();
    }
    if (name === "update" && object.metadata.name === `${CLUSTER}-journal`) {
      const text = (object as ConfigMap).data?.[JOURNAL_KEY] ?? "";
      this.#judges.onJournal(parseJournal(text), this.#passSince);
    }
    if ((name === "create" || name === "update") && object.metadata.name === `${CLUSTER}-boot`) {
      const files = Object.values((object as ConfigMap).data ?? {});
      this.#judges.onBootFiles(files.map((text) => JSON.parse(text) as BootFile));
    }
  }

  /** Whether the API server would accept the deletion: the preconditions must hold. */
  #mayDelete(resource: Resource, name: string, { preconditions }: DeleteOptions): boolean {
    const live = this.#sandbox.api.store.get(resource, { namespace: NAMESPACE, name });
    if (live === null) return false;
    const { uid, resourceVersion } = { ...live.metadata, ...preconditions };
    return uid === live.metadata.uid && resourceVersion === live.metadata.resourceVersion;
  }
}
