/** Whether a changed spec is accepted now, and which part of it is refused. */
import type { Action } from "../model/action.ts";
import { defaultTls } from "../../api/apply-defaults.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { isTimeZone } from "../../api/time-zone.ts";
import type { AdoptedSpec, Journal, PinnedSettings } from "../model/journal.ts";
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
  const isKnown = generation === journal.adopted.generation;
  if ((isKnown && journal.adopted.refusal === null) || !mayAccept(view)) return null;
  const spec = withCurrentTls(specOf(observed.cluster), journal);
  // If no pod has the failed version any more, the new version is compared with the one before it.
  const from = spec.version === journal.latched.version ? null : pinnedBefore(view);
  const before = { latched: from ?? journal.latched, downgradeTo: journal.downgradeTo };
  const skew = refuseVersionSkew(view, spec.version ?? before.latched.version);
  const accepted = acceptSpec(spec, generation, before, skew);
  const { adopted } = accepted;
  const latched = withPossibleQuota(view, { spec, latched: accepted.latched });
  if (isKnown && adopted.refusal === journal.adopted.refusal) return null;
  // The permission is for one downgrade, from the minor version of that time.
  const isSpent =
    latched.version === journal.downgradeTo ||
    minorOf(latched.version) !== minorOf(journal.latched.version);
  return write(view, {
    latched,
    adopted,
    ...rolloutStateFor(view, { spec, latched }),
    ...olderVersionsOnDisk(view, latched.version),
    ...(isSpent ? { downgradeTo: null } : {}),
  });
}

/**
 * A spec without TLS has no settings for certificates. While members still use TLS the old settings stay, or clients that have
 * not moved yet would be rejected.
 */
function withCurrentTls(
  spec: DefaultedClusterSpec,
  { adopted, latched }: Pick<Journal, "adopted" | "latched">,
): DefaultedClusterSpec {
  if (spec.tls !== undefined || !hasCertificates(latched.transport)) return spec;
  return { ...spec, tls: adopted.spec.tls ?? defaultTls() };
}

/** The accepted spec and the pinned settings. `versionRefusal`: why its version cannot be accepted yet; null if it can. */
export function acceptSpec(
  spec: DefaultedClusterSpec,
  generation: number,
  { latched, downgradeTo }: Pick<Journal, "latched" | "downgradeTo">,
  versionRefusal: string | null,
): { readonly latched: PinnedSettings; readonly adopted: AdoptedSpec } {
  const wanted = spec.version ?? latched.version;
  const layout = spec.layoutRevision ?? latched.layoutRevision;
  const refusedVersion = refuseVersion(latched.version, wanted, downgradeTo) ?? versionRefusal;
  const refusals = [
    refusedVersion,
    LAYOUTS.has(layout)
      ? null
      : `spec.layoutRevision ${layout} is unknown to this operator: ${REMEDIES.useLayout([...LAYOUTS].join(" or "))}`,
    isTimeZone(spec.update.timeZone)
      ? null
      : `spec.update.timeZone ${spec.update.timeZone} is not a known time zone: ${REMEDIES.correctTimeZone()}`,
  ].filter((refusal) => refusal !== null);
  const version = refusedVersion === null ? wanted : latched.version;
  return {
    latched: {
      ...latched,
      version,
      layoutRevision: LAYOUTS.has(layout) ? layout : latched.layoutRevision,
    },
    adopted: { generation, spec, refusal: refusals.length === 0 ? null : refusals.join("; ") },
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
