/**
 * The rules with which `quorate ctl doctor` finds faults of the quota, of the size limits of prefixes, of unused space, and of
 * the room for a snapshot. Each fault has a period: `ongoingPeriod(evidence)` is that of a fault with an unknown start, and
 * `periodOfAlarm` is that of an alarm.
 */
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import { countedTowardQuota } from "../quota.ts";
import { NEAR_FULL_MS } from "../usage-report.ts";
import { ADVICE } from "./advice.ts";
import type { Evidence, LimitUse, MemberEvidence } from "./evidence.ts";
import { type Fault, ongoingPeriod, periodOfAlarm } from "./fault.ts";

/** A member is near its quota from this share on. */
const QUOTA_SHARE = 0.8;
/** Growth is a problem if it reaches the quota within this time. It is a warning within `NEAR_FULL_MS`, which is longer. */
const FULL_PROBLEM_MS = 900_000;
/** A prefix is near its size limit from this share on. The Prometheus alert has the same threshold. */
const LIMIT_SHARE = 0.9;
/** Unused space is reported only if the store has more bytes than this in use. The Prometheus alert has the same threshold. */
const FRAGMENTED_BYTES_MIN = 100 * 1024 * 1024;

export function spaceFaults(evidence: Evidence): Fault[] {
  return [
    ...quotaFaults(evidence),
    ...prefixLimitFaults(evidence),
    ...fragmentationFaults(evidence),
    ...snapshotRoomFaults(evidence),
  ];
}

function quotaUsedBy({ status, vitals }: MemberEvidence): number {
  return countedTowardQuota(vitals?.disk.quotaUsedBytes, status?.storeBytes ?? 0);
}

function quotaShareOf(member: MemberEvidence): number {
  return member.status?.quotaBytes ? quotaUsedBy(member) / member.status.quotaBytes : 0;
}

/** The members that have raised the alarm NOSPACE, or are about to. The fullest comes first. */
export function membersNearQuota({ members, alarms }: Evidence): MemberEvidence[] {
  const hasAlarm = ({ name }: MemberEvidence): boolean =>
    alarms.some(({ type, member }) => type === "nospace" && member === name);
  return members
    .filter((member) => hasAlarm(member) || quotaShareOf(member) >= QUOTA_SHARE)
    .toSorted(
      (a, b) => Number(hasAlarm(b)) - Number(hasAlarm(a)) || quotaShareOf(b) - quotaShareOf(a),
    );
}

/** Reports a quota that is reached or near. All members have the same data, so this is at most one finding. */
function quotaFaults(evidence: Evidence): Fault[] {
  const alarm = evidence.alarms.find(({ type }) => type === "nospace");
  // The time until the quota is reached. It is infinite if the store does not grow steadily, or if the alarm is already raised.
  const fullInMs = (alarm === undefined ? evidence.growth?.fullInMs : null) ?? Infinity;
  const isFullSoon = fullInMs <= NEAR_FULL_MS;
  const [nearQuota] = membersNearQuota(evidence);
  if (alarm === undefined && nearQuota === undefined && !isFullSoon) return [];
  const fullest =
    nearQuota ?? evidence.members.toSorted((a, b) => quotaShareOf(b) - quotaShareOf(a))[0];
  const { storeBytes = 0, usedBytes = 0, quotaBytes = 0 } = fullest?.status ?? {};
  const sentences = [
    alarm !== undefined && "The alarm NOSPACE is raised.",
    fullInMs < Infinity && `At the present growth, the quota is reached in ${span(fullInMs)}.`,
    fullest !== undefined &&
      quotaBytes > 0 &&
      `The store of ${fullest.name} takes ${size(quotaUsedBy(fullest))} of its quota of ${size(quotaBytes)}.`,
    usedBytes < storeBytes / 2 &&
      `Defragmenting would free ${size(storeBytes - usedBytes)} on disk.`,
  ];
  const member = nearQuota?.name ?? alarm?.member ?? null;
  const fault = { kind: "quota", member, cause: sentences.filter(Boolean).join(" ") } as const;
  const compaction = evidence.members.some(({ vitals }) => vitals?.keepsAllHistory)
    ? "Automatic compaction is off, so old versions fill the store: set --auto-compaction-retention, unless a client such as Kubernetes compacts. "
    : "";
  if (alarm !== undefined) {
    const effect = "The cluster rejects puts and new leases until the alarm is disarmed.";
    const remedy = `${compaction}Delete what is not needed, and stop a client that writes too much. Then compact, defragment, and disarm the alarm. Or raise --quota-backend-bytes (docs/disk-space.md).`;
    return [
      { ...periodOfAlarm(evidence, "nospace"), ...fault, severity: "problem", effect, remedy },
    ];
  }
  if (!isFullSoon) {
    const remedy = compaction + ADVICE.quota[1];
    return [{ ...ongoingPeriod(evidence), ...fault, severity: "warning", remedy }];
  }
  const severity = fullInMs <= FULL_PROBLEM_MS ? "problem" : "warning";
  const remedy =
    "Stop the client that writes so much, or limit its prefix with --prefix-limits. If its writes are wanted, compact more often, or raise --quota-backend-bytes (docs/disk-space.md).";
  return [{ ...ongoingPeriod(evidence), ...fault, severity, remedy }];
}

export function isNearLimit({ usedBytes, limitBytes }: LimitUse): boolean {
  return usedBytes >= limitBytes * LIMIT_SHARE;
}

function prefixLimitFaults(evidence: Evidence): Fault[] {
  const nearLimit = evidence.growth?.limits.filter(isNearLimit) ?? [];
  if (nearLimit.length === 0) return [];
  const isReached = nearLimit.some(({ usedBytes, limitBytes }) => usedBytes >= limitBytes);
  const cause = `A prefix ${isReached ? "has reached" : "is near"} its size limit.`;
  const severity = isReached ? "problem" : "warning";
  return [{ ...ongoingPeriod(evidence), kind: "prefixLimit", member: null, severity, cause }];
}

/**
 * Reports files that are mostly unused, but only on etcd, where unused space counts toward the quota.
 * Members that report `quotaUsedBytes` do not count that space, and also release it by themselves.
 */
function fragmentationFaults(evidence: Evidence): Fault[] {
  return evidence.members.flatMap(({ name, status, vitals }): Fault[] => {
    if (status === null || vitals?.disk.quotaUsedBytes) return [];
    const { storeBytes, usedBytes } = status;
    if (usedBytes <= FRAGMENTED_BYTES_MIN || usedBytes >= storeBytes / 2) return [];
    const cause = `The files of ${name} take ${size(storeBytes)}, of which only ${size(usedBytes)} is in use.`;
    return [
      { ...ongoingPeriod(evidence), kind: "fragmented", member: name, severity: "warning", cause },
    ];
  });
}

function snapshotRoomFaults(evidence: Evidence): Fault[] {
  return evidence.members.flatMap(({ name, vitals }): Fault[] => {
    if (!vitals?.snapshotNeedsBytes) return [];
    return [
      {
        ...ongoingPeriod(evidence),
        kind: "diskFull",
        member: name,
        severity: "problem",
        // Outweighs a disk that is merely full, for which it would help to delete keys.
        weight: Number.MAX_VALUE,
        cause: `${name} cannot catch up, because a snapshot needs about ${size(vitals.snapshotNeedsBytes)} of its disk, and only ${size(vitals.disk.freeBytes)} is free.`,
        effect: "It gets no new writes until it has room for the snapshot.",
        remedy:
          "Free or add disk space. The member then takes the snapshot by itself (docs/disk-space.md).",
      },
    ];
  });
}
