/**
 * Compares the histories of two members' logs, which they exchange in handshakes. Members whose histories differ must not
 * exchange Raft messages (integrity-7 in DESIGN.md). Pure.
 *
 * In Raft, a term and an index identify an entry. That holds only as long as no majority has lost data. For example, if two of
 * three members restart from disks that were copied in term 4, they can elect a second leader of term 5, which writes other
 * entries at the same indexes. So each leadership (one leader's term) gets a random ID, and a member's history lists the
 * leaderships that wrote its log. The ID 0 means that the ID is unknown.
 */
import type { Leadership, Sighting, Standing } from "../../../src/api/gen/peer.ts";

/**
 * Leaderships, oldest first and without a gap. `start` is the first index that is known to belong to a leadership, so the oldest
 * leadership may have begun earlier.
 */
export type History = readonly Leadership[];

/** Every handshake carries the history, so older leaderships are dropped. */
const LEADERSHIPS_MAX = 32;
/** Members with the same cluster ID and ID seed all begin with this entry. */
const FIRST_INDEX = 1;

export interface LogTerms {
  readonly lastIndex: number;
  /** Null if the log no longer has the entry. */
  termAt(index: number): number | null;
}

/**
 * Returns the history of a log, by walking back from its end one term at a time. The log itself shows where each term begins. The
 * IDs of the leaderships, and the terms of entries that the log no longer has, come from `sources`. Those histories must agree
 * with this log wherever they have the same term.
 */
export function buildHistory(log: LogTerms, sources: readonly History[]): History {
  const knownLeaderships = sources.flat();
  const history: Leadership[] = [];
  let index = log.lastIndex;
  let term = log.termAt(index);
  while (index > 0 && term !== null && history.length < LEADERSHIPS_MAX) {
    const sameTerm = knownLeaderships.filter((each) => each.term === term);
    const start = Math.min(startOf(log, index, term), ...sameTerm.map((each) => each.start));
    const withId = sameTerm.find(({ id }) => id !== 0n);
    history.unshift({ term, start, id: withId?.id ?? 0n });
    index = start - 1;
    term = log.termAt(index) ?? termBefore(sources, term);
  }
  return history;
}

/** Returns the index of the log's first entry of `term`, found by bisection. The entry `index` must have that term. */
function startOf(log: LogTerms, index: number, term: number): number {
  let [low, high] = [1, index];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (log.termAt(middle) === term) high = middle;
    else low = middle + 1;
  }
  return high;
}

/** Returns the term that precedes `term` in any of the histories, or null if none of them has one. */
function termBefore(sources: readonly History[], term: number): number | null {
  for (const source of sources) {
    const at = source.findIndex((each) => each.term === term);
    // Undefined if this history lacks the term, or begins with it.
    const previous = source[at - 1];
    if (previous !== undefined) return previous.term;
  }
  return null;
}

/** Returns `own` with missing IDs filled in from `other`. Two histories that share a leadership also share all earlier ones. */
export function completeHistory(own: History, other: History): History {
  const idInOther = (term: number): bigint => other.find((its) => its.term === term)?.id ?? 0n;
  const lastSharedAt = own.findLastIndex(({ term, id }) => id !== 0n && id === idInOther(term));
  const canFillIn = ({ term, id }: Leadership, at: number): boolean =>
    at < lastSharedAt && id === 0n && idInOther(term) !== 0n;
  if (!own.some(canFillIn)) return own;
  return own.map((each, at) =>
    canFillIn(each, at) ? { ...each, id: idInOther(each.term) } : each,
  );
}

/** `history` describes the member's log. `followed` is the history of its last leader, which may reach further than that log. */
type LogSummary = Pick<Standing, "history" | "followed" | "lastIndex" | "commit">;

/** "unknown" if the leaderships in question are too old, or if a release without IDs wrote them. */
export type Kinship = "shared" | "different" | "unknown";

/**
 * Returns whether two logs can belong to one cluster in which no majority has forgotten data. The order of the arguments does not
 * matter.
 */
export function compareHistories(one: LogSummary, other: LogSummary): Kinship {
  if (
    hasTermWithTwoIds(one.history, other.history) ||
    overrulesCommitted(one, other) ||
    overrulesCommitted(other, one)
  )
    return "different";
  const hasSameLeadershipAt = (index: number): boolean => {
    const id = leadershipAt(one, index)?.id ?? 0n;
    return id !== 0n && id === leadershipAt(other, index)?.id;
  };
  // The logs do not contradict each other, but missing IDs could hide a branch. So one leadership must have written both logs at
  // the last index that both have, or at the last index that both have committed. If neither can be shown, the histories of the
  // members' leaders decide.
  const lastCommonIndex = Math.min(one.lastIndex, other.lastIndex);
  if (lastCommonIndex <= FIRST_INDEX || hasSameLeadershipAt(lastCommonIndex)) return "shared";
  if (hasSameLeadershipAt(Math.min(one.commit, other.commit))) return "shared";
  return shareRecentLeadership(one.followed, other.followed) ? "shared" : "unknown";
}

/**
 * Whether `own` has replaced an entry that the peer `witness` saw it apply. The sighting `seen` has the term and the applied
 * index that the peer saw.
 *
 * For example, the peer saw the member apply entry 100. The member then restarts from a copy of its disk that ends at entry 80,
 * and its log grows to 120 with other entries. The log is long enough again, so only the leadership of entry 100 reveals the
 * copy.
 */
export function hasReplaced(own: LogSummary, witness: LogSummary, seen: Sighting): boolean {
  const index = Math.min(seen.index, witness.commit);
  const [current, witnessed] = [leadershipAt(own, index), leadershipAt(witness, index)];
  if (current === undefined || witnessed === undefined) return false;
  // If the witness's entry has a later term than the sighting, it is not the entry that was seen: the witness has branched there.
  if (witnessed.term > seen.term) return false;
  return current.term !== witnessed.term || hasTermWithTwoIds([current], [witnessed]);
}

/** Whether different leaders have used the same term in the two histories. */
function hasTermWithTwoIds(one: History, other: History): boolean {
  return one.some(
    ({ term, id }) =>
      id !== 0n && other.some((its) => its.term === term && its.id !== 0n && its.id !== id),
  );
}

/** Whether both histories share a leadership and know the IDs of all later leaderships, so that a branch would be visible. */
function shareRecentLeadership(one: History, other: History): boolean {
  const afterLastUnknownId = (history: History): History =>
    history.slice(history.findLastIndex(({ id }) => id === 0n) + 1);
  const terms = new Set(afterLastUnknownId(other).map(({ term }) => term));
  return (
    !hasTermWithTwoIds(one, other) && afterLastUnknownId(one).some(({ term }) => terms.has(term))
  );
}

/**
 * Whether `rival` has a different entry at an index that `committer` has committed, and would keep that entry. `rival` keeps the
 * entry if it has committed it too, or if its log could win the vote of `committer`.
 */
function overrulesCommitted(rival: LogSummary, committer: LogSummary): boolean {
  const couldWin = lastTermOf(rival) >= lastTermOf(committer);
  const lastIndexKept = couldWin ? rival.lastIndex : rival.commit;
  const lastIndexToCompare = Math.min(committer.commit, lastIndexKept);
  // Terms change only where a leadership starts, so it is enough to compare the logs at those indexes.
  return [...committer.history, ...rival.history].some(({ start }) => {
    const committed = leadershipAt(committer, start);
    const kept = leadershipAt(rival, start);
    const areTermsDifferent =
      committed !== undefined && kept !== undefined && committed.term !== kept.term;
    return start <= lastIndexToCompare && areTermsDifferent;
  });
}

/** Returns the leadership that wrote the entry `index`, or undefined if the history does not reach back that far. */
function leadershipAt({ history }: LogSummary, index: number): Leadership | undefined {
  return history.findLast(({ start }) => start <= index);
}

function lastTermOf({ history }: LogSummary): number {
  return history.at(-1)?.term ?? 0;
}
