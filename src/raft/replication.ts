/** Replication on the leader: builds appends once a turn, and advances the commit index. */
import { assert, assertDefined } from "../base/assert.ts";
import type { Core, LeaderRole } from "./core.ts";
import type { Progress } from "./progress.ts";
import { quorumReached } from "./suspension.ts";
import type { Entry, Index } from "./types.ts";
import { plus } from "./types.ts";

/** The entries that were read last, or none while `from` is 0. Followers that need the same entries share the array. */
interface Slice {
  from: Index;
  entries: readonly Entry[];
  bytes: number;
}

/** Builds this turn's appends for all followers that need one. */
export function sendAppends(core: Core, leader: LeaderRole): void {
  const slice: Slice = { from: 0 as Index, entries: [], bytes: 0 };
  for (const progress of leader.others) {
    if (progress.paused) continue;
    const due =
      progress.appendDue ||
      progress.next <= core.log.last ||
      progress.wantsCommit(core.log.committed);
    if (!due) continue;
    while (sendAppend(core, progress, slice)) {
      if (progress.paused || progress.next > core.log.last) break;
    }
    progress.appendDue = false;
  }
}

/** Sends one append, or a snapshot if the log no longer has the entries. Returns whether an append was sent. */
function sendAppend(core: Core, progress: Progress, slice: Slice): boolean {
  const { log, id: from, term } = core;
  const previousIndex = plus(progress.next, -1);
  assert(progress.next <= log.last + 1, "nothing is sent beyond the log");
  const previousTerm = log.term(previousIndex);
  // In two cases, the append is empty although the follower lacks entries:
  // - The window of unacknowledged appends is full. The reply shows whether those were lost.
  // - The append repeats a probe. Each heartbeat reply causes that, so entries would pile up at a follower with a stalled disk.
  const wantsEntries = progress.next <= log.last && !progress.inflights.full && !progress.hasProbed;
  const isInLog = previousTerm !== null && (!wantsEntries || fillSlice(core, slice, progress.next));
  if (!isInLog) {
    sendSnapshot(core, progress);
    return false;
  }
  if (wantsEntries && slice.entries.length === 0) {
    // The storage is still loading the entries.
    flushWhenLoaded(core);
    return false;
  }
  // An empty append is usually `quiet`: the follower does not acknowledge it, since it acknowledges the entries in flight anyway.
  // If that acknowledgement is lost, the next heartbeat reply sets `appendDue`, and that append asks for a reply.
  const needsReply =
    progress.match < previousIndex && (progress.appendDue || progress.inflights.full);
  core.send.push({
    kind: "append",
    from,
    to: progress.id,
    term,
    previousIndex,
    previousTerm: assertDefined(previousTerm, "found"),
    entries: wantsEntries ? slice.entries : [],
    commit: log.committed,
    quiet: !wantsEntries && progress.state === "replicate" && !needsReply,
  });
  if (wantsEntries) progress.sent(slice.entries.length, slice.bytes);
  else progress.sent(0, 0);
  progress.sentCommit = log.committed;
  progress.sentTick = core.ticks;
  return true;
}

/** Makes sure that another Ready follows when the storage has loaded the entries from disk, so that they are sent then. */
function flushWhenLoaded(core: Core): void {
  core.log.onLoaded ??= () => (core.dirty = true);
}

/**
 * Fills `slice` with the entries from `from` on, or with none while they are being loaded. Returns false if they are compacted.
 */
function fillSlice(core: Core, slice: Slice, from: Index): boolean {
  if (slice.from === from) return true;
  const { log, config } = core;
  const entries = log.entries(from, plus(log.last, 1), config.appendBytesMax);
  if (entries === null) return false;
  assert(
    entries.length === 0 || entries[0]?.index === from,
    "a log answers from where it was asked",
  );
  slice.from = from;
  slice.entries = entries;
  slice.bytes = 0;
  for (const entry of entries) slice.bytes += entry.data.length;
  return true;
}

function sendSnapshot(core: Core, progress: Progress): void {
  const mark = progress.recentlyActive ? core.log.snapshot() : null;
  if (mark === null) {
    // The follower is silent, or no snapshot is available now: the next heartbeat reply starts another attempt.
    progress.waiting = true;
    return;
  }
  assert(mark.index + 1 >= core.log.first, "the log continues a snapshot without a gap");
  progress.becomeSnapshot(mark.index);
  core.send.push({ kind: "snapshot", from: core.id, to: progress.id, term: core.term, mark });
}

/** Sends the heartbeats that are due, with the context of the newest read batch that waits. */
export function sendHeartbeats(core: Core, leader: LeaderRole): void {
  const { log, id: from, term } = core;
  const context = leader.readBatches.length > 0 ? leader.lastReadContext : 0;
  for (const progress of leader.others) {
    if (!progress.heartbeatDue) continue;
    progress.heartbeatDue = false;
    progress.sentTick = core.ticks;
    // The commit index is capped at the known match, because the rest of the follower's log may differ from ours.
    const commit = Math.min(progress.match, log.committed) as Index;
    core.send.push({ kind: "heartbeat", from, to: progress.id, term, commit, context });
    if (commit > progress.sentCommit) progress.sentCommit = commit;
  }
}

/** Advances the commit index to the last entry that is durable on a quorum. */
export function maybeCommit(core: Core, leader: LeaderRole): void {
  const { log } = core;
  // This member counts itself only for entries on its own disk.
  const index = quorumReached(core, leader, log.persisted, matchOf) as Index;
  // Entries of earlier terms are committed only together with one of this term (Raft paper, section 5.4.2, figure 8).
  if (index < leader.termStart || index <= log.committed) return;
  log.commitTo(index);
  core.dirty = true;
}

function matchOf({ match }: Progress): number {
  return match;
}
