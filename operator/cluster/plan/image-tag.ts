/**
 * Finds the image tag that `spec.version` stands for. A tag is either a bare version, or a version with a suffix that names one
 * build. The tag that the members use is stored in the journal as `pinned.version`.
 */
import { versionInTag } from "../../../src/base/version.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import type { Journal, TemplateSource } from "../model/journal.ts";
import type { ObservedState } from "../model/observed-state.ts";

/**
 * Returns the image tag for `spec.version`, or undefined if the spec has none. The operator's own version stands for the
 * operator's own build, since the repository may have no other. A cluster keeps that build after the operator is upgraded,
 * because its members would otherwise restart.
 */
export function wantedTag(
  { version, image }: DefaultedClusterSpec,
  defaults: ObservedState["defaults"],
  journal: Journal | null,
): string | undefined {
  if (version === undefined) return undefined;
  const repository = image.repository ?? journal?.pinned.repository ?? defaults.repository;
  // An earlier tag is kept if it has the wanted version, unless the user has edited the spec from that whole tag to the bare
  // version, which asks for another build. If the earlier spec names some other version, that version was rejected.
  const isSame = ({ spec, pinned }: TemplateSource): boolean =>
    (spec.version !== pinned.version || spec.version === version) &&
    versionInTag(pinned.version) === version &&
    (spec.image.repository ?? pinned.repository) === repository;
  // The current template, and then the last template that worked.
  const earlier =
    journal === null
      ? []
      : [{ spec: journal.accepted.spec, pinned: journal.pinned }, journal.lastGood];
  const kept = earlier.filter((source) => source !== null).find(isSame);
  if (kept !== undefined) return kept.pinned.version;
  const isOwn = repository === defaults.repository && version === versionInTag(defaults.version);
  return isOwn ? defaults.version : version;
}
