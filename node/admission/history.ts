/**
 * Compares the histories of two members' logs. A term and an index identify an entry only as long as no majority has lost data,
 * because members on older disks use the same terms again. So each leadership (one leader's term) gets a random ID, and a
 * member's history lists the leaderships that wrote its log. The ID 0 means that the ID is unknown. Pure.
 */
import type { Leadership, Sighting, Standing } from "../../src/api/gen/peer.ts";

/**
 * Leaderships, oldest first and without a gap. `start` is the first index that is known to belong to a leadership, so the oldest
 * leadership may have begun earlier.
 */
export type History = readonly Leadership[];

/** Every handshake carries the history, so older leaderships are dropped. */
const LEADERSHIPS_MAX = 32;
/** Members with the same cluster ID and incarnation all begin with this entry. */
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
  const known = sources.flat();
  const history: Leadership[] = [];
  let index = log.lastIndex;
  let term = log.termAt(index);
  while (index > 0 && term !== null && history.length < LEADERSHIPS_MAX) {
    const sameTerm = known.filter((each) => each.term === term);
    const start = Math.min(startOf(log, index, term), ...sameTerm.map((each) => each.start));
    history.unshift({ term, start, id: sameTerm.find(({ id }) => id !== 0n)?.id ?? 0n });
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
    const before = source[source.findIndex((each) => each.term === term) - 1];
    if (before !== undefined) return before.term;
  }
  return null;
}

/** Returns `own` with missing IDs filled in from `other`. Two histories that share a leadership also share all earlier ones. */
export function completeHistory(own: History, other: History): History {
  const idOf = (term: number): bigint => other.find((its) => its.term === term)?.id ?? 0n;
  const lastSharedAt = own.findLastIndex(({ term, id }) => id !== 0n && id === idOf(term));
  const canFillIn = ({ term, id }: Leadership, at: number): boolean =>
    at < lastSharedAt && id === 0n && idOf(term) !== 0n;
  if (!own.some(canFillIn)) return own;
  return own.map((each, at) => (canFillIn(each, at) ? { ...each, id: idOf(each.term) } : each));
}

/** `history` describes the member's log. `followed` is the history of its last leader, which may reach further than that log. */
type Described = Pick<Standing, "history" | "followed" | "lastIndex" | "commit">;

/** "unknown" if the leaderships in question are too old, or if a release without IDs wrote them. */
export type Kinship = "shared" | "different" | "unknown";

/**
 * Returns whether two logs can belong to one cluster in which no majority has forgotten data. The order of the arguments does not
 * matter.
 */
export function compareHistories(one: Described, other: Described): Kinship {
  if (
    hasTermWithTwoIds(one.history, other.history) ||
    overrules(one, other) ||
    overrules(other, one)
  )
    return "different";
  const isShared = (index: number): boolean => {
    const id = leadershipAt(one, index)?.id ?? 0n;
    return id !== 0n && id === leadershipAt(other, index)?.id;
  };
  // One leadership must have written both logs at the last index that both have, or at the last index that both have committed.
  // If neither can be shown, the histories of the members' leaders decide.
  const last = Math.min(one.lastIndex, other.lastIndex);
  if (last <= FIRST_INDEX || isShared(last)) return "shared";
  if (isShared(Math.min(one.commit, other.commit))) return "shared";
  return haveSameLeaders(one.followed, other.followed) ? "shared" : "unknown";
}

/**
 * Whether `own` has replaced an entry that the peer `witness` saw it apply. The sighting `seen` has the term and the applied
 * index that the peer saw. Only this check reveals an older copy of a disk whose log has since grown past that index.
 */
export function hasReplaced(own: Described, witness: Described, seen: Sighting): boolean {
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
function haveSameLeaders(one: History, other: History): boolean {
  const identified = (history: History): History =>
    history.slice(history.findLastIndex(({ id }) => id === 0n) + 1);
  const terms = new Set(identified(other).map(({ term }) => term));
  return !hasTermWithTwoIds(one, other) && identified(one).some(({ term }) => terms.has(term));
}

/**
 * Whether `rival` has a different entry at an index that `committer` has committed, and would keep that entry. `rival` keeps the
 * entry if it has committed it too, or if its log could win the vote of `committer`.
 */
function overrules(rival: Described, committer: Described): boolean {
  const couldWin = lastTermOf(rival) >= lastTermOf(committer);
  const lastKept = couldWin ? rival.lastIndex : rival.commit;
  const last = Math.min(committer.commit, lastKept);
  // Terms change only where a leadership starts, so it is enough to compare the logs at those indexes.
  return [...committer.history, ...rival.history].some(({ start }) => {
    const [own, its] = [leadershipAt(committer, start), leadershipAt(rival, start)];
    return start <= last && own !== undefined && its !== undefined && own.term !== its.term;
  });
}

/** Returns the leadership that wrote the entry `index`, or undefined if the history does not reach back that far. */
function leadershipAt({ history }: Described, index: number): Leadership | undefined {
  return history.findLast(({ start }) => start <= index);
}

function lastTermOf({ history }: Described): number {
  return history.at(-1)?.term ?? 0;
}
