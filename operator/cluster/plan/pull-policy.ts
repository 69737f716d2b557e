/**
 * Chooses the members' pull policy if the spec has none. The choice is saved in the accepted spec, so a newer operator restarts
 * no member.
 */
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { defaultPullPolicy, repositoryOf } from "../../runtime/config.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import type { TemplateSource } from "../model/journal.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { buildOf } from "./formats.ts";

/**
 * Returns the spec with its pull policy. `before` is the members' current container, if there is one. Members that already pull
 * from a repository continue to do so.
 */
export function withPullPolicy(
  { cluster, defaults }: ObservedState,
  source: TemplateSource,
  before: { readonly image?: unknown; readonly imagePullPolicy?: unknown } | undefined,
): DefaultedClusterSpec {
  const { spec } = source;
  if (cluster.spec.image?.pullPolicy !== undefined) return spec;
  const { image } = buildOf(source);
  const isPulled =
    typeof before?.image === "string" &&
    repositoryOf(before.image) === repositoryOf(image) &&
    before.imagePullPolicy !== "Never";
  const pullPolicy = isPulled
    ? "IfNotPresent"
    : defaultPullPolicy(image, defaults.pullsDefaultImage);
  return { ...spec, image: { ...spec.image, pullPolicy } };
}

/** Returns the result of `withPullPolicy` for a spec that is about to replace the accepted spec. */
export function withNextPullPolicy(
  { observed, journal: { accepted, pinned } }: ClusterView,
  spec: DefaultedClusterSpec,
): DefaultedClusterSpec {
  const { image } = buildOf({ spec: accepted.spec, pinned });
  const before = { image, imagePullPolicy: accepted.spec.image.pullPolicy };
  return withPullPolicy(observed, { spec, pinned }, before);
}
