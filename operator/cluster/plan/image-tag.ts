/** Finds the image tag that `spec.version` stands for. */
import { versionInTag } from "../../../src/base/version.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import type { Journal, TemplateSource } from "../model/journal.ts";
import type { ObservedState } from "../model/observed-state.ts";

/**
 * The image tag for `spec.version`; undefined if the spec has none. The operator's own version means its own build, since the
 * repository may have no other. A cluster keeps that build under the next operator, or its members would restart.
 */
export function wantedTag(
  { version, image }: DefaultedClusterSpec,
  defaults: ObservedState["defaults"],
  journal: Journal | null,
): string | undefined {
  if (version === undefined) return undefined;
  const repository = image.repository ?? journal?.pinned.repository ?? defaults.repository;
  // Only an edit from the whole tag to the bare version asks for another build. Any other version in that spec was refused.
  const isSame = ({ spec, pinned }: TemplateSource): boolean =>
    (spec.version !== pinned.version || spec.version === version) &&
    versionInTag(pinned.version) === version &&
    (spec.image.repository ?? pinned.repository) === repository;
  const earlier =
    journal === null
      ? []
      : [{ spec: journal.accepted.spec, pinned: journal.pinned }, journal.lastGood];
  const kept = earlier.filter((source) => source !== null).find(isSame);
  if (kept !== undefined) return kept.pinned.version;
  const isOwn = repository === defaults.repository && version === versionInTag(defaults.version);
  return isOwn ? defaults.version : version;
}
