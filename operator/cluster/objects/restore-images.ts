/** Chooses the images of a restore's Jobs, and how they are pulled. All functions are pure. */
import type { DefaultedImageSpec } from "../../api/gen/types.ts";
import { defaultPullPolicy } from "../../runtime/config.ts";
import { findContainer } from "../model/containers.ts";
import { type Journal, templateSource } from "../model/journal.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { TRANSFER_CONTAINER } from "../model/transfer-pod.ts";
import { imageOf } from "./stateful-set.ts";

export interface RestoreImages {
  /** The image whose `quorate` writes the data. */
  readonly image: string;
  /** The image whose `quorate-operator` runs the Job. */
  readonly programImage: string;
}

/**
 * Returns the images for a restore's Jobs. The data is written by the image that the members run now, so that they can read it.
 * After a failed rollout that is the last good image, because the new image may be the reason for the restore.
 *
 * The Job itself runs the operator's image. If a Job could not start with that image (`lacksOperatorImage`), the Job runs the
 * members' image instead. An image in `spec.jobTemplate` replaces both.
 */
export function restoreImagesOf(
  { cluster, defaults }: ObservedState,
  journal: Journal,
  lacksOperatorImage = false,
): RestoreImages {
  const templateImage = findContainer(cluster.spec.jobTemplate, TRANSFER_CONTAINER)?.image;
  if (typeof templateImage === "string")
    return { image: templateImage, programImage: templateImage };
  const { spec, pinned } = templateSource(journal);
  const image = imageOf(spec, pinned);
  return { image, programImage: lacksOperatorImage ? image : defaults.image };
}

/**
 * Returns the settings for pulling `image`. If the spec has no pull policy, each image gets its own default, because the
 * operator's image may be in another repository.
 */
export function pullSettingsOf(
  { cluster, defaults }: ObservedState,
  journal: Journal,
  image: string,
): DefaultedImageSpec {
  const memberSettings = templateSource(journal).spec.image;
  if (cluster.spec.image?.pullPolicy !== undefined) return memberSettings;
  return { ...memberSettings, pullPolicy: defaultPullPolicy(image, defaults.pullsDefaultImage) };
}
