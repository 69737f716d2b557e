/**
 * Moves a running cluster to TLS or away from it. A member's transport says whether it serves TLS, plaintext, or both, and
 * `pinned.transport` is the transport of the pod template.
 *
 * There are three kinds of steps (`model/transport.ts`): "switch" changes the template, "roll" waits for a normal rollout to
 * restart the pods with that template, and "move" changes the members' peer URLs.
 */
import { SECRET } from "../../kube/resources.ts";
import { type Action, stalled, wait } from "../model/action.ts";
import { isOwned } from "../model/drift.ts";
import { isBackupReading } from "../model/observed-state.ts";
import { missingCertificate } from "../model/external-certificate.ts";
import { clusterNames } from "../model/names.ts";
import { begin, write } from "../model/step.ts";
import { type TransportStep, nextTransportStep, wantedTransport } from "../model/transport.ts";
import {
  type ClusterView,
  isWithTls,
  runningMembersOf,
  updateRevision,
} from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";

export function transportStepOf(view: ClusterView): TransportStep {
  const { transport } = view.journal.pinned;
  return nextTransportStep(transport, wantedTransport(view.spec), runningMembersOf(view));
}

/**
 * Takes the next step, which changes either the template or the peer URLs. Changing the template does not require healthy
 * members: when the spec is reverted, a member that cannot start with TLS needs the old template. A changed template alone
 * restarts no pod.
 */
export function planTlsMigrationStart(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const step = transportStepOf(view);
  // A changed template would start a failed rollout again.
  if (step.kind === "none" || step.kind === "roll" || journal.failed !== null) return null;
  if (view.memberList === null || updateRevision(view) === null) return null;
  if (isBackupReading(observed))
    return wait("AwaitBackup", "a backup is reading from a member at its current URL");
  if (step.kind === "switch") {
    if (journal.pinned.transport === "Plaintext" && missingCertificate(view) !== null) return null;
    return write(view, { pinned: { ...journal.pinned, transport: step.to } });
  }
  const unhealthy = view.slots.filter(({ member, isHealthy }) => member !== null && !isHealthy);
  // One member may be unhealthy if it still has its old URL, since that URL may be the cause.
  if (unhealthy.length > 1) return null;
  const [onlyUnhealthy] = unhealthy;
  if (onlyUnhealthy !== undefined && onlyUnhealthy.peerUrl.startsWith(`${step.scheme}:`))
    return null;
  return begin(view, {
    type: "MovePeers",
    step: "ChooseMember",
    scheme: step.scheme,
    current: null,
    seenAt: null,
  });
}

/** Reports why the move is not complete. Called last, when the plan has nothing else to do. */
export function planTlsMigrationWait(view: ClusterView): Action | null {
  const step = transportStepOf(view);
  const { transport: current } = view.journal.pinned;
  const missing =
    step.kind === "switch" && current === "Plaintext" ? missingCertificate(view) : null;
  if (missing !== null) return stalled("AwaitCertificate", missing);
  const hasPodToRestart = view.slots.some(({ transport }) => (transport ?? current) !== current);
  if ((step.kind === "none" && !hasPodToRestart) || view.journal.failed !== null) return null;
  return wait(
    "AwaitRestarts",
    `the members must restart to continue turning TLS on or off, and update.strategy is Manual: ${REMEDIES.restartPods()}`,
    30_000,
  );
}

/** Deletes the Secrets for TLS when no member uses it any more, the CA last. */
export function planCertificateCleanup(view: ClusterView): Action | null {
  const { observed, journal } = view;
  if (isWithTls(view)) return null;
  // The accepted spec has kept its TLS settings while members still used them. They are removed first.
  const { tls, ...spec } = view.spec;
  if (tls !== undefined) return write(view, { accepted: { ...journal.accepted, spec } });
  const names = clusterNames(observed.cluster.metadata.name);
  const { serverTls, peerTls, clientTls, operatorTls, authority } = names;
  for (const name of [serverTls, peerTls, clientTls, operatorTls, authority]) {
    const secret = observed.secrets.get(name);
    if (secret === undefined || !isOwned(secret, observed.cluster)) continue;
    return { kind: "deleteOwned", resource: SECRET, name, uid: secret.metadata.uid ?? "" };
  }
  return null;
}
