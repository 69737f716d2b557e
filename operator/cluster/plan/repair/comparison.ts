/**
 * Compares the members' data. The members compute their hashes in the background (`observe/hashing.ts`), and
 * `planComparisonRecord` writes the result into the journal, from which all other decisions read it. There are three occasions:
 *
 * - "repair": the operation RepairCorruption handles the alarm CORRUPT.
 * - "urgent": the journal has a request (`comparison-requests.ts`), or a mismatch has been seen only once.
 * - "routine": a day has passed, or a member was not in the last comparison. This waits for a cluster at rest.
 */
import type { Backoff } from "../../../../src/base/backoff.ts";
import { compareHashes } from "../../../../src/base/witnesses.ts";
import { hasTrait } from "../../../api/operations.ts";
import { digestOf } from "../../../base/digest.ts";
import type { RaisedAlarm } from "../../../members/port.ts";
import type { Action } from "../../model/action.ts";
import type { ClusterView, MemberSlot } from "../../model/cluster-view.ts";
import {
  claimUidOf,
  doubtOf,
  doubtsWith,
  holdOf,
  idOfMismatch,
  membersAmong,
  isDisputed,
  isSetAside,
  lastComparison,
  newDoubt,
  taskUidsOf,
} from "../../model/doubts.ts";
import type { Comparison, Doubt, HashOrder, Hashes, Mismatch } from "../../model/findings.ts";
import { isFreeze } from "../../model/freeze.ts";
import { valueOf } from "../../model/observed-state.ts";
import { isOnDeletedClaim } from "../../model/safe-copies.ts";
import { write } from "../../model/step.ts";
import { caughtUpVoters, runningVoters } from "./comparison-requests.ts";
import { needsReplacement } from "./member-repair.ts";

const DAY_MS = 24 * 60 * 60_000;

type Occasion = "repair" | "urgent" | "routine";

const RETRIES: Readonly<Record<Occasion, Backoff>> = {
  // The cluster takes no writes during a repair.
  repair: { firstMs: 2_000, longestMs: 60_000 },
  urgent: { firstMs: 2_000, longestMs: 600_000 },
  routine: { firstMs: 60_000, longestMs: DAY_MS },
};

/**
 * Returns the CORRUPT alarms that are about the data. A frozen cluster also has a CORRUPT alarm, because that is how the freeze
 * is stored. That alarm is left out.
 */
export function corruptAlarms(view: ClusterView): readonly RaisedAlarm[] {
  const raised = valueOf(view.observed.alarms) ?? [];
  return raised.filter((each) => each.alarm === "CORRUPT" && !isFreeze(each));
}

/** Returns the comparison for the running repair, or null if there is none yet, or an alarm was raised after it. */
export function comparisonOfRepair(view: ClusterView): Comparison | null {
  const last = lastComparison(view);
  const repair = last?.repair;
  if (repair === undefined || repair.operation !== view.journal.operation?.id) return null;
  return corruptAlarms(view).every(({ memberId }) => repair.alarms.includes(memberId))
    ? last
    : null;
}

function isRepairing({ journal }: ClusterView): boolean {
  return journal.operation?.type === "RepairCorruption";
}

/** Returns the hashes that are needed, or null if no comparison is due. */
export function hashOrderOf(view: ClusterView): HashOrder | null {
  const { journal, memberList, observed } = view;
  if (memberList === null || !observed.alarms.known || observed.cluster.spec.paused === true)
    return null;
  const occasion = occasionOf(view);
  if (occasion === null) return null;
  // Once members are known to differ, an agreement among some of them settles nothing.
  const needsAll = occasion !== "urgent" || isDisputed(view);
  const candidates = needsAll
    ? view.slots.filter((slot) => hasDataToCompare(view, slot))
    : runningVoters(view);
  const slots = needsAll ? candidates : caughtUpVoters(view);
  const revisions = new Set(slots.map(({ state }) => state?.revision ?? 0));
  return {
    key: digestOf([
      journal.clusterId,
      journal.comparison?.count,
      journal.comparisonRequestedAt,
      occasion === "repair" && [
        journal.operation?.id,
        corruptAlarms(view)
          .map(({ memberId }) => memberId)
          .toSorted(),
      ],
      // A member that lags for a moment must not discard the attempt that runs.
      candidates.map((slot) => [slot.member?.id, claimUidOf(slot)]),
    ]),
    members: slots.map(({ name }) => name),
    revision: Math.min(...revisions),
    isIdle: revisions.size === 1,
    obstacle: obstacleOf(view, occasion, slots),
    retry: RETRIES[occasion],
  };
}

/** Returns why a comparison is due, or null if none is. */
function occasionOf(view: ClusterView): Occasion | null {
  const { journal, spec, voters, observed } = view;
  if (isRepairing(view)) return comparisonOfRepair(view) === null ? "repair" : null;
  if (voters.length < 2 || hasTrait(journal.operation, "startsOrStops")) return null;
  const last = lastComparison(view);
  if (journal.comparisonRequestedAt !== undefined || last?.mismatch?.isConfirmed === false)
    return "urgent";
  // A new member becomes a witness only by a comparison. If it has copied wrong data, the others can still show that now.
  if (last === null || voters.some(({ id }) => last.members?.includes(id) !== true))
    return "routine";
  const isDaily = spec.repair.compareMembers !== "Never" || isDisputed(view);
  return isDaily && Math.abs(observed.now - Date.parse(last.at)) >= DAY_MS ? "routine" : null;
}

function obstacleOf(
  view: ClusterView,
  occasion: Occasion,
  slots: readonly MemberSlot[],
): string | null {
  const silent = slots.find(({ state }) => state === null);
  if (silent !== undefined)
    return `${silent.name} does not answer, and all members must be compared`;
  if (slots.length === 0) return "no member answers";
  return occasion === "routine" && !isQuiet(view) ? "the cluster is not at rest" : null;
}

/** Whether all members are there and healthy, and run one version, so that they can all agree and the load harms nothing. */
function isQuiet({ journal, slots, spec, memberList, observed }: ClusterView): boolean {
  const healthy = slots.filter(({ isHealthy }) => isHealthy);
  return (
    journal.operation === null &&
    healthy.length === memberList?.length &&
    healthy.length >= spec.replicas &&
    new Set(healthy.map(({ boot }) => boot?.version)).size === 1 &&
    valueOf(observed.alarms)?.some(({ alarm }) => alarm === "CORRUPT") === false
  );
}

/**
 * Whether the slot has a member whose data is compared. A member that needs a replacement is left out, because it has lost its
 * data. The exception is a voter whose claim is being deleted, and which still answers: it has its data until it stops.
 */
function hasDataToCompare(view: ClusterView, slot: MemberSlot): boolean {
  if (slot.member === null || isSetAside(view, slot)) return false;
  if (needsReplacement(view, slot) === null) return true;
  return isOnDeletedClaim(view, slot) && slot.state !== null;
}

/** Records a comparison whose hashes have arrived, and what it says about each claim. */
export function planComparisonRecord(view: ClusterView): Action | null {
  const hashes = valueOf(view.observed.hashes);
  if (hashes === null) return null;
  const comparison = buildComparison(view, hashes);
  const { mismatch } = comparison;
  const changes = new Map<string, Doubt | null>();
  for (const slot of view.slots.filter(({ name }) => hashes.has(name))) {
    const doubt = doubtOf(view, slot);
    if (mismatch?.isConfirmed === true && mismatch.outvoted.includes(slot.member?.id ?? "")) {
      const known = doubt ?? newDoubt(view, slot, "differs");
      changes.set(claimUidOf(slot), { ...known, isFenced: true });
    } else if (mismatch === undefined && doubt?.reason === "differs")
      changes.set(claimUidOf(slot), null);
  }
  // The members that answer may agree only because all members of another side are down.
  for (const ids of holdOf(view)?.groups ?? []) {
    const side = membersAmong(view, ids);
    if (side.some(({ name }) => hashes.has(name))) continue;
    for (const slot of side)
      changes.set(claimUidOf(slot), doubtOf(view, slot) ?? newDoubt(view, slot, "differs"));
  }
  return write(view, {
    comparison,
    doubts: doubtsWith(view, changes),
    // The request stays for the comparison that checks a new mismatch.
    ...(mismatch?.isConfirmed === false ? {} : { comparisonRequestedAt: undefined }),
  });
}

function buildComparison(view: ClusterView, hashes: Hashes): Comparison {
  const { journal, observed, memberList } = view;
  const last = lastComparison(view);
  const testimonies = view.slots.flatMap(({ name, member }) => {
    const found = hashes.get(name);
    if (found === undefined || member === null) return [];
    const isWitness = found.isWitness || last?.witnesses[member.id] === found.copyId;
    return [{ id: member.id, hash: found.hash, copyId: found.copyId, isWitness }];
  });
  const verdict = compareHashes(testimonies, memberList?.length ?? Infinity);
  const alarms = corruptAlarms(view).map(({ memberId }) => memberId);
  const comparison: Comparison = {
    count: (journal.comparison?.count ?? 0) + 1,
    at: new Date(observed.now).toISOString(),
    clusterId: journal.clusterId,
    members: testimonies.map(({ id }) => id),
    ...(journal.comparisonRequestedAt === undefined ? {} : { wasRequested: true }),
    witnesses:
      verdict.kind === "equal" && verdict.isUnanimous
        ? Object.fromEntries(testimonies.map(({ id, copyId }) => [id, copyId]))
        : (last?.witnesses ?? {}),
    ...(isRepairing(view) ? { repair: { operation: journal.operation?.id ?? "", alarms } } : {}),
  };
  if (verdict.kind === "equal") return comparison;
  const groups = [...Map.groupBy(testimonies, ({ hash }) => hash).values()];
  const mismatch: Mismatch = {
    groups: groups.map((group) => group.map(({ id }) => id)),
    outvoted: verdict.kind === "minority" ? verdict.divergent : [],
    // With the alarm, the members have seen the mismatch first.
    isConfirmed: isRepairing(view) || isDisputed(view),
    earlierTasks: taskUidsOf(view),
  };
  // A task that answers the status stays valid when the next comparison finds the same.
  const known = last?.mismatch;
  const isKnown = known?.isConfirmed === true && idOfMismatch(known) === idOfMismatch(mismatch);
  return {
    ...comparison,
    mismatch: isKnown ? { ...mismatch, earlierTasks: known.earlierTasks } : mismatch,
  };
}
