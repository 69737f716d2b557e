/**
 * Creates the journal of a cluster, before anything else is written. The cluster is either new, or it exists and has lost its
 * journal. In the second case, the settings are read from the existing StatefulSet, pods, and claims, so that no member restarts.
 */
import { versionInTag } from "../../../../src/base/version.ts";
import { SECURITY_CONTEXT_CONSTRAINTS } from "../../../kube/resources.ts";
import { withAccessMode } from "../../model/access-mode.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import { buildOf } from "../rollout/formats.ts";
import { wantedTag } from "../rollout/image-tag.ts";
import { findContainer } from "../../model/containers.ts";
import { annotatedDoubt } from "../../model/doubts.ts";
import { acceptSpec, refuseVersion } from "../spec-acceptance.ts";
import { type ObservedState, specOf } from "../../model/observed-state.ts";
import type { Journal, PinnedSettings } from "../../model/journal.ts";
import { isTerminating } from "../../model/kube-types.ts";
import {
  AWAITS_AUTH_LABEL,
  CONTAINER,
  COPY_ANNOTATION,
  claimOrdinalOf,
  clusterNames,
  podName,
} from "../../model/names.ts";
import { type QuotaDefault, askedQuota, withRestoreRoom } from "../../model/quota.ts";
import { hasImageIds } from "../../objects/pod-security.ts";
import { layoutOf } from "../../objects/stateful-set.ts";
import { awaitingAuth } from "../security/authentication.ts";
import { ROTATE_ANNOTATION } from "../security/ca-rotation.ts";
import { withPullPolicy } from "../rollout/pull-policy.ts";
import { refuseUnsupported } from "../rollout/unsupported-version.ts";
import { initialRestore } from "../restore/restore.ts";
import { initialDataSource } from "../restore/restore-source.ts";
import { type OperationStart, buildOperation } from "../../model/step.ts";
import { type Transport, transportOf, wantedTransport } from "../../model/transport.ts";
import {
  quotaIn,
  smallestVolume,
  templateOf,
  withStorageClass,
  withPinnedQuota,
} from "../../model/volumes.ts";
import { oversizedClaimsOf, withProvenVolumes } from "../../model/proven-volumes.ts";
import type { DefaultedClusterSpec } from "../../../api/gen/types.ts";
import { deleteEmptyClaim } from "../claim-deletion.ts";

/**
 * Returns the next action for a cluster without a journal. Existing claims may hold the data of an earlier cluster, so the
 * cluster starts with enough pods to inspect every claim.
 */
export function planClusterCreation(observed: ObservedState): Action {
  const { unusableJournal } = observed;
  if (unusableJournal !== undefined)
    return stalled(unusableJournal.reason, unusableJournal.message);
  const { name, namespace = "", generation = 1 } = observed.cluster.metadata;
  const spec = specOf(observed.cluster);
  const ordinals = [...observed.claims.keys()].flatMap(
    (claim) => claimOrdinalOf(name, claim) ?? [],
  );
  const size = Math.max(spec.replicas, ...ordinals.map((ordinal) => ordinal + 1));
  // A cluster with no replicas and no claims needs no journal yet.
  if (size === 0) return { kind: "settled" };
  const copyDeletion = planUnfinishedCopyDeletion(observed);
  if (copyDeletion !== null) return copyDeletion;
  const start = firstOperation(observed, size);
  const { accepted, pinned } = firstSpecAndSettings(observed, generation, start);
  // Existing members get a journal whatever their version, because their certificates and backups depend on it.
  const { version } = buildOf({ spec: accepted.spec, pinned });
  const isNewImage = version !== null && existingPod(observed) === undefined;
  const unsupported = isNewImage ? refuseUnsupported(version) : null;
  if (unsupported !== null) return stalled("UnsupportedVersion", unsupported);
  const document: Journal = {
    version: 1,
    // Higher than the revision of a lost journal, so that its boot files are replaced.
    revision: (observed.bootFiles?.journalRevision ?? 0) + 1,
    namespace,
    pinned,
    accepted,
    lastGood: null,
    failed: null,
    incarnation: 1,
    clusterId: null,
    // A restore starts without pods, because its Job needs the disk.
    size: start.type === "Restore" ? 0 : size,
    wakeSize: null,
    ...outvotedRecords(observed),
    operation: buildOperation(start, { counter: 0, accepted }, observed.now, null),
    counter: 1,
    recreates: {},
    rootPassword: null,
    // The loss of the journal must take no running member out of a Service, and put none into one.
    ...(existingPod(observed) === undefined || isClosedForAuth(observed)
      ? awaitingAuth(accepted.spec)
      : {}),
    downgradeTo: null,
    // An existing request for a rotation counts as handled. Either an earlier journal has handled it, or the CA is new.
    rotated: observed.cluster.metadata.annotations?.[ROTATE_ANNOTATION] ?? null,
    oversizedClaims: oversizedClaimsOf(observed.claims.values(), accepted.spec.storage.size),
    history: [],
  };
  return { kind: "journal", document };
}

/** Returns the doubts and fences of members that an earlier journal knew to be outvoted, so that they never serve again. */
function outvotedRecords(observed: ObservedState): Pick<Journal, "boot" | "doubts"> {
  const { name } = observed.cluster.metadata;
  const outvoted = [...observed.claims.values()].flatMap((claim) => {
    const ordinal = claimOrdinalOf(name, claim.metadata.name);
    const doubt = annotatedDoubt({ observed }, claim, "always");
    if (ordinal === null || doubt === null) return [];
    return [{ member: podName(name, ordinal), uid: claim.metadata.uid ?? "", doubt }];
  });
  if (outvoted.length === 0) return { boot: {} };
  const fenced = { ticket: null, fence: null, fencedByUser: true } as const;
  return {
    boot: Object.fromEntries(outvoted.map(({ member }) => [member, fenced])),
    doubts: Object.fromEntries(outvoted.map(({ uid, doubt }) => [uid, doubt])),
  };
}

/**
 * Deletes a claim that a restore has copied from a VolumeSnapshot, if the cluster or its journal was deleted before the restore
 * finished. A pod with that claim would start a member of another cluster. Returns null if there is no such claim.
 */
export function planUnfinishedCopyDeletion({ claims }: ObservedState): Action | null {
  for (const claim of claims.values()) {
    const { name, annotations } = claim.metadata;
    if (annotations?.[COPY_ANNOTATION] === undefined) continue;
    return isTerminating(claim)
      ? wait("AwaitDiskGone", `the claim ${name}, an unfinished copy, is still being deleted`)
      : deleteEmptyClaim(claim);
  }
  return null;
}

/**
 * Returns the accepted spec and the pinned settings for a new journal. The image is chosen first, because the pull policy depends
 * on it. The quota is added last.
 */
function firstSpecAndSettings(
  observed: ObservedState,
  generation: number,
  start: OperationStart,
): Pick<Journal, "accepted" | "pinned"> {
  const { accepted, pinned: chosen } = acceptSpecAndChooseImage(observed, generation);
  const pinned = withRestoreRoom(chosen, startsEmpty(start) || hasRestoreRoom(observed));
  const existingContainer = findContainer(existingPod(observed), CONTAINER);
  const spec = withPullPolicy(observed, { spec: accepted.spec, pinned }, existingContainer);
  const volumeBytes = smallestVolume(observed.claims.values());
  return {
    accepted: { ...accepted, spec },
    pinned: withPinnedQuota(
      { spec, pinned },
      volumeBytes,
      quotaIn(observed.statefulSet?.spec.template),
    ),
  };
}

/** Whether the operation creates a cluster without data. Claims that exist already may have some. */
export function startsEmpty(start: OperationStart): boolean {
  return start.type === "Bootstrap" && start.priorClaims.length === 0;
}

/** Whether existing members have the lower default quota. They keep it, because a lost journal must restart no member. */
function hasRestoreRoom({ cluster, statefulSet }: ObservedState): boolean {
  const size = templateOf(statefulSet)?.resources?.requests?.storage;
  if (size === undefined || cluster.spec.server?.quotaBackend !== undefined) return false;
  const lowerDefault = askedQuota({ storage: { size } }, { leavesRestoreRoom: true });
  return quotaIn(statefulSet?.spec.template) === lowerDefault;
}

/**
 * Accepts the spec, and chooses the image. A new cluster gets the image of the spec, or the operator's default. If members exist,
 * because the journal was lost, there are three cases:
 * - The spec names no version, or the one that runs. The members keep their tag.
 * - The spec names a version to which the members may change. They get that version.
 * - The spec names a version to which they may not change. They keep their image, and the accepted spec records why.
 */
function acceptSpecAndChooseImage(
  observed: ObservedState,
  generation: number,
): Pick<Journal, "accepted" | "pinned"> {
  const withVolumes = withExistingVolumes(observed);
  const spec = withAccessMode(withVolumes, observed.accessMode ?? withVolumes.storage.accessMode);
  const settings = initialSettings(observed);
  const running = runningImage(observed);
  if (running === null) return acceptSpec(spec, generation, settings, null);

  // A tag may be longer than its version, as 1.4.2-0a1b2c3d is. The spec may name either.
  const runningNames = [running.version, versionInTag(running.version)];
  const keepsTag = spec.version === undefined || runningNames.includes(spec.version);
  const version = keepsTag ? running.version : settings.version;
  // Only a journal can hold the permission to go down by a minor version.
  const allowedDowngrade = null;
  const whyRejected = refuseVersion(running.version, version, allowedDowngrade);
  if (whyRejected !== null) {
    // The members keep their repository and digest too. The spec's repository may lack the running version, and the spec's digest
    // would run the rejected version.
    const { repository: _rejected, digest, ...otherFields } = spec.image;
    const image =
      digest === undefined ? otherFields : { ...otherFields, ...runningDigest(observed) };
    return acceptSpec({ ...spec, image }, generation, { ...settings, ...running }, whyRejected);
  }
  // Unless the spec names a repository, the members keep theirs, even if the operator has another default by now.
  const repository = spec.image.repository === undefined ? running.repository : settings.repository;
  return acceptSpec(spec, generation, { ...settings, repository, version }, null);
}

/**
 * Returns the spec, without volume settings that may not work. Another StorageClass or a smaller size is accepted only once a
 * member has such a volume (`model/proven-volumes.ts`). Until then, the class and size of the existing StatefulSet's claim
 * template stay.
 */
function withExistingVolumes(observed: ObservedState): DefaultedClusterSpec {
  const { cluster, claims, statefulSet } = observed;
  const asked = specOf(cluster);
  const template = templateOf(statefulSet);
  const size = template?.resources?.requests?.storage;
  if (size === undefined) return asked;
  const storage = withStorageClass({ ...asked.storage, size }, template?.storageClassName);
  // This stands in for the lost journal.
  const pinned: QuotaDefault = hasRestoreRoom(observed) ? { leavesRestoreRoom: true } : {};
  return withProvenVolumes(asked, { spec: { ...asked, storage }, pinned }, [...claims.values()]);
}

/** Whether the existing client Service selects no member until authentication is on. */
function isClosedForAuth({ cluster, owned }: ObservedState): boolean {
  const service = owned.get(`Service/${clusterNames(cluster.metadata.name).clientService}`);
  return JSON.stringify(Reflect.get(service ?? {}, "spec") ?? {}).includes(AWAITS_AUTH_LABEL);
}

/** The template of existing members, or else one of their pods. */
function existingPod({
  statefulSet,
  pods,
}: ObservedState): Parameters<typeof layoutOf>[0] | undefined {
  return statefulSet?.spec.template ?? [...pods.values()][0];
}

/** Returns the image of the existing members. Returns null if no members exist, or if `spec.podTemplate` names the image. */
function runningImage(
  observed: ObservedState,
): Pick<PinnedSettings, "repository" | "version"> | null {
  const imageIn = (pod: object | undefined): unknown => findContainer(pod, CONTAINER)?.image;
  if (imageIn(observed.cluster.spec.podTemplate) !== undefined) return null;
  // Matches `repository:version`. An admission webhook may have added `@digest`.
  const found = /^([^@]+):(\d+\.\d+\.[^:/@]+)(?:@|$)/.exec(String(imageIn(existingPod(observed))));
  const [, repository, version] = found ?? [];
  return repository === undefined || version === undefined ? null : { repository, version };
}

function runningDigest(observed: ObservedState): { readonly digest?: string } {
  const [, digest] = String(findContainer(existingPod(observed), CONTAINER)?.image).split("@");
  return digest === undefined ? {} : { digest };
}

/** Returns the settings to pin. The caller may still replace the version and the repository with those that run. */
function initialSettings(observed: ObservedState): PinnedSettings {
  const { cluster, defaults, served } = observed;
  // Only OpenShift serves this kind, and OpenShift assigns the user and group IDs of pods. Members that already run with the IDs
  // of the image (`hasImageIds`) keep them, because their disks belong to those IDs.
  const assignsIds = served.has(SECURITY_CONTEXT_CONSTRAINTS.kind);
  // Existing members keep the layout of their pods, because the loss of the journal must restart no member.
  const existing = existingPod(observed);
  const layout = existing === undefined ? defaults.layoutRevision : layoutOf(existing);
  return {
    version: wantedTag(specOf(cluster), defaults, null) ?? defaults.version,
    repository: defaults.repository,
    layoutRevision: cluster.spec.layoutRevision ?? layout,
    clusterDomain: defaults.clusterDomain,
    transport: existingTransport(observed) ?? wantedTransport(specOf(cluster)),
    ...(assignsIds && !hasImageIds(observed.statefulSet) ? { assignsIds } : {}),
  };
}

/**
 * Returns the transport (TLS, plaintext, or both) of the existing members, or null if there are no members. If the pods differ,
 * returns the transport that works with all of them.
 */
function existingTransport({ statefulSet, pods }: ObservedState): Transport | null {
  const templateTransport = transportOf(statefulSet?.spec.template, CONTAINER);
  if (templateTransport !== null) return templateTransport;
  const found = new Set([...pods.values()].flatMap((pod) => transportOf(pod, CONTAINER) ?? []));
  const [only = null] = found;
  if (found.size < 2) return only;
  // Both mixed transports serve plaintext and TLS. They differ in the scheme that the member advertises.
  return found.has("Plaintext") || found.has("MixedHttp") ? "MixedHttp" : "MixedHttps";
}

/** Returns the first operation. A snapshot is restored only into a cluster without data, so existing disks are examined first. */
export function firstOperation(observed: ObservedState, size: number): OperationStart {
  const priorClaims = priorClaimsOf(observed);
  const source = initialDataSource(observed.cluster);
  if (source === null || priorClaims.length > 0)
    return { type: "Bootstrap", step: "AwaitPods", priorClaims, nonce: null };
  return initialRestore(observed, source, size);
}

export function priorClaimsOf({ claims }: ObservedState): string[] {
  return [...claims.values()].map(({ metadata }) => metadata.uid ?? "");
}
