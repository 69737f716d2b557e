/**
 * The rules with which `quorate ctl doctor` finds faults of the quota, of the size limits of prefixes, of unused space, and of
 * the room for a snapshot. Each fault has a period: `ongoingPeriod(evidence)` is that of a fault with an unknown start, and
 * `periodOfAlarm` is that of an alarm.
 */
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import { countedTowardQuota } from "../quota.ts";
import { NEAR_FULL_MS, type UsageFigures } from "../usage-report.ts";
import type { Evidence, LimitUse, MemberEvidence } from "./evidence.ts";
import { type Fault, ongoingPeriod, periodOfAlarm } from "./fault.ts";

/** A member is near its quota from this share on. */
const QUOTA_SHARE = 0.8;
/** Below this share, a store has room however small its quota is. Above it, the largest usual request must still fit. */
const ROOMY_SHARE = 0.5;
const REQUEST_BYTES = 1.5 * 1024 * 1024;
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

/** Whether the store has been cleaned up, or the quota raised, so that only the alarm NOSPACE still rejects writes. */
export function isOnlyAlarmLeft({ members, alarms }: Evidence): boolean {
  const hasRoom = (member: MemberEvidence): boolean => {
    const [share, quotaBytes] = [quotaShareOf(member), member.status?.quotaBytes ?? 0];
    const fitsRequest = quotaBytes - quotaUsedBy(member) > REQUEST_BYTES;
    return quotaBytes > 0 && share < (fitsRequest ? QUOTA_SHARE : ROOMY_SHARE);
  };
  return alarms.some(({ type }) => type === "nospace") && members.every(hasRoom);
}

/** Returns the advice for a full or nearly full store, beginning with the step that frees the most. `total` may be unknown. */
export function quotaRemedy(evidence: Evidence, total: UsageFigures | null): string {
  if (isOnlyAlarmLeft(evidence))
    return "The store has room again, so only the alarm is left. Run `quorate ctl alarm disarm`.";
  const [fullest] = membersNearQuota(evidence);
  const usedBytes = fullest?.status?.usedBytes ?? 0;
  const unusedBytes = fullest === undefined ? 0 : quotaUsedBy(fullest) - usedBytes;
  const liveBytes = total?.liveBytes ?? usedBytes;
  // Reading the keys of etcd shows only the current versions. The rest of its data is history, or the overhead of its pages.
  const historyBytes = total?.historyBytes ?? Math.max(0, usedBytes - liveBytes);
  const isCounted = total !== null && total.historyBytes !== null;
  const hasAlarm = evidence.alarms.some(({ type }) => type === "nospace");
  const disarm = hasAlarm ? " Then disarm the alarm." : "";
  const rest =
    "If that is not enough, delete keys or raise --quota-backend-bytes (docs/disk-space.md).";
  if (unusedBytes > Math.max(liveBytes, historyBytes))
    return `Defragment, which frees ${size(unusedBytes)}.${disarm} ${rest}`;
  if (historyBytes > liveBytes) {
    const automatic = evidence.members.some(({ vitals }) => vitals?.keepsAllHistory)
      ? " Automatic compaction is off: set --auto-compaction-retention, unless a client such as Kubernetes compacts."
      : "";
    const amount = isCounted
      ? `${size(historyBytes)} of old versions`
      : `at most ${size(historyBytes)}`;
    return `Compact and defragment, which frees ${amount}.${disarm} ${rest}${automatic}`;
  }
  const finish = hasAlarm ? "compact, defragment, and disarm the alarm" : "compact and defragment";
  const history =
    total === null
      ? "`quorate ctl usage` shows what fills the store"
      : `A compaction alone frees ${isCounted ? "only" : "at most"} ${size(historyBytes)}`;
  return `Delete what is not needed, and stop a client that writes too much, or raise --quota-backend-bytes. Then ${finish}. ${history} (docs/disk-space.md).`;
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
  if (alarm !== undefined) {
    const effect = "The cluster rejects puts and new leases until the alarm is disarmed.";
    const remedy = quotaRemedy(evidence, null);
    return [
      { ...periodOfAlarm(evidence, "nospace"), ...fault, severity: "problem", effect, remedy },
    ];
  }
  if (!isFullSoon) {
    const remedy = quotaRemedy(evidence, null);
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
