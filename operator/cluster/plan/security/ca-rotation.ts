/**
 * Replaces the CA in three phases: trust both CAs, sign with the new one, and trust only the new one. Each phase is a separate
 * operation, which ends when all members report the change. Between the phases, the cluster works as usual, and clients have
 * `tls.authorityOverlap` to load the new certificates.
 *
 * The peers' CA is replaced at the same time, but without these phases (`certificates.ts`).
 *
 * The CA's Secret shows how far a rotation has come. Its `tls.crt` is always the CA that signs. Each phase changes it once:
 *
 * 1. `TrustBoth` adds the new CA as `next.crt` (the stage "introduce").
 * 2. `SignWithNew` moves the new CA to `tls.crt`, and the old one to `previous.crt` ("promote").
 * 3. `TrustNewAlone` deletes `previous.crt` ("retire").
 */
import type { BootReport } from "../../../../src/api/boot.ts";
import { unreachable } from "../../../../src/base/assert.ts";
import { durationMs } from "../../../../src/process/duration.ts";
import { type Action, wait } from "../../model/action.ts";
import { caSecretOf } from "../../model/authorities.ts";
import { bundleOf } from "../../model/certificates.ts";
import { managedCertificatesOf } from "../../model/managed-certificates.ts";
import { fingerprint, parse, renewalTime, signedAt, splitBundle, textOf } from "../../model/pem.ts";
import type { RotationPhase, Operation } from "../../model/journal.ts";
import { clusterNames } from "../../model/names.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { begin, finish, write } from "../../model/step.ts";
import { hasCertificates } from "../../model/transport.ts";
import { type ClusterView, isWithTls } from "../../model/cluster-view.ts";
import type { Exit } from "../../model/exit.ts";

/** An annotation of the QuorateCluster. A change of its value starts a rotation. */
export const ROTATE_ANNOTATION = "quorate.io/rotate-authority";

/**
 * Begins the operation for a phase, or returns null if none is due. A rotation in progress gets its next phase once the overlap
 * has passed. Otherwise, a new rotation starts if the annotation asks for one, or if it is time to renew the CA.
 */
export function planCaRotationStart(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const asked = observed.cluster.metadata.annotations?.[ROTATE_ANNOTATION] ?? null;
  // `journal.rotated` is the last value of the annotation that was handled.
  const isAsked = asked !== null && asked !== journal.rotated;
  // Without TLS there is no CA, so a request is only marked as handled.
  if (!isWithTls(view)) return isAsked ? write(view, { rotated: asked }) : null;
  // A member without certificates would never report the new CA. So every pod must have them, and so must the pod template
  // (`journal.pinned`), from which a pod restarts.
  if (!view.slots.every(({ transport }) => transport === null || hasCertificates(transport)))
    return null;
  if (!hasCertificates(journal.pinned.transport)) return null;
  const phase = nextRotationPhase(view);
  if (phase !== null) {
    if (observed.now < phase.at) return null;
    return begin(view, { type: "RotateAuthority", step: phase.step });
  }
  const current = parse(textOf(caSecretOf(view.observed), "tls.crt") ?? "");
  const isRenewalDue = current !== null && observed.now >= renewalTime(current);
  if (!isAsked && !isRenewalDue) return null;
  return begin(view, { type: "RotateAuthority", step: "TrustBoth" }, { rotated: asked });
}

/**
 * Returns how a phase is interrupted: it gives way to any other work that is waiting. Once the new CA exists, the Secret shows
 * that the rotation has to continue. Before that, the journal must forget that it has handled the annotation, so that a requested
 * rotation starts again.
 */
export function exitOfCaRotation(view: ClusterView): Exit {
  const hasNewCa = nextRotationPhase(view) !== null;
  const journalChanges = hasNewCa ? {} : { rotated: null };
  return { yieldsTo: "otherWork", journalChanges };
}

/** Returns the next phase of a rotation and the time at which that phase may start, or null if no rotation is in progress. */
export function nextRotationPhase(
  view: ClusterView,
): { readonly step: RotationPhase; readonly at: number } | null {
  const { observed, spec } = view;
  const secret = caSecretOf(view.observed);
  const overlap = durationMs(spec.tls?.authorityOverlap ?? "0s");
  const overlapEndOf = (pem: string | null): number => {
    const certificate = parse(pem ?? "");
    return certificate === null ? 0 : signedAt(certificate) + overlap;
  };
  const next = textOf(secret, "next.crt");
  // The first overlap begins when the new CA is created.
  if (next !== null) return { step: "SignWithNew", at: overlapEndOf(next) };
  if (textOf(secret, "previous.crt") === null) return null;
  // The second overlap begins when the new CA starts to sign. The client certificate was reissued then, so it tells that time.
  const { clientTls } = clusterNames(observed.cluster.metadata.name);
  return {
    step: "TrustNewAlone",
    at: overlapEndOf(textOf(observed.secrets.get(clientTls), "tls.crt")),
  };
}

/**
 * Plans a step of a phase. Each phase changes the Secret unless it shows that change already, and then waits until all members
 * report the result. `SignWithNew` also checks first that every member trusts the new CA.
 */
export function planCaRotationStep(
  view: ClusterView,
  operation: Operation<"RotateAuthority">,
): Action {
  const secret = caSecretOf(view.observed);
  const next = textOf(secret, "next.crt");
  const hasPrevious = textOf(secret, "previous.crt") !== null;
  switch (operation.step) {
    case "TrustBoth":
      if (next === null && !hasPrevious) return { kind: "rotateCa", stage: "introduce" };
      return awaitTrustIn(view, next) ?? finish(view, "Done", "every member trusts both CAs");
    case "SignWithNew":
      if (next !== null) return awaitTrustIn(view, next) ?? { kind: "rotateCa", stage: "promote" };
      return (
        awaitCertificates(view) ??
        finish(view, "Done", "every member uses a certificate of the new CA")
      );
    case "TrustNewAlone":
      if (hasPrevious) return { kind: "rotateCa", stage: "retire" };
      return (
        awaitTrust(view, "still trusts the old CA", buildOldCaGoneCheck(view)) ??
        finish(view, "Done", "every member trusts only the new CA")
      );
    default:
      return unreachable(operation.step);
  }
}

/** Checks a member's client listener. `trusted` has the fingerprints of the CAs that it trusts. */
type TrustCheck = (trusted: readonly string[]) => boolean;

/**
 * Returns a check that a listener no longer trusts the old CA. That CA is already gone from the Secret, so the check counts:
 * the listener must not trust more CAs than the bundle that it should have loaded contains.
 */
function buildOldCaGoneCheck(view: ClusterView): TrustCheck {
  const [server] = managedCertificatesOf(view);
  return (trusted) => trusted.length <= splitBundle(bundleOf(view.observed, server)).length;
}

/**
 * Returns a wait until every pod trusts the new CA, and then null. `nextCa` is the Secret's `next.crt`. It is null if the new CA
 * has been promoted already, and then there is nothing to wait for.
 */
function awaitTrustIn(view: ClusterView, nextCa: string | null): Action | null {
  const print = fingerprint(nextCa ?? "") ?? "";
  return nextCa === null
    ? null
    : awaitTrust(view, "does not trust the new CA yet", (trusted) => trusted.includes(print));
}

/**
 * Returns what each pod reports at `/boot`, which includes the certificates and CAs in use. Terminating pods are left out,
 * because their successors start with the new certificates.
 */
function reportsOf(
  view: ClusterView,
): { readonly name: string; readonly boot: BootReport | null }[] {
  return view.slots
    .filter(({ pod }) => pod !== null && !isTerminating(pod))
    .map(({ name, boot }) => ({ name, boot }));
}

/** Returns a wait until the CAs that every pod reports for its client listener pass the check, and then null. */
function awaitTrust(view: ClusterView, what: string, passes: TrustCheck): Action | null {
  for (const { name, boot } of reportsOf(view)) {
    const trusted = boot?.tls.client?.authorities;
    // A listener that does not verify client certificates reports no CAs, and needs none.
    const isDone = trusted !== undefined && (trusted.length === 0 || passes(trusted));
    if (!isDone) return wait("AwaitTrust", `${name} ${what}`, 5_000);
  }
  return null;
}

/** Returns a wait until every pod reports the server and peer certificates that the Secrets have now, and then null. */
function awaitCertificates(view: ClusterView): Action | null {
  const [server, peer] = managedCertificatesOf(view).map(({ secret }) => {
    const certificate = textOf(view.observed.secrets.get(secret), "tls.crt");
    return certificate === null ? null : fingerprint(certificate);
  });
  for (const { name, boot } of reportsOf(view)) {
    const isDone = boot?.tls.client?.certificate === server && boot?.tls.peer?.certificate === peer;
    if (!isDone)
      return wait("AwaitCertificates", `${name} does not use its new certificates yet`, 5_000);
  }
  return null;
}
