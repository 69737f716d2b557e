/**
 * Handles a restore whose Jobs cannot get the operator's image. The Jobs normally run the operator's program from that image, but
 * the namespace may have no pull secret for the image, or a policy against its registry. The restore then continues with the
 * program in the members' image, which may be from an earlier release.
 */
import type { Action, Wait } from "../model/action.ts";
import type { CheckProgress, RelayProgress, RestoreProgress } from "../model/backup-port.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import type { Operation } from "../model/journal.ts";
import { relayJobName } from "../model/names.ts";
import { proceed } from "../model/step.ts";
import { restoreImagesOf } from "../objects/restore-images.ts";

/** The kubelet repeats a failed pull after ten seconds. */
const PULL_MS = 20_000;

/**
 * Switches to the members' image, and deletes the Jobs that are stuck. Returns null unless the restore may be waiting for the
 * operator's image.
 */
export function planImageFallback(
  view: ClusterView,
  operation: Operation,
  { reason }: Wait,
): Action | null {
  // The last stage, `Replace`, keeps its image, because only the program that built the data is known to have the command
  // `replace`.
  if (operation.type !== "Restore" || operation.stage === "Replace") return null;
  const { image, programImage } = restoreImagesOf(view.observed, view.journal);
  if (image === programImage) return null;
  const deletion = planBlockedJob(view, operation, programImage);
  if (operation.lacksOperatorImage === true) return deletion;
  // `Refused` means that Kubernetes has rejected a request. The cause may be a policy against the operator's image.
  return deletion !== null || reason === "Refused"
    ? proceed(view, operation, { step: operation.step, lacksOperatorImage: true })
    : null;
}

/** Deletes a Job that cannot start with this image. */
function planBlockedJob(
  { observed: { cluster, check, restore, relay } }: ClusterView,
  { nonce }: Operation<"Restore">,
  image: string,
): Action | null {
  const isBlocked = (job?: CheckProgress | RestoreProgress | RelayProgress | null): boolean =>
    job?.kind === "running" &&
    job.blockedImages?.includes(image) === true &&
    (job.idleMs ?? 0) >= PULL_MS;
  if (isBlocked(check)) return { kind: "deleteCheckJob" };
  if (isBlocked(restore)) return { kind: "deleteRestoreJob" };
  return isBlocked(relay)
    ? { kind: "deleteHeldJob", job: relayJobName(cluster.metadata.name, nonce) }
    : null;
}
