/**
 * Keeps authentication on while the spec asks for it. `journal.authentication` says how far a cluster has come:
 * - "Awaited": the cluster is new or restored, and its client Services select no member until authentication is on.
 * - "Enforced": the operator has seen authentication on, and turns it on again if someone turns it off.
 * - Absent: neither applies. A running cluster stays in its Services when `spec.auth` is added.
 */
import type { Action } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { Journal } from "../../model/journal.ts";
import { type ObservedState, isFollowing, valueOf } from "../../model/observed-state.ts";
import { write } from "../../model/step.ts";

/** Returns the part of the journal for a cluster that is about to start with new or restored data. */
export function awaitingAuth({
  auth,
  follow,
}: ClusterView["spec"]): Pick<Journal, "authentication"> {
  return { authentication: auth === undefined || follow !== undefined ? undefined : "Awaited" };
}

/** Records that authentication is on, or that the operator is no longer in charge of it. */
export function planAuthenticationRecord(view: ClusterView): Action | null {
  const { observed, journal, spec } = view;
  const { authentication, rootPassword } = journal;
  if (spec.auth === undefined || isFollowing(observed)) {
    // The password is forgotten too, so that the operator turns authentication on when it is in charge again.
    const isForgotten = authentication === undefined && rootPassword === null;
    return isForgotten ? null : write(view, { authentication: undefined, rootPassword: null });
  }
  const isNewlyOn = authentication !== "Enforced" && isAuthOn(observed) === true;
  return isNewlyOn ? write(view, { authentication: "Enforced" }) : null;
}

/** Whether authentication is off although the operator is in charge of it. */
export function isAuthOff({ observed, spec }: ClusterView): boolean {
  // The accepted spec lags during an operation. A user who has just removed `auth` may turn authentication off at once.
  const isAsked = spec.auth !== undefined && observed.cluster.spec.auth !== undefined;
  return isAsked && isAuthOn(observed) === false;
}

/** Whether authentication is off after the operator has seen it on, or has set root's password. */
export function wasAuthTurnedOff(view: ClusterView): boolean {
  const { authentication, rootPassword } = view.journal;
  return (authentication === "Enforced" || rootPassword !== null) && isAuthOff(view);
}

/** Returns null if that is unknown, or if the cluster may follow another one, whose setting it then shares. */
function isAuthOn(observed: ObservedState): boolean | null {
  const mayFollow = observed.following?.known === false || isFollowing(observed);
  return mayFollow ? null : valueOf(observed.authEnabled);
}
