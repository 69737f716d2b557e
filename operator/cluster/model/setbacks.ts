/**
 * Tracks the actions of one cluster that did not work: Kubernetes refused them, they keep failing, or they are needed again right
 * after they were done. Such an action is set aside: the plan continues without it, and tries it again when there is nothing else
 * to do. `whySetAside` has the exact rules.
 *
 * A `Wait` is an action that does nothing. It has a reason and a message for the status. A plan may propose one, and this
 * file also uses one to say why another action is set aside.
 *
 * Each reconcile calls `begin`, then `admit` for the actions that its plan proposes, then `end`, and finally `record` for the
 * action that it has carried out.
 *
 * The attempts are kept in memory only. An operator that has restarted finds out again with the next attempt.
 */
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import { digestOf } from "../../base/digest.ts";
import { isRefusal } from "../../kube/api.ts";
import { type Action, type Setback, type Wait, stalled, wait } from "./action.ts";
import type { ObservedState } from "./observed-state.ts";
import { REMEDIES } from "./remedies.ts";

/** An action that is still needed after this many attempts is set aside, even if the attempts have succeeded. */
const ATTEMPTS_MAX = 3;
/** An action that has not worked for this long is reported as stalled, since more attempts alone are not expected to help. */
const STALLED_AFTER_MS = 60_000;
/** An action has worked only if it is not needed again within this time, in which another controller may undo it. */
const UNDO_WINDOW_MS = 1_000;
/** The shortest pause before an action that is set aside is tried again. */
const PAUSE_MS_MIN = 2_000;
/** Members reject a membership change until they have been connected for five seconds, as is usual right after a join. */
const CONNECTING_MS = 15_000;

interface Attempts {
  action: Action;
  /** The number of attempts, failed or successful. It is 0 if `action` is a wait, which is never attempted. */
  count: number;
  readonly firstAt: number;
  lastAt: number;
  /** The failure of the last attempt; null if that attempt succeeded. */
  failure: Failure | null;
  /** Why the action is set aside; null while it is not. */
  setAside: Wait | null;
  /** When a plan last proposed the action. */
  plannedAt: number;
}

export interface Failure {
  readonly thrown: unknown;
  /** What to report at once, if the caller knows better than the error does. */
  readonly wait?: Wait;
}

/** Splits an action into actions on single objects, since each of those can fail on its own. */
export function partsOf(action: Action): readonly Action[] {
  if (action.kind === "apply") return action.objects.map((one) => ({ ...action, objects: [one] }));
  if (action.kind === "metadata")
    return action.changes.map((one) => ({ ...action, changes: [one] }));
  return [action];
}

export class Setbacks {
  readonly #attempts = new Map<string, Attempts>();
  /** The entries for the actions that the current plan has proposed. */
  readonly #planned = new Set<Attempts>();
  /** The UID and generation of the cluster for which the attempts were made. */
  #specIdentity = "";

  /** Starts a plan. Forgets all attempts if the spec has changed, because the new spec may be the remedy. */
  begin({ cluster: { metadata } }: ObservedState): void {
    const specIdentity = `${metadata.uid}/${metadata.generation}`;
    if (specIdentity !== this.#specIdentity) this.#attempts.clear();
    this.#specIdentity = specIdentity;
    this.#planned.clear();
  }

  /**
   * Filters an action that the plan proposes:
   * - If no part of it is set aside, returns the whole action.
   * - If some parts are set aside, returns the action without them.
   * - If all parts are set aside, returns a wait that says why.
   *
   * The plan also passes a wait here if it skips that wait and continues. Such a wait is stored, so that `all` reports it too.
   */
  admit(observed: ObservedState, action: Action): Action {
    if (action.kind === "settled") return action;
    if (action.kind === "wait") this.#attemptsOf(observed, action).setAside = action;
    // For each part, why it is set aside, or null if it may run.
    const waits = partsOf(action).map((part) => this.#noteProposal(observed, part));
    const [firstWait] = waits;
    const areAllSetAside = !waits.includes(null);
    if (firstWait != null && areAllSetAside) return firstWait;
    const mayRun = (_part: unknown, at: number): boolean => waits[at] === null;
    if (action.kind === "apply") return { ...action, objects: action.objects.filter(mayRun) };
    if (action.kind === "metadata") return { ...action, changes: action.changes.filter(mayRun) };
    return action;
  }

  /**
   * Called after each plan. Forgets an action that the plan did not propose, in two cases:
   * - The plan found nothing to do (`isIdle`), so it has proposed every action that is still needed. A busy plan may have stopped
   *   before it came to the action.
   * - No plan has proposed the action for `STALLED_AFTER_MS`.
   */
  end({ now }: ObservedState, isIdle: boolean): void {
    for (const [key, attempts] of this.#attempts) {
      if (this.#planned.has(attempts)) continue;
      // A recent success is remembered, so that the action's count continues if another controller undoes it.
      const hasSucceeded = attempts.failure === null && attempts.count !== 0;
      const isRecentSuccess = hasSucceeded && now - attempts.lastAt < UNDO_WINDOW_MS;
      const isLongUnplanned = now - attempts.plannedAt > STALLED_AFTER_MS;
      if ((isIdle && !isRecentSuccess) || isLongUnplanned) this.#attempts.delete(key);
    }
  }

  /** The next action of this plan to try again, and when; null if there is none. */
  nextRetry(): { readonly action: Action; readonly at: number } | null {
    const retries = [...this.#planned].flatMap(({ action, setAside, firstAt, lastAt }) => {
      if (setAside === null || action.kind === "wait") return [];
      // The pause is as long as the attempts have lasted so far, up to the wait's own interval, `afterMs`. For example, attempts
      // at 0 and 2 seconds are followed by attempts at 4, 8, and 16 seconds.
      const pauseMs = Math.min(setAside.afterMs, Math.max(PAUSE_MS_MIN, lastAt - firstAt));
      return [{ action, at: lastAt + pauseMs }];
    });
    return retries.toSorted((a, b) => a.at - b.at)[0] ?? null;
  }

  /** Records an attempt that ended at `now`. Returns whether the action is set aside. */
  record(observed: ObservedState, action: Action, failure: Failure | null, now: number): boolean {
    const attempts = this.#attemptsOf(observed, action);
    // The first success after a failure restarts the count, so that the action gets a chance to take effect.
    const hasRecovered = failure === null && attempts.failure !== null;
    attempts.count = hasRecovered ? 1 : attempts.count + 1;
    attempts.lastAt = now;
    attempts.failure = failure;
    if (hasRecovered) attempts.setAside = null;
    // A success does not set the action aside here. `#noteProposal` may do that, if a later plan still needs the action.
    if (failure !== null) attempts.setAside = whySetAside(attempts);
    return attempts.setAside !== null;
  }

  /** The actions that are set aside, each with the reason, for the cluster's status. */
  get all(): Setback[] {
    return [...this.#attempts.values()].flatMap(({ action, setAside }) =>
      setAside === null ? [] : [{ action, wait: setAside }],
    );
  }

  /** Notes that the current plan has proposed the action. Returns why the action is set aside, or null if it may run. */
  #noteProposal(observed: ObservedState, action: Action): Wait | null {
    const attempts = this.#attempts.get(keyOf(observed, action));
    if (attempts === undefined) return null;
    // Several decisions may write the journal, and so have the same key. The first of them is the most important.
    if (!this.#planned.has(attempts)) attempts.action = action;
    this.#planned.add(attempts);
    attempts.plannedAt = observed.now;
    if (action.kind !== "wait") attempts.setAside = whySetAside(attempts);
    return attempts.setAside;
  }

  #attemptsOf(observed: ObservedState, action: Action): Attempts {
    const key = keyOf(observed, action);
    const { now } = observed;
    const attempts = this.#attempts.get(key) ?? {
      action,
      count: 0,
      firstAt: now,
      lastAt: now,
      failure: null,
      setAside: null,
      plannedAt: now,
    };
    this.#attempts.set(key, attempts);
    return attempts;
  }
}

/**
 * Returns why an action that is still needed is set aside, or null if it may be tried at once. That normally takes `ATTEMPTS_MAX`
 * attempts, but one failure is enough in these cases:
 * - The caller has given a wait for the failure.
 * - Kubernetes has refused the request.
 * - The cluster has rejected the request as unhealthy, within `CONNECTING_MS` of the first attempt. The members have then
 *   probably only just connected.
 */
function whySetAside({ action, count, failure, firstAt, lastAt }: Attempts): Wait | null {
  if (failure?.wait !== undefined) return failure.wait;
  const thrown = failure?.thrown;
  if (isRefusal(thrown))
    return stalled("Refused", `Kubernetes refuses a request: ${thrown.message}`);
  const isRejectedAsUnhealthy =
    thrown instanceof Error && thrown.message.includes(API_ERRORS.unhealthy.text);
  if (isRejectedAsUnhealthy && lastAt - firstAt < CONNECTING_MS)
    return wait(
      "AwaitConnections",
      "the membership can change only after the members have been connected for a few seconds",
    );
  if (count < ATTEMPTS_MAX) return null;
  const what = describe(action);
  const why =
    failure === null
      ? wait("NoEffect", `the request ${what} has no lasting effect${noEffectHint(action)}`)
      : wait(
          "RequestFailed",
          `the request ${what} keeps failing: ${thrown instanceof Error ? thrown.message : String(thrown)}`,
        );
  return lastAt - firstAt < STALLED_AFTER_MS ? why : stalled(why.reason, why.message);
}

/** Returns a hint at why the action has no lasting effect, or "" for a membership change or a leadership transfer. */
function noEffectHint(action: Action): string {
  const field = action.kind === "apply" ? action.objects[0]?.changedField : undefined;
  if (field !== undefined)
    return `: Kubernetes, a webhook or another controller drops or changes ${field}. ${REMEDIES.acceptChange()}, or ${REMEDIES.exemptObject()}`;
  return action.kind.startsWith("member") || action.kind === "moveLeader"
    ? ""
    : ": check whether a webhook or another controller undoes it";
}

function describe(action: Action): string {
  switch (action.kind) {
    case "apply":
      return `to apply ${action.objects.map(({ object }) => `${object.kind} ${object.metadata.name}`).join(", ")}`;
    case "metadata":
      return `to label ${action.changes.map(({ resource, name }) => `${resource.kind} ${name}`).join(", ")}`;
    case "issue":
      return `to write the Secret ${action.leaf.secret}`;
    case "createJob":
      return `to create the ${action.job.purpose} Job`;
    case "renewPeerCa":
      return "to write the Secret of the peers' CA";
    case "writeCertificateRecord":
      return "to write the Secret with the revocation list";
    default:
      return "name" in action ? `${action.kind} for ${action.name}` : action.kind;
  }
}

/**
 * Returns a key that is the same for two attempts at the same change. It leaves out values that change between attempts, such as
 * the revision of the store.
 */
function keyOf({ journal }: ObservedState, action: Action): string {
  switch (action.kind) {
    // Each of these actions writes the journal when it succeeds, so a new version of the journal means a new change.
    case "journal":
    case "compact":
    case "defragment":
      return digestOf([action.kind, journal?.resourceVersion ?? null]);
    case "bootFiles":
      return digestOf([action.kind, journal?.document.boot]);
    case "apply":
      return digestOf(action.objects.map(({ object }) => object));
    case "taskStatus":
      return digestOf([action.kind, action.task, action.changes.phase, action.changes.message]);
    case "enableAuth":
      return action.kind;
    default:
      return digestOf({ ...action, resourceVersion: null });
  }
}
