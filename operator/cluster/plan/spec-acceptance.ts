/** Whether a changed spec is accepted now, and which part of it is refused. */
import type { Action } from "../model/action.ts";
import { defaultTls } from "../../api/apply-defaults.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { isTimeZone } from "../../api/time-zone.ts";
import type { AcceptedSpec, Journal, PinnedSettings } from "../model/journal.ts";
import { LAYOUTS } from "../objects/layout.ts";
import { cannotStart } from "./pod-diagnosis.ts";
import { rolloutStateFor, pinnedBefore } from "./rollout-rollback.ts";
import { write } from "../model/step.ts";
import { hasCertificates } from "../model/transport.ts";
import { majorMinorOf, minorOf, refuseVersionSkew, olderVersionsOnDisk } from "./version-skew.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { withPossibleQuota } from "../model/volumes.ts";
import { REMEDIES } from "../model/remedies.ts";
import { specOf } from "../model/observed-state.ts";

/**
 * A spec is accepted between operations, and during those that a wrong spec may have stopped before they changed anything. If a
 * container cannot start it is accepted at any time, since a newer spec may be the solution.
 */
export function mayAccept({ journal: { operation }, slots }: ClusterView): boolean {
  if (operation === null || slots.some(cannotStart)) return true;
  if (operation.type === "Restore") return !operation.inPlace;
  return operation.type === "Bootstrap" || operation.type === "AddMember";
}

/** A refused spec is checked again in each reconcile: a task or a newer operator may have made it possible. */
export function planSpecAcceptance(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const generation = observed.cluster.metadata.generation ?? 0;
  const isKnown = generation === journal.accepted.generation;
  if ((isKnown && journal.accepted.refusal === null) || !mayAccept(view)) return null;
  const spec = withCurrentTls(specOf(observed.cluster), journal);
  // If no pod has the failed version any more, the new version is compared with the one before it.
  const from = spec.version === journal.pinned.version ? null : pinnedBefore(view);
  const before = { pinned: from ?? journal.pinned, downgradeTo: journal.downgradeTo };
  const skew = refuseVersionSkew(view, spec.version ?? before.pinned.version);
  const { accepted, pinned: settings } = acceptSpec(spec, generation, before, skew);
  const pinned = withPossibleQuota(view, { spec, pinned: settings });
  if (isKnown && accepted.refusal === journal.accepted.refusal) return null;
  // The permission is for one downgrade, from the minor version of that time.
  const isSpent =
    pinned.version === journal.downgradeTo ||
    minorOf(pinned.version) !== minorOf(journal.pinned.version);
  return write(view, {
    pinned,
    accepted,
    ...rolloutStateFor(view, { spec, pinned }),
    ...olderVersionsOnDisk(view, pinned.version),
    ...(isSpent ? { downgradeTo: null } : {}),
  });
}

/**
 * A spec without TLS has no settings for certificates. While members still use TLS the old settings stay, or clients that have
 * not moved yet would be rejected.
 */
function withCurrentTls(
  spec: DefaultedClusterSpec,
  { accepted, pinned }: Pick<Journal, "accepted" | "pinned">,
): DefaultedClusterSpec {
  if (spec.tls !== undefined || !hasCertificates(pinned.transport)) return spec;
  return { ...spec, tls: accepted.spec.tls ?? defaultTls() };
}

/** The accepted spec and the pinned settings. `versionRefusal`: why its version cannot be accepted yet; null if it can. */
export function acceptSpec(
  spec: DefaultedClusterSpec,
  generation: number,
  { pinned, downgradeTo }: Pick<Journal, "pinned" | "downgradeTo">,
  versionRefusal: string | null,
): { readonly pinned: PinnedSettings; readonly accepted: AcceptedSpec } {
  const wanted = spec.version ?? pinned.version;
  const layout = spec.layoutRevision ?? pinned.layoutRevision;
  const refusedVersion = refuseVersion(pinned.version, wanted, downgradeTo) ?? versionRefusal;
  const refusals = [
    refusedVersion,
    LAYOUTS.has(layout)
      ? null
      : `spec.layoutRevision ${layout} is unknown to this operator: ${REMEDIES.useLayout([...LAYOUTS].join(" or "))}`,
    isTimeZone(spec.update.timeZone)
      ? null
      : `spec.update.timeZone ${spec.update.timeZone} is not a known time zone: ${REMEDIES.correctTimeZone()}`,
  ].filter((refusal) => refusal !== null);
  const version = refusedVersion === null ? wanted : pinned.version;
  return {
    pinned: {
      ...pinned,
      version,
      layoutRevision: LAYOUTS.has(layout) ? layout : pinned.layoutRevision,
    },
    accepted: { generation, spec, refusal: refusals.length === 0 ? null : refusals.join("; ") },
  };
}

/**
 * Why a cluster cannot change its version; null if it can. It may go up by one minor version, down within the minor version, and
 * down by one with the permission of a QuorateTask.
 */
export function refuseVersion(from: string, to: string, downgradeTo: string | null): string | null {
  const [oldMajor, oldMinor] = majorMinorOf(from);
  const [major, minor] = majorMinorOf(to);
  if (from === to) return null;
  if (major !== oldMajor)
    return `spec.version ${to} has another major version than ${from}: ${REMEDIES.restoreIntoNewCluster()}`;
  if (minor > oldMinor + 1)
    return `spec.version ${to} skips a minor version after ${from}: ${REMEDIES.goToVersion(`${major}.${oldMinor + 1}`)}`;
  if (minor < oldMinor - 1)
    return `spec.version ${to} skips a minor version before ${from}: ${REMEDIES.goToVersion(`${major}.${oldMinor - 1}`)}`;
  if (minor < oldMinor && to !== downgradeTo)
    return `spec.version ${to} is older than ${from}: ${REMEDIES.allowDowngrade()}`;
  return null;
}
