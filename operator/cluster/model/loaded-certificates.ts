/**
 * Tells which certificates and CAs the members have loaded. Members reload the files while they run, and report them at `/boot`.
 */
import type { TlsInUse } from "../../../src/api/boot.ts";
import { isTerminating, unreadySince } from "./kube-types.ts";
import type { Side } from "./managed-certificates.ts";
import type { ObservedState } from "./observed-state.ts";
import { fingerprint } from "./pem.ts";

/** How long a pod may still see the old content of a Secret. Kubelets update a mounted Secret within a minute or two. */
export const STALE_MOUNT_MS = 300_000;

/** What the listeners report, without members that do not answer. */
function reportedTls({ members }: ObservedState, side: Side): TlsInUse[] {
  return [...members.values()].flatMap(({ boot }) =>
    boot.known ? (boot.value.tls[side] ?? []) : [],
  );
}

/**
 * Whether some member does not report its certificates, and so may still use old ones: it is cut off, or about to start with
 * older files. A member that has been unready for five minutes does not count, because it reads the current files before it
 * serves again.
 */
function isAnySilent({ pods, members, now }: ObservedState): boolean {
  return [...pods.values()].some((pod) => {
    if (isTerminating(pod) || members.get(pod.metadata.name)?.boot.known === true) return false;
    const unreadySinceMs = unreadySince(pod);
    return unreadySinceMs === null || now - unreadySinceMs < STALE_MOUNT_MS;
  });
}

/** Whether every member shows this certificate. */
export function isShownByAll(observed: ObservedState, side: Side, certificate: string): boolean {
  const print = fingerprint(certificate);
  if (print === null || isAnySilent(observed)) return false;
  return reportedTls(observed, side).every((inUse) => inUse.certificate === print);
}

/** Whether every member trusts these CAs. */
export function isTrustedByAll(
  observed: ObservedState,
  side: Side,
  cas: readonly string[],
): boolean {
  return !isAnySilent(observed) && isTrustedByAnswering(observed, side, cas);
}

/**
 * Whether every member that answers trusts these CAs. A listener that reports no CAs verifies no certificates, and accepts all.
 */
export function isTrustedByAnswering(
  observed: ObservedState,
  side: Side,
  cas: readonly string[],
): boolean {
  const prints = cas.flatMap((pem) => fingerprint(pem) ?? []);
  return reportedTls(observed, side).every(
    ({ authorities }) =>
      authorities.length === 0 || prints.every((print) => authorities.includes(print)),
  );
}

export function isTrustedByAny(observed: ObservedState, side: Side, ca: string): boolean {
  const print = fingerprint(ca) ?? "";
  return reportedTls(observed, side).some(({ authorities }) => authorities.includes(print));
}
