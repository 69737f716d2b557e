/**
 * Decides whether a release can read the members' data, by comparing the formats that the release knows with those that the
 * members report. There are two kinds of formats: the store format on disk, and the peer protocol, which also determines the
 * kinds of log entries. A member reports the formats that its data needs in `boot.needs`, as part of its answer to `GET /boot`.
 *
 * A version usually identifies one release. The exception is 0.1.0, the version of three releases with different formats, which
 * only their commits tell apart.
 */
import {
  type Formats,
  KNOWN_RELEASES,
  type Release,
  releasesOf,
} from "../../../../src/base/releases.ts";
import type { ClusterView, MemberSlot } from "../../model/cluster-view.ts";
import { findContainer } from "../../model/containers.ts";
import { type Journal, type TemplateSource, templateSource } from "../../model/journal.ts";
import { CONTAINER } from "../../model/names.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { imageOf } from "../../objects/stateful-set.ts";

const FIRST_VERSION = "0.1.0";
const FORMAT_FLAG = "store-format";

/** The image that a pod template runs. */
export interface Build {
  readonly image: string;
  /** Null if `spec.podTemplate` names the image. */
  readonly version: string | null;
}

export function buildOf({ spec, pinned }: TemplateSource): Build {
  const image = findContainer(spec.podTemplate, CONTAINER)?.image;
  return typeof image === "string"
    ? { image, version: null }
    : { image: imageOf(spec, pinned), version: pinned.version };
}

/**
 * Returns the releases that the image may hold, oldest first. Returns none if this operator does not know the image's version.
 * If the cluster was upgraded from this image and the journal has recorded its commit, that narrows the result to one release.
 */
export function releasesIn(
  { upgradedFrom }: Journal,
  { image, version }: Build,
): readonly Release[] {
  const all = releasesOf(version ?? "");
  return upgradedFrom?.image === image
    ? all.filter(({ commit }) => commit === upgradedFrom.commit)
    : all;
}

/**
 * Returns which of the releases of 0.1.0 the members run, for the journal to record before they are upgraded. If they run
 * different releases, the oldest counts.
 */
export function buildBeforeUpgrade({ journal, slots }: ClusterView): Pick<Journal, "upgradedFrom"> {
  const { image, version } = buildOf(templateSource(journal));
  if (version !== FIRST_VERSION) return {};
  const seen = new Set(slots.map(commitOfFirstVersion));
  const commit = KNOWN_RELEASES.find((release) => seen.has(release.commit ?? ""))?.commit;
  return commit === undefined ? {} : { upgradedFrom: { image, commit } };
}

/**
 * Returns the commit of a member that runs 0.1.0, or null if it is unknown. The three releases do not report their commit, but
 * they can be told apart: only the newest reports its memory usage, and only the oldest gives its etcd version as 3.6.
 */
function commitOfFirstVersion({ boot, state }: MemberSlot): string | null {
  // While a member starts or stops, even the newest release reports no memory usage. Such a member reports no leader either.
  if (boot?.version !== FIRST_VERSION || boot.leader === null || state === null) return null;
  if (boot.memory !== undefined) return "743dfa22";
  return state.version.startsWith("3.6.") ? "ca9daa4" : "9eda67a4";
}

/** Why `target` certainly cannot run on the data of one of `slots`; null if it may. */
export function whyUnreadable(
  journal: Journal,
  target: TemplateSource,
  slots: readonly MemberSlot[],
): string | null {
  const build = buildOf(target);
  // The newest release that the image may hold reads the most formats. If that release cannot read the data, none can.
  const reads = releasesIn(journal, build).at(-1)?.reads;
  if (reads === undefined) return null;
  for (const { name, boot } of slots) {
    // The data of a member that reports no formats may be readable, so it counts as needing just what the release reads.
    const { store, protocol } = boot?.needs ?? reads;
    if (protocol > reads.protocol)
      return `${build.image} speaks peer protocol ${reads.protocol}, but the log of ${name} has entries that need protocol ${protocol}`;
    if (store > reads.store)
      return `${build.image} cannot read store format ${store}, which ${name} has: ${REMEDIES.convertStores(String(reads.store))}`;
  }
  return null;
}

/**
 * Returns why `target` would reject the flag `--store-format` in its spec, or null. A release with only one store format lacks
 * that flag.
 */
export function whyFlagRejected(journal: Journal, target: TemplateSource): string | null {
  const build = buildOf(target);
  const lacksFlag = releasesIn(journal, build).at(-1)?.reads.store === 1;
  return lacksFlag && target.spec.server.extraArgs?.[FORMAT_FLAG] !== undefined
    ? `${build.image} does not know the flag ${FORMAT_FLAG}: ${REMEDIES.removeFormatFlag()}`
    : null;
}

/** Whether `target` certainly reads the data of all members. A member that does not answer may have any format of its release. */
export function isReadable({ journal, slots }: ClusterView, target: TemplateSource): boolean {
  const { accepted, pinned, lastGood } = journal;
  const build = buildOf(target);
  // An image may hold one of several releases. The worst case is the oldest one as the target, and the newest one running now.
  const targetReads = releasesIn(journal, build)[0]?.reads;
  const currentBuild = buildOf({ spec: accepted.spec, pinned });
  const currentWrites = releasesIn(journal, currentBuild).at(-1)?.writes;
  if (targetReads === undefined || currentWrites === undefined) return false;
  // A member that reports no formats is assumed to have the newest ones that the current release writes. The exception is a
  // rollback to the last template that worked, while the journal lists no disk as upgraded. Members keep their formats until well
  // after an upgrade has succeeded, so the target can still read their data.
  const isRollback =
    lastGood?.upgradedDisks.length === 0 && buildOf(lastGood).image === build.image;
  const formatsIfUnreported = isRollback ? targetReads : currentWrites;
  const fits = ({ store, protocol }: Formats): boolean =>
    store <= targetReads.store && protocol <= targetReads.protocol;
  return slots.length === 0
    ? fits(formatsIfUnreported)
    : slots.every(({ boot }) => fits(boot?.needs ?? formatsIfUnreported));
}
