/** The status of a QuorateUser, and the events about it. */
import { timeText } from "../../src/base/time-text.ts";
import { QUORATE_USER } from "../kube/resources.ts";
import { findCondition, setConditions, type UserReason, conditionsFor } from "../api/conditions.ts";
import type { QuorateUser, QuorateUserStatus } from "../api/gen/types.ts";
import type { KubeApi } from "../kube/api.ts";
import type { Recorder } from "../runtime/context.ts";
import { writeStatus } from "../kube/write-status.ts";

/** The result of a reconcile. */
export interface Outcome {
  /** Whether an application can log in. */
  readonly status: "True" | "False";
  readonly reason: UserReason;
  readonly message: string;
  /** Whether the operator cannot go on until a person changes something. "User" here means that person, not the QuorateUser. */
  readonly needsUser: boolean;
  /** Identifies the password or other credential that is now set in the cluster. Null: unchanged. */
  readonly credentialID: string | null;
  /** Milliseconds since 1970; null: there is no certificate, or nothing changed. */
  readonly certificateEnd: number | null;
}

const UNCHANGED = { status: "False", credentialID: null, certificateEnd: null } as const;

/** Returns the outcome for a problem after which the operator retries by itself. */
export function waiting(reason: UserReason, message: string): Outcome {
  return { ...UNCHANGED, reason, message, needsUser: false };
}

export function blocked(reason: UserReason, message: string): Outcome {
  return { ...UNCHANGED, reason, message, needsUser: true };
}

export async function reportOutcome(
  { kube, recorder, wall }: { kube: KubeApi; recorder: Recorder; wall: () => number },
  user: QuorateUser,
  { userName, secretName }: { readonly userName: string; readonly secretName: string },
  outcome: Outcome,
): Promise<void> {
  const { status: before, metadata } = user;
  const { status: ready, reason, message, needsUser, certificateEnd } = outcome;
  const generation = metadata.generation ?? 1;
  const observations = conditionsFor(reason, message, {
    Ready: ready === "True",
    Reconciling: ready === "False" && !needsUser,
    Stalled: needsUser,
  });
  const credentialID = outcome.credentialID ?? before?.credentialID;
  const ends = certificateEnd === null ? before?.certificateExpires : timeText(certificateEnd);
  const status: QuorateUserStatus = {
    observedGeneration: generation,
    userName,
    // The status keeps the name of the previous Secret until the user is ready. If the spec names another Secret, a later
    // reconcile needs that name to delete the previous one.
    ...(ready === "True" ? { secretName } : optional("secretName", before?.secretName)),
    ...optional("credentialID", credentialID),
    ...optional("certificateExpires", ends),
    message: reason === "CanLogIn" ? "" : message,
    conditions: setConditions(before?.conditions, observations, generation, timeText(wall())),
  };
  const isNews = findCondition(before?.conditions, "Ready")?.reason !== reason;
  if ((await writeStatus(kube, QUORATE_USER, user, status)) && isNews)
    recorder.event(user, ready === "True" ? "Normal" : "Warning", reason, message);
}

function optional<K extends string>(key: K, value: string | undefined): Partial<Record<K, string>> {
  return value === undefined ? {} : ({ [key]: value } as Partial<Record<K, string>>);
}
