/**
 * Finds the image tag that `spec.version` stands for. A tag is either a bare version, such as 1.4.2, or a version with a suffix
 * that names one build, such as 1.4.2-0a1b2c3d. The tag that the members use is stored in the journal as `pinned.version`.
 */
import { versionInTag } from "../../../../src/base/version.ts";
import type { DefaultedClusterSpec } from "../../../api/gen/types.ts";
import type { Journal, TemplateSource } from "../../model/journal.ts";
import type { ObservedState } from "../../model/observed-state.ts";

/**
 * Returns the image tag for `spec.version`, or undefined if the spec has none. The first of these rules that applies decides:
 *
 * 1. If the cluster already uses a build of that version, it keeps the build. Otherwise an upgrade of the operator would restart
 *    the members.
 * 2. The operator's own version stands for the operator's own tag (`defaults.version`), since the repository may have no other
 *    build of that version.
 * 3. Any other value is itself the tag.
 */
export function wantedTag(
  { version, image }: DefaultedClusterSpec,
  defaults: ObservedState["defaults"],
  journal: Journal | null,
): string | undefined {
  if (version === undefined) return undefined;
  const repository = image.repository ?? journal?.pinned.repository ?? defaults.repository;
  const canKeepTag = ({ spec, pinned }: TemplateSource): boolean => {
    // Editing the spec from the whole tag 1.4.2-0a1b2c3d to 1.4.2 asks for another build. It is different if the earlier spec
    // has, say, 9.0.0 with that tag pinned. The operator rejected 9.0.0, and going back to 1.4.2 keeps the build.
    const wasEditedFromTag = spec.version === pinned.version && spec.version !== version;
    return (
      !wasEditedFromTag &&
      versionInTag(pinned.version) === version &&
      (spec.image.repository ?? pinned.repository) === repository
    );
  };
  // The current template, and then the last template that worked.
  const templates =
    journal === null
      ? []
      : [{ spec: journal.accepted.spec, pinned: journal.pinned }, journal.lastGood];
  const kept = templates.filter((source) => source !== null).find(canKeepTag);
  if (kept !== undefined) return kept.pinned.version;
  const isOperatorVersion =
    repository === defaults.repository && version === versionInTag(defaults.version);
  return isOperatorVersion ? defaults.version : version;
}
