/**
 * Decides whether the operator accepts a changed spec now, and which part of it the operator rejects.
 *
 * The operator does not act on the QuorateCluster's spec directly. It works toward the accepted spec, and `accepted.refusal` says
 * what it has rejected.
 */
import { versionInTag } from "../../../src/base/version.ts";
import { withAccessMode } from "../model/access-mode.ts";
import type { Action } from "../model/action.ts";
import { defaultTls } from "../../api/apply-defaults.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { isTimeZone } from "../../api/time-zone.ts";
import type { AcceptedSpec, Journal, PinnedSettings, TemplateSource } from "../model/journal.ts";
import { LAYOUTS } from "../objects/layout.ts";
import { isReadable, whyUnreadable } from "./rollout/formats.ts";
import { wantedTag } from "./rollout/image-tag.ts";
import { cannotStart } from "./pod-diagnosis.ts";
import { withNextPullPolicy } from "./rollout/pull-policy.ts";
import { rolloutStateFor, pinnedBeforeFailedRollout } from "./rollout/rollout-rollback.ts";
import { refuseUnsupported } from "./rollout/unsupported-version.ts";
import { write } from "../model/step.ts";
import { hasCertificates } from "../model/transport.ts";
import {
  majorMinorOf,
  skipsMinor,
  minorOf,
  refuseVersionSkew,
  olderVersionsOnDisk,
} from "./rollout/version-skew.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { withPossibleQuota } from "../model/volumes.ts";
import { isPrefixLimitTooSmall } from "../objects/arguments.ts";
import { REMEDIES } from "../model/remedies.ts";
import { specOf } from "../model/observed-state.ts";
import {
  awaitsProof,
  fallbackClassOf,
  nextOversizedClaims,
  provingClaims,
  withProvenVolumes,
} from "../model/proven-volumes.ts";
import { isSameJson } from "../../base/json.ts";

/**
 * Whether a new spec may be accepted now. Normally, it has to wait until no operation runs. There are two exceptions, in which
 * the new spec may correct a mistake that blocks the operation:
 * - A container cannot start.
 * - The operation is one that can get stuck before it has changed anything: a bootstrap, the addition of a member, or a restore
 *   that is not in place.
 */
export function mayAccept({ journal: { operation }, slots }: ClusterView): boolean {
  if (operation === null || slots.some(cannotStart)) return true;
  if (operation.type === "Restore") return !operation.inPlace;
  return operation.type === "Bootstrap" || operation.type === "AddMember";
}

/**
 * Returns the write that accepts the newest spec, or null if nothing changes. A spec that was accepted only in part is checked
 * again in each reconcile, because a task or a newer operator may have made the rest possible.
 */
export function planSpecAcceptance(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const generation = observed.cluster.metadata.generation ?? 0;
  const isSameGeneration = generation === journal.accepted.generation;
  // `awaitsProof` means that a new StorageClass or a smaller size is held back until a member has such a volume.
  const isFullyAccepted = journal.accepted.refusal === null && !awaitsProof(view);
  if ((isSameGeneration && isFullyAccepted) || !mayAccept(view)) return null;

  // Three steps decide what takes effect: the version, then the other settings, and then the quota that the volumes allow.
  const versionChoice = chooseVersion(view, askedSpec(view));
  const { spec } = versionChoice;
  const acceptance = acceptSpec(spec, generation, versionChoice.pinned, versionChoice.refusal);
  const { accepted } = acceptance;
  const pinned = withPossibleQuota(view, { spec, pinned: acceptance.pinned });

  const isSameStorage = isSameJson(spec.storage, view.spec.storage);
  // The same spec was checked again with the same result: the same parts are rejected, and the same storage settings held back.
  if (isSameGeneration && accepted.refusal === journal.accepted.refusal && isSameStorage)
    return null;

  // A task's permission to downgrade ends when the cluster gets the permitted version. It also ends with any other change of the
  // minor version, because it applies only to the minor version that the cluster had when the task ran.
  const endsDowngradePermission =
    pinned.version === journal.downgradeTo ||
    minorOf(pinned.version) !== minorOf(journal.pinned.version);
  return write(view, {
    pinned,
    accepted,
    oversizedClaims: nextOversizedClaims(view, spec.storage.size),
    // A failed rollout is forgotten, unless the new spec results in the same template.
    ...rolloutStateFor(view, { spec, pinned }),
    // If the version changes, the journal remembers what the members ran before, for the checks of later version changes.
    ...olderVersionsOnDisk(view, pinned.version),
    ...(endsDowngradePermission ? { downgradeTo: null } : {}),
  });
}

/** A spec and pinned settings that agree on the image. */
interface VersionChoice {
  readonly spec: DefaultedClusterSpec;
  readonly pinned: PinnedSettings;
  /** Why the version that the user asked for is rejected. Null if `pinned` has that version. */
  readonly refusal: string | null;
}

/** Chooses the version that the spec asks for if the cluster can change to it, and otherwise the version that the cluster has. */
function chooseVersion(view: ClusterView, asked: DefaultedClusterSpec): VersionChoice {
  const { observed, journal } = view;
  const tag = wantedTag(asked, observed.defaults, journal);
  // If a rollout has failed and no pod has its version any more, a new version is compared with the version before that rollout.
  const beforeFailedRollout =
    tag === journal.pinned.version ? null : pinnedBeforeFailedRollout(view);
  const current = beforeFailedRollout ?? journal.pinned;
  const target = { ...current, version: tag ?? current.version };
  const refusal = refuseTarget(view, current.version, { spec: asked, pinned: target });
  if (refusal === null) return { spec: asked, pinned: target, refusal };
  return { spec: withAcceptedImage(asked, journal), pinned: current, refusal };
}

/** The newest spec as it would be accepted now, with the settings that the operator has chosen or holds back. */
export function askedSpec(view: ClusterView): DefaultedClusterSpec {
  const { observed, journal, spec: accepted } = view;
  const claims = provingClaims(view);
  const fallbackClass = fallbackClassOf(view);
  // A new StorageClass or a smaller size is held back until a member's claim proves that such a volume works. A return to the
  // class from before a stuck move, `fallbackClass`, needs no proof.
  const current = { spec: accepted, pinned: journal.pinned };
  let asked = withProvenVolumes(specOf(observed.cluster), current, claims, fallbackClass);
  // The access mode that was accepted earlier stays.
  asked = withAccessMode(asked, accepted.storage.accessMode);
  asked = withNextPullPolicy(view, asked);
  return withCurrentTls(asked, journal);
}

/**
 * Returns the spec with the previous TLS settings if members still use TLS and the spec turns TLS off. Such a spec has no
 * settings for certificates. Without the previous settings, clients that have not moved yet would be rejected.
 */
function withCurrentTls(
  spec: DefaultedClusterSpec,
  { accepted, pinned }: Pick<Journal, "accepted" | "pinned">,
): DefaultedClusterSpec {
  if (spec.tls !== undefined || !hasCertificates(pinned.transport)) return spec;
  return { ...spec, tls: accepted.spec.tls ?? defaultTls() };
}

/**
 * Returns the spec with the accepted image settings, for use when the spec's version is rejected. The repository of a rejected
 * version may lack the current version, and the digest would run the rejected version.
 */
function withAcceptedImage(
  spec: DefaultedClusterSpec,
  { accepted }: Journal,
): DefaultedClusterSpec {
  const { image } = accepted.spec;
  const isSame = image.repository === spec.image.repository && image.digest === spec.image.digest;
  return isSame ? spec : { ...spec, image };
}

/**
 * Returns why the cluster cannot change to the target version, or null if it can. The first of these reasons is returned:
 * 1. The target certainly cannot read a member's data. No task overrides that.
 * 2. The step between the two version numbers is not allowed (`refuseVersion`).
 * 3. Version skew: a member has not finished an earlier rollout, and may still be two minor versions away from the target.
 */
function refuseTarget(view: ClusterView, from: string, target: TemplateSource): string | null {
  const { journal, slots } = view;
  const to = target.pinned.version;
  const skew = refuseVersionSkew(view, to);
  if (to === from) return skew;
  // A downgrade is allowed if the target certainly reads the data, or if a task has permitted it. A task may name a version, such
  // as 1.4.2, while `to` is a tag, such as 1.4.2-0a1b2c3d. `refuseVersion` needs an exact match, so `to` becomes the permission.
  const mayDowngrade = isReadable(view, target) || journal.downgradeTo === versionInTag(to);
  const permittedDowngrade = mayDowngrade ? to : journal.downgradeTo;
  return whyUnreadable(target, slots) ?? refuseVersion(from, to, permittedDowngrade) ?? skew;
}

/**
 * Checks the settings other than the version, and returns the accepted spec and the pinned settings. The spec is stored whole,
 * even if parts of it are rejected, and `accepted.refusal` lists those parts. An unknown layout is not pinned.
 *
 * `versionRefusal` says why `pinned` does not have the spec's version, and is null if `pinned` has that version.
 */
export function acceptSpec(
  spec: DefaultedClusterSpec,
  generation: number,
  pinned: PinnedSettings,
  versionRefusal: string | null,
): { readonly pinned: PinnedSettings; readonly accepted: AcceptedSpec } {
  const layout = spec.layoutRevision ?? pinned.layoutRevision;
  const refusals = [
    versionRefusal,
    LAYOUTS.has(layout)
      ? null
      : `spec.layoutRevision ${layout} is unknown to this operator: ${REMEDIES.useLayout([...LAYOUTS].join(" or "))}`,
    ...(spec.server.prefixLimits ?? [])
      .filter(isPrefixLimitTooSmall)
      .map(
        ({ prefix, size }) =>
          `spec.server.prefixLimits gives ${prefix} the size ${size}, which is less than 1Ki: ${REMEDIES.raisePrefixLimit()}`,
      ),
    isTimeZone(spec.update.timeZone)
      ? null
      : `spec.update.timeZone ${spec.update.timeZone} is not a known time zone: ${REMEDIES.correctTimeZone()}`,
  ].filter((refusal) => refusal !== null);
  return {
    pinned: {
      ...pinned,
      layoutRevision: LAYOUTS.has(layout) ? layout : pinned.layoutRevision,
    },
    accepted: { generation, spec, refusal: refusals.length === 0 ? null : refusals.join("; ") },
  };
}

/**
 * Returns why a cluster cannot change its version, or null if it can. A cluster may go up by one minor version, or down within
 * its minor version. Going down by one minor version needs a permission: `downgradeTo` is the version that is permitted.
 */
export function refuseVersion(from: string, to: string, downgradeTo: string | null): string | null {
  const [oldMajor, oldMinor] = majorMinorOf(from);
  const [major, minor] = majorMinorOf(to);
  if (from === to) return null;
  const unsupported = refuseUnsupported(to);
  if (unsupported !== null) return unsupported;
  if (major !== oldMajor)
    return `spec.version ${to} has a different major version than ${from}: ${REMEDIES.restoreIntoNewCluster()}`;
  if (skipsMinor(from, to))
    return `spec.version ${to} skips a minor version after ${from}: ${REMEDIES.goToVersion(`${major}.${oldMinor + 1}`)}`;
  if (skipsMinor(to, from))
    return `spec.version ${to} skips a minor version before ${from}: ${REMEDIES.goToVersion(`${major}.${oldMinor - 1}`)}`;
  if (minor < oldMinor && to !== downgradeTo)
    return `spec.version ${to} is older than ${from}: ${REMEDIES.allowDowngrade()}`;
  return null;
}
