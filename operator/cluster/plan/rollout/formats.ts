/**
 * Decides whether a release can read the members' data, by comparing the formats that the release knows with those that the
 * members report. There are two kinds of formats: the store format on disk, and the peer protocol, which also determines the
 * kinds of log entries. A member reports the formats that its data needs in `boot.needs`, as part of its answer to `GET /boot`.
 */
import { type Formats, releaseOf } from "../../../../src/base/releases.ts";
import type { ClusterView, MemberSlot } from "../../model/cluster-view.ts";
import { findContainer } from "../../model/containers.ts";
import type { TemplateSource } from "../../model/journal.ts";
import { CONTAINER } from "../../model/names.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { imageOf } from "../../objects/stateful-set.ts";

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

/** Why `target` certainly cannot run on the data of one of `slots`; null if it may. */
export function whyUnreadable(target: TemplateSource, slots: readonly MemberSlot[]): string | null {
  const build = buildOf(target);
  const reads = releaseOf(build.version)?.reads;
  if (reads === undefined) return null;
  for (const { name, boot } of slots) {
    // The data of a member that reports no formats may be readable, so it counts as needing just what the release reads.
    const { store, protocol } = boot?.needs ?? reads;
    if (protocol > reads.protocol)
      return `${build.image} speaks peer protocol ${reads.protocol}, but the log of ${name} has entries that need protocol ${protocol}`;
    if (store > reads.store)
      return `${build.image} cannot read store format ${store}, which ${name} has: ${REMEDIES.restoreIntoNewCluster()}`;
  }
  return null;
}

/** Whether `target` certainly reads the data of all members. A member that does not answer may have any format of its release. */
export function isReadable({ journal, slots }: ClusterView, target: TemplateSource): boolean {
  const { lastGood } = journal;
  const build = buildOf(target);
  const targetReads = releaseOf(build.version)?.reads;
  const currentWrites = releaseOf(
    buildOf({ spec: journal.accepted.spec, pinned: journal.pinned }).version,
  )?.writes;
  if (targetReads === undefined || currentWrites === undefined) return false;
  // A member that reports no formats is assumed to have the newest ones that the current release writes. The exception is a
  // rollback to the last template that worked, while the journal lists no disk as upgraded. A release writes no format that its
  // predecessor cannot read until an upgrade has succeeded, so the target can still read their data.
  const isRollback =
    lastGood?.upgradedDisks.length === 0 && buildOf(lastGood).image === build.image;
  const formatsIfUnreported = isRollback ? targetReads : currentWrites;
  const fits = ({ store, protocol }: Formats): boolean =>
    store <= targetReads.store && protocol <= targetReads.protocol;
  return slots.length === 0
    ? fits(formatsIfUnreported)
    : slots.every(({ boot }) => fits(boot?.needs ?? formatsIfUnreported));
}
