/**
 * Recognizes a cluster whose members run a release that this operator does not support. The operator leaves the pods, the
 * StatefulSet, and the volumes of such a cluster alone. It still renews certificates and takes backups, so nothing stops serving.
 */
import { isUnsupported, OLDEST_SUPPORTED } from "../../../../src/base/releases.ts";
import { QUORATE_VERSION } from "../../../../src/base/version.ts";
import { hasTrait } from "../../../api/operations.ts";
import { stalled, type Wait } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { templateSource } from "../../model/journal.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { buildOf } from "./formats.ts";

const SUPPORTED = `the operator of ${QUORATE_VERSION} runs only ${OLDEST_SUPPORTED} and later`;

/**
 * Returns the wait of a cluster with an unsupported version, or null for any other cluster.
 *
 * The versions that the members report come first. If only some are unsupported, a rollout is under way, and it must be able to
 * finish or to roll back. If no member answers, the pinned version counts, unless `spec.podTemplate` names the image.
 */
export function unsupportedVersionWait({ journal, slots }: ClusterView): Wait | null {
  // Such an operation may have stopped the members already, and only its end starts them again.
  if (hasTrait(journal.operation, "startsOrStops")) return null;
  const reported = slots.flatMap(({ boot }) => boot?.version ?? []);
  const version = reported[0] ?? buildOf(templateSource(journal)).version;
  if (version === null || ![version, ...reported].every(isUnsupported)) return null;
  return stalled(
    "UnsupportedVersion",
    `the members run ${version}, but ${SUPPORTED}. It renews their certificates and takes backups, and changes nothing else: ${REMEDIES.useEarlierOperator(OLDEST_SUPPORTED)}, or ${REMEDIES.restoreIntoNewCluster()}`,
  );
}

/** Returns why no cluster can be created with this version or changed to it, or null if the version is supported. */
export function refuseUnsupported(version: string): string | null {
  return isUnsupported(version)
    ? `version ${version} is too old, because ${SUPPORTED}: ${REMEDIES.useSupportedVersion(OLDEST_SUPPORTED)}`
    : null;
}
