/**
 * The disruption controller and the Eviction API, for budgets with a number as `minAvailable`. An eviction is decided by the
 * status that the controller last wrote, which may no longer match the pods.
 */
import {
  type Budget,
  type Pod,
  hasStopped,
  isReady,
  isTerminating,
} from "../../../../operator/cluster/model/kube-types.ts";
import {
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Preconditions,
} from "../../../../operator/kube/api.ts";
import { POD, POD_DISRUPTION_BUDGET } from "../../../../operator/kube/resources.ts";
import type { Time } from "../../../../src/process/time.ts";
import { type Stored, notFound, refOf, timestamp } from "./objects.ts";
import { selects } from "./selectors.ts";
import type { Store } from "./store.ts";

/** Delay between a change and the controller's reaction. */
const LATENCY_MS = 50;
/** A pod whose eviction was granted counts as gone for this long, even if it is not deleted. */
const DISRUPTED_MS = 120_000;

export class Disruptions {
  readonly #store: Store;
  readonly #time: Time;
  /** UIDs of the budgets that are about to be counted. */
  readonly #queued = new Set<string | undefined>();
  /** While false, the controller ignores all changes. */
  isRunning = true;

  constructor(store: Store, time: Time) {
    this.#store = store;
    this.#time = time;
    store.watches.onPublish = ({ last }) => {
      if (last.kind === POD_DISRUPTION_BUDGET.kind) this.#enqueue(last);
      // Only the new labels count, so a budget is not told about a pod that leaves its selector.
      if (last.kind === POD.kind) this.#enqueue(this.#budgetsOf(last)[0]);
    };
  }

  /** Whether the controller has handled every change that it will react to. */
  get isIdle(): boolean {
    return this.#queued.size === 0;
  }

  /** A dry run of an eviction. */
  allows(pod: Pod): boolean {
    return !(this.#decide(pod) instanceof KubeError);
  }

  evict(ref: ObjectRef, preconditions: Preconditions = {}): void {
    const pod = this.#store.get(POD, ref) as Pod | null;
    if (pod === null) throw notFound(POD, ref.name);
    const budget = this.#decide(pod);
    if (budget instanceof KubeError) throw budget;
    if (budget?.status !== undefined) {
      const { disruptionsAllowed, disruptedPods } = budget.status;
      this.#write(budget, {
        ...budget.status,
        disruptionsAllowed: disruptionsAllowed - 1,
        disruptedPods: { ...disruptedPods, [ref.name]: timestamp(this.#time.wall()) },
      });
      this.#time.after(DISRUPTED_MS, () => this.#enqueue(budget));
    }
    this.#store.delete(POD, ref, { preconditions });
  }

  /** The budget that pays for the eviction, null if it is free, or the error. */
  #decide(pod: Pod): Budget | KubeError | null {
    const isPending = (pod.status?.phase ?? "Pending") === "Pending";
    const [budget] = this.#budgetsOf(pod);
    if (budget === undefined || isPending || hasStopped(pod) || isTerminating(pod)) return null;
    const { status, spec, metadata } = budget;
    const { currentHealthy = 0, desiredHealthy = 0, disruptionsAllowed = 0 } = status ?? {};
    const isMet = desiredHealthy > 0 && currentHealthy >= desiredHealthy;
    if (!isReady(pod) && (isMet || spec?.unhealthyPodEvictionPolicy === "AlwaysAllow")) return null;
    if (status?.observedGeneration === metadata.generation && disruptionsAllowed > 0) return budget;
    const text = "Cannot evict pod as it would violate the pod's disruption budget.";
    return new KubeError("tooManyRequests", text, { status: 429 });
  }

  #budgetsOf(pod: KubeObject): Budget[] {
    return this.#store.all(POD_DISRUPTION_BUDGET).filter((each) => covers(each, pod)) as Budget[];
  }

  #enqueue(budget: KubeObject | undefined): void {
    if (budget === undefined || !this.isRunning || this.#queued.has(budget.metadata.uid)) return;
    this.#queued.add(budget.metadata.uid);
    this.#time.after(LATENCY_MS, () => {
      this.#queued.delete(budget.metadata.uid);
      const live = this.#store.get(POD_DISRUPTION_BUDGET, refOf(POD_DISRUPTION_BUDGET, budget));
      if (live !== null) this.#count(live as Budget);
    });
  }

  #count(budget: Budget): void {
    const pods = this.#store.all(POD).filter((pod) => covers(budget as Stored, pod)) as Pod[];
    const staying = pods.filter((pod) => !isTerminating(pod));
    const disrupted = Object.entries(budget.status?.disruptedPods ?? {}).filter(
      ([name, at]) =>
        staying.some(({ metadata }) => metadata.name === name) &&
        this.#time.wall() < Date.parse(at) + DISRUPTED_MS,
    );
    const currentHealthy = staying.filter(
      (pod) => isReady(pod) && !disrupted.some(([name]) => name === pod.metadata.name),
    ).length;
    const desiredHealthy = Number(budget.spec?.minAvailable ?? 0);
    this.#write(budget, {
      observedGeneration: budget.metadata.generation ?? 1,
      currentHealthy,
      desiredHealthy,
      disruptionsAllowed: Math.max(0, currentHealthy - desiredHealthy),
      ...(disrupted.length === 0 ? {} : { disruptedPods: Object.fromEntries(disrupted) }),
    });
  }

  #write(budget: Budget, status: NonNullable<Budget["status"]>): void {
    const next: Budget = { ...budget, status };
    this.#store.update(POD_DISRUPTION_BUDGET, next, "kube-controller-manager", true);
  }
}

function covers({ metadata, spec }: Stored, pod: KubeObject): boolean {
  const selector = spec?.["selector"] as Parameters<typeof selects>[0];
  return (
    metadata.namespace === pod.metadata.namespace &&
    selector !== undefined &&
    selects(selector, pod.metadata.labels ?? {})
  );
}
