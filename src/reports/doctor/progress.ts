/**
 * Finds the members that have stopped applying. One status cannot tell that, because any member may be a few entries behind. So a
 * member that lacks something is asked again until it moves. This needs only figures that etcd reports too.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Evidence, MemberEvidence, Standstill } from "./evidence.ts";
import { type Fault, type FaultKind, involves, ongoingPeriod } from "./fault.ts";
import { counted } from "./words.ts";

const PAUSE_MS = 250;
/** With the pauses, five seconds. A member that waits so long for a disk or a large entry deserves a finding too. */
const LOOKS = 20;
/** The faults that can hold up a member. */
const DELAYS: readonly FaultKind[] = [
  "slowDisk",
  "diskFull",
  "stalled",
  "paused",
  "throttled",
  "memory",
  "slowNetwork",
  "partition",
];

export interface Position {
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
}

export interface Observed {
  readonly member: MemberEvidence;
  readonly first: Position;
  /** Asks the member again. Resolves with null if another member answers. */
  readonly look: () => Promise<Position | null>;
}

/** Returns the members that stand still. Adds a sentence to `gaps` for each member that has not answered again. */
export async function findStandstills(
  all: readonly Observed[],
  gaps: string[],
  signal?: AbortSignal,
): Promise<Standstill[]> {
  // The other members have findings of their own, and may have another history.
  const serving = all.filter(({ member: { status } }) => status?.hasLeader && !status.sidelined);
  const newestIndex = Math.max(...serving.map(({ first }) => first.committedIndex));
  // At least half of the members must have the revision. One member that is ahead of the others has wrong data itself.
  const revisions = serving.map(({ first }) => first.revision).toSorted((a, b) => a - b);
  const newestRevision = revisions[Math.floor(revisions.length / 2)] ?? 0;
  const found = serving.map(async ({ member: { name }, first, look }): Promise<Standstill[]> => {
    // The revision counts too, because a member that skips the changes in its entries still advances its index.
    const lacksAt = ({ appliedIndex, revision }: Position) => ({
      entries: appliedIndex === first.appliedIndex ? Math.max(0, newestIndex - appliedIndex) : 0,
      revisions:
        appliedIndex >= newestIndex && revision === first.revision
          ? Math.max(0, newestRevision - revision)
          : 0,
    });
    for (let looks = 0, last = first; ; looks++) {
      const lacks = lacksAt(last);
      if (lacks.entries === 0 && lacks.revisions === 0) return [];
      // A member may also be waiting for the entries, as it does while it receives a snapshot.
      const hasEntries = last.committedIndex > last.appliedIndex || lacks.entries === 0;
      if (looks === LOOKS) return [{ member: name, ...lacks, hasEntries }];
      await sleep(PAUSE_MS, null, { signal });
      const next = await look().catch(() => null);
      if (next === null) {
        gaps.push(`Could not tell whether ${name} applies its log: it did not answer again.`);
        return [];
      }
      last = next;
    }
  });
  return (await Promise.all(found)).flat();
}

/** Whether the fault is a better finding about a member that stands still, such as its hanging disk. */
function explains(fault: Fault, member: string, { members }: Evidence): boolean {
  if (!fault.isOngoing || fault.severity === null || !involves(fault, member)) return false;
  // Without vitals, a warning rests on figures since the start of the process, and tells nothing about the present.
  const hasVitals = members.some(({ name, vitals }) => name === member && vitals !== null);
  return fault.severity === "problem" || (hasVitals && DELAYS.includes(fault.kind));
}

/** Runs after the other rules, and leaves out a member whose standstill they explain. */
export function standstillFaults(evidence: Evidence, others: readonly Fault[]): Fault[] {
  return (evidence.standstills ?? [])
    .filter(({ member }) => !others.some((fault) => explains(fault, member, evidence)))
    .map(({ member, entries, revisions, hasEntries }): Fault => {
      const lacks =
        entries > 0
          ? `${entries.toLocaleString("en-US")} ${entries === 1 ? "entry" : "entries"}`
          : counted(revisions, "revision");
      const cause = `${member} is ${lacks} behind, and has not advanced in ${(LOOKS * PAUSE_MS) / 1000} seconds.`;
      const fault = { ...ongoingPeriod(evidence), kind: "behind", member, cause } as const;
      if (!hasEntries) return { ...fault, severity: "warning" };
      const remedy =
        "It has stopped applying its log. Unless it is defragmenting, read its log, check its disk, and restart it.";
      return { ...fault, severity: "problem", remedy };
    });
}
