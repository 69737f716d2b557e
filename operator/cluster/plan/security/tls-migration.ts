/**
 * Plans the steps that turn TLS on or off in a running cluster. As in all planners, a result of null means that there is nothing
 * to do here now.
 *
 * A transport says whether a member serves TLS, plaintext, or both. The spec has the wanted transport, each pod has the one that
 * it was started with, and `journal.pinned.transport` is that of the pod template. There are three kinds of steps
 * (`model/transport.ts`):
 *
 * - "switch" changes the template's transport. It has nothing to do with the switch to a standby.
 * - "roll" waits for a normal rollout to restart the pods with that template.
 * - "move" changes the scheme of the members' peer URLs.
 *
 * For example, to turn TLS on, the operator switches to a transport that serves both, rolls, moves the peer URLs to https,
 * switches to TLS alone, and rolls again.
 */
import { SECRET } from "../../../kube/resources.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import { isOwned } from "../../model/drift.ts";
import { isBackupReading } from "../../model/observed-state.ts";
import { missingCertificate } from "../../model/external-certificate.ts";
import { tlsSecretNames } from "../../model/managed-certificates.ts";
import { begin, write } from "../../model/step.ts";
import { type TransportStep, nextTransportStep, wantedTransport } from "../../model/transport.ts";
import {
  type ClusterView,
  isWithTls,
  runningMembersOf,
  updateRevision,
} from "../../model/cluster-view.ts";
import { REMEDIES } from "../../model/remedies.ts";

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
  if (step.kind === "none" || step.kind === "roll") return null;
  // After a rollout has failed, a changed template would start it again.
  if (journal.failed !== null) return null;
  // Wait until the member list is known, and the StatefulSet controller has seen the current template.
  if (view.memberList === null || updateRevision(view) === null) return null;
  if (isBackupReading(observed))
    return wait("AwaitBackup", "a backup is reading from a member at its current URL");
  if (step.kind === "switch") {
    // Members cannot leave plaintext without certificates. `planTlsMigrationWait` reports the one that is missing.
    if (journal.pinned.transport === "Plaintext" && missingCertificate(view) !== null) return null;
    return write(view, { pinned: { ...journal.pinned, transport: step.to } });
  }
  const unhealthy = view.slots.filter(({ member, isHealthy }) => member !== null && !isHealthy);
  // A move needs healthy members, with one exception: a single member may be unhealthy if its peer URL still has the old scheme,
  // since that URL may be the cause.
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

/** Reports why TLS is not yet fully turned on or off. Called last, when the plan has nothing else to do. */
export function planTlsMigrationWait(view: ClusterView): Action | null {
  const step = transportStepOf(view);
  const { transport: inTemplate } = view.journal.pinned;
  const missing =
    step.kind === "switch" && inTemplate === "Plaintext" ? missingCertificate(view) : null;
  if (missing !== null) return stalled("AwaitCertificate", missing);
  // A slot without a pod has no transport. It needs no restart, because its next pod gets the template's transport.
  const hasPodToRestart = view.slots.some(
    ({ transport }) => (transport ?? inTemplate) !== inTemplate,
  );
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
  // The journal's copy of the spec has kept its TLS settings while members still used them. Remove those before the Secrets.
  const { tls, ...spec } = view.spec;
  if (tls !== undefined) return write(view, { accepted: { ...journal.accepted, spec } });
  for (const name of tlsSecretNames(observed.cluster.metadata.name)) {
    const secret = observed.secrets.get(name);
    if (secret === undefined || !isOwned(secret, observed.cluster)) continue;
    return { kind: "deleteOwned", resource: SECRET, name, uid: secret.metadata.uid ?? "" };
  }
  return null;
}
