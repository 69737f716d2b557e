/** Turns the outcome of reconciling a QuorateUser into its status, and into a Kubernetes event. */
import { timeText } from "../../src/base/time-text.ts";
import { QUORATE_USER } from "../kube/resources.ts";
import { findCondition, setConditions, type UserReason, conditionsFor } from "../api/conditions.ts";
import type { QuorateUser, QuorateUserStatus, UserRevocation } from "../api/gen/types.ts";
import type { KubeApi } from "../kube/api.ts";
import type { Recorder } from "../runtime/context.ts";
import { writeStatus } from "../kube/write-status.ts";
import { requestOf } from "./revocation.ts";

/** The result of a reconcile. */
export interface Outcome {
  /** Whether an application can log in. */
  readonly status: "True" | "False";
  readonly reason: UserReason;
  readonly message: string;
  /** Whether the operator cannot go on until a person changes something. "User" here means that person, not the QuorateUser. */
  readonly needsPerson: boolean;
  /** Identifies the password or other credential that is now set in the cluster. Null: unchanged. */
  readonly credentialID: string | null;
  /** Milliseconds since 1970; null: there is no certificate, or nothing changed. */
  readonly certificateEnd: number | null;
  /** The request to revoke the user's credentials that this outcome is about. Absent: unchanged. */
  readonly revocation?: UserRevocation;
}

/** What all outcomes of a failed reconcile share: the user is not ready, and its credentials are as before. */
const FAILED_OUTCOME = { status: "False", credentialID: null, certificateEnd: null } as const;

/** Returns the outcome for a problem after which the operator retries by itself. */
export function waiting(reason: UserReason, message: string): Outcome {
  return { ...FAILED_OUTCOME, reason, message, needsPerson: false };
}

/** Returns the outcome for a problem that a person has to solve. */
export function blocked(reason: UserReason, message: string): Outcome {
  return { ...FAILED_OUTCOME, reason, message, needsPerson: true };
}

/**
 * Writes the status, and emits an event if the reason of the Ready condition has changed, or if the outcome is about a new
 * revocation. `wall` reads the wall clock.
 */
export async function reportOutcome(
  { kube, recorder, wall }: { kube: KubeApi; recorder: Recorder; wall: () => number },
  user: QuorateUser,
  { userName, secretName }: { readonly userName: string; readonly secretName: string },
  outcome: Outcome,
): Promise<void> {
  const { status: previous, metadata } = user;
  const { status: ready, reason, message, needsPerson: needsUser, certificateEnd } = outcome;
  const generation = metadata.generation ?? 1;
  const observations = conditionsFor(reason, message, {
    Ready: ready === "True",
    Reconciling: ready === "False" && !needsUser,
    Stalled: needsUser,
  });
  const credentialID = outcome.credentialID ?? previous?.credentialID;
  const expiryText =
    certificateEnd === null ? previous?.certificateExpires : timeText(certificateEnd);
  // The same value of the annotation is a new request if it was gone in between.
  const isSameRequest = previous?.revocation?.request === requestOf(user);
  const revocation = outcome.revocation ?? (isSameRequest ? previous?.revocation : undefined);
  const status: QuorateUserStatus = {
    observedGeneration: generation,
    userName,
    // The status keeps the name of the previous Secret until the user is ready. If the spec names another Secret, a later
    // reconcile needs that name to delete the previous one.
    ...(ready === "True" ? { secretName } : optional("secretName", previous?.secretName)),
    ...optional("credentialID", credentialID),
    ...optional("certificateExpires", expiryText),
    ...optional("revocation", revocation),
    message: reason === "CanLogIn" ? "" : message,
    conditions: setConditions(previous?.conditions, observations, generation, timeText(wall())),
  };
  const isNews =
    findCondition(previous?.conditions, "Ready")?.reason !== reason ||
    (outcome.revocation !== undefined && !isSameRequest);
  if ((await writeStatus(kube, QUORATE_USER, user, status)) && isNews)
    recorder.event(
      user,
      ready === "True" || reason === "Revoking" ? "Normal" : "Warning",
      reason,
      message,
    );
}

function optional<K extends string, V>(key: K, value: V | undefined): Partial<Record<K, V>> {
  return value === undefined ? {} : ({ [key]: value } as Partial<Record<K, V>>);
}
