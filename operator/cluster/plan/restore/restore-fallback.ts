/**
 * Handles a restore whose Jobs cannot get the operator's image. The Jobs normally run the operator's program from that image, but
 * the namespace may have no pull secret for the image, or a policy against its registry. The restore then continues with the
 * program in the members' image, which may be from an earlier release.
 */
import type { Action, Wait } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { Operation } from "../../model/journal.ts";
import { proceed } from "../../model/step.ts";
import { restoreImagesOf } from "../../objects/restore-images.ts";

/**
 * How long a Job may wait for its image. The kubelet repeats a failed pull after ten seconds, so this allows for a second try.
 */
const PULL_WAIT_MS = 20_000;

/**
 * Plans the next step of the fallback, for a restore that is waiting. The first step records `lacksOperatorImage` in the
 * operation, so that new Jobs use the members' image. Each later step deletes a Job that is stuck on the operator's image.
 * Returns null if there is nothing to do.
 */
export function planImageFallback(
  view: ClusterView,
  operation: Operation,
  { reason }: Wait,
): Action | null {
  // The last stage, `Replace`, keeps its image, because only the program that built the data is known to have the command
  // `replace`.
  if (operation.type !== "Restore" || operation.stage === "Replace") return null;
  const { image: memberImage, programImage: operatorImage } = restoreImagesOf(
    view.observed,
    view.journal,
  );
  if (memberImage === operatorImage) return null;
  const deletion = planBlockedJobDeletion(view, operatorImage);
  if (operation.lacksOperatorImage === true) return deletion;
  // `Refused` means that Kubernetes has rejected a request. The cause may be a policy against the operator's image.
  return deletion !== null || reason === "Refused"
    ? proceed(view, operation, { step: operation.step, lacksOperatorImage: true })
    : null;
}

/** Plans to delete one of the restore's Jobs that cannot start with `image`. Returns null if none of them is blocked by it. */
function planBlockedJobDeletion(
  { observed: { check, restore, relay, searches = [] } }: ClusterView,
  image: string,
): Action | null {
  for (const job of [...searches.map(({ progress }) => progress), check, restore, relay]) {
    if (job?.kind !== "running" || job.blockedImages?.includes(image) !== true) continue;
    if ((job.idleMs ?? 0) >= PULL_WAIT_MS) return { kind: "deleteJob", name: job.name };
  }
  return null;
}
