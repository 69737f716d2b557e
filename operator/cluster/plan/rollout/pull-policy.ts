/**
 * Chooses the members' `imagePullPolicy` if the spec has none. The default is `IfNotPresent`, except for the default image name.
 * Anyone could publish an image under that name, so it gets `Never` unless the operator is configured to pull it.
 *
 * The choice is saved in the accepted spec, so that a newer operator with other defaults restarts no member.
 */
import type { DefaultedClusterSpec } from "../../../api/gen/types.ts";
import { defaultPullPolicy, repositoryOf } from "../../../runtime/config.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { TemplateSource } from "../../model/journal.ts";
import type { ObservedState } from "../../model/observed-state.ts";
import { buildOf } from "./formats.ts";

/**
 * Returns the spec with its pull policy. `currentContainer` is the members' container, if they have one yet. If it is already
 * allowed to pull from the same repository, it stays allowed, even if the default is `Never`.
 */
export function withPullPolicy(
  { cluster, defaults }: ObservedState,
  source: TemplateSource,
  currentContainer: { readonly image?: unknown; readonly imagePullPolicy?: unknown } | undefined,
): DefaultedClusterSpec {
  const { spec } = source;
  if (cluster.spec.image?.pullPolicy !== undefined) return spec;
  const { image } = buildOf(source);
  const alreadyPullsRepository =
    typeof currentContainer?.image === "string" &&
    repositoryOf(currentContainer.image) === repositoryOf(image) &&
    currentContainer.imagePullPolicy !== "Never";
  const pullPolicy = alreadyPullsRepository
    ? "IfNotPresent"
    : defaultPullPolicy(image, defaults.pullsDefaultImage);
  return { ...spec, image: { ...spec.image, pullPolicy } };
}

/**
 * Like `withPullPolicy`, for a spec that is about to replace the accepted spec. The accepted spec gives the current container.
 */
export function withNextPullPolicy(
  { observed, journal: { accepted, pinned } }: ClusterView,
  spec: DefaultedClusterSpec,
): DefaultedClusterSpec {
  const { image } = buildOf({ spec: accepted.spec, pinned });
  const currentContainer = { image, imagePullPolicy: accepted.spec.image.pullPolicy };
  return withPullPolicy(observed, { spec, pinned }, currentContainer);
}
