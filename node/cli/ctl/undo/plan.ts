/**
 * Compares a range of keys at the target revision (the past) with the same range now (the present), and decides what `undo` does
 * with each key. The planner first lists both sides without values. It then reads the values, a group of keys at a time, for the
 * keys that differ.
 */
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { assert } from "../../../../src/base/assert.ts";
import { toKey } from "../../../../src/base/bytes.ts";
import { keyAfter } from "../../../../src/client/bytes.ts";
import { CompactedError } from "../../../../src/client/client.ts";
import type { Scope } from "../../../../src/reports/past-revision.ts";
import {
  decide,
  isStep,
  type Rules,
  type Skip,
  type Step,
  type Wanted,
} from "../changes/compare.ts";
import { GroupSize } from "../changes/read.ts";

/** What the user has allowed besides bringing back deleted keys. */
export interface Choices extends Rules {
  /** --retake-locks: bring back the keys of locks and elections. */
  readonly retakesLocks: boolean;
  /** --skip-leased: leave out the deleted keys whose lease is still alive. */
  readonly skipsLeased: boolean;
  /** --deletion: limits the plan to the keys that were deleted at this revision. */
  readonly deletion: number | null;
}

export interface UndoStep extends Step {
  /** The revision at which the value was written; 0 for a deletion. */
  readonly pastRevision: number;
}

/** A key with a lease that one of the `Choices` leaves deleted. */
interface LeasedSkip {
  readonly action: "lock" | "leased";
  readonly key: Uint8Array;
}

export type Decision = UndoStep | Skip | LeasedSkip;

/** The past row and the present row of one key. At least one of the two rows exists. */
interface Pair {
  readonly key: Uint8Array;
  readonly past: KeyValue | undefined;
  readonly present: KeyValue | undefined;
}

const KNOWN_LEASES_MAX = 10_000;

export class Planner {
  readonly #scope: Scope;
  /** The revision of the past. That of the present is `#scope.revision`. */
  readonly #targetRevision: number;
  readonly #choices: Choices;
  /** A cache of whether each lease still exists. */
  readonly #leases = new Map<bigint, Promise<boolean>>();
  readonly #groupSize = new GroupSize();
  /** The last key that has a decision. */
  #lastKey: Uint8Array | null = null;
  /** The last key that the plan covers, if a compaction interrupted the planning. Otherwise null. */
  cutAfter: Uint8Array | null = null;

  constructor(scope: Scope, revision: number, choices: Choices) {
    this.#scope = scope;
    this.#targetRevision = revision;
    this.#choices = choices;
  }

  /**
   * Yields a decision for each key, in key order. If a compaction interrupts the reads, this sets `cutAfter` and ends without an
   * error. The decisions so far stay valid, and after the compaction they may hold the only copy of the past values.
   */
  async *decisions(): AsyncGenerator<Decision, void, undefined> {
    try {
      let group: Pair[] = [];
      for await (const pair of this.#pairs()) {
        group.push(pair);
        if (group.length >= this.#groupSize.keys) {
          yield* await this.#decideAll(group);
          group = [];
        }
      }
      yield* await this.#decideAll(group);
    } catch (thrown) {
      if (!(thrown instanceof CompactedError) || this.#lastKey === null) throw thrown;
      this.cutAfter = this.#lastKey;
    }
  }

  /** Yields the past row and the present row of each key, in key order and without values. */
  async *#pairs(): AsyncGenerator<Pair, void, undefined> {
    const { client, range, revision, signal } = this.#scope;
    const rowsAt = (at: number): AsyncGenerator<KeyValue, void, undefined> =>
      client.kv.rows(range, { revision: at, keysOnly: true, signal });
    const { deletion } = this.#choices;
    // With --deletion, the past has only the keys that existed just before that revision, and no longer exist at that revision.
    await using pastRows =
      deletion === null
        ? rowsAt(this.#targetRevision)
        : without(rowsAt(deletion - 1), rowsAt(deletion));
    await using presentRows = rowsAt(revision);
    const next = async (rows: typeof pastRows): Promise<KeyValue | undefined> =>
      (await rows.next()).value ?? undefined;
    let [past, present] = [await next(pastRows), await next(presentRows)];
    // Merge the two sorted lists.
    for (let pair = nextPair(past, present); pair !== null; pair = nextPair(past, present)) {
      // With --deletion, keys that exist only in the present are left out.
      if (deletion === null || pair.past !== undefined) yield pair;
      if (pair.past !== undefined) past = await next(pastRows);
      if (pair.present !== undefined) present = await next(presentRows);
    }
  }

  /** Reads the values that the decisions for this group need, and returns those decisions. */
  async #decideAll(group: readonly Pair[]): Promise<Decision[]> {
    // The past value is needed if the key was changed or deleted since. The present value is needed only to compare it with that.
    const differing = group.filter(({ past, present }) => past && !isSameVersion(past, present));
    const rewritten = differing.filter(({ present }) => present !== undefined);
    const [pastByKey, presentByKey] = await Promise.all([
      this.#read(differing, this.#targetRevision),
      this.#read(rewritten, this.#scope.revision),
    ]);
    // The pairs have no values, so a key that this read missed would be written with an empty value.
    assert(
      differing.every(({ key }) => pastByKey.has(toKey(key))),
      "two reads at one revision have the same keys",
    );
    this.#groupSize.adaptTo([...pastByKey.values(), ...presentByKey.values()]);
    const decisions = await Promise.all(
      group.map((pair) =>
        this.#decide({
          key: pair.key,
          past: pastByKey.get(toKey(pair.key)) ?? pair.past,
          present: presentByKey.get(toKey(pair.key)) ?? pair.present,
        }),
      ),
    );
    this.#lastKey = group.at(-1)?.key ?? this.#lastKey;
    return decisions;
  }

  /** Reads the rows of these keys, with their values. The result may also have other rows between the first and the last key. */
  async #read(pairs: readonly Pair[], revision: number): Promise<ReadonlyMap<string, KeyValue>> {
    const [first, last] = [pairs[0], pairs.at(-1)];
    if (first === undefined || last === undefined) return new Map();
    const { client, signal } = this.#scope;
    const range = first === last ? first.key : { from: first.key, end: keyAfter(last.key) };
    // With --deletion, read each key separately, because any number of unrelated keys may lie between the deleted keys.
    const ranges = this.#choices.deletion === null ? [range] : pairs.map(({ key }) => key);
    const reads = await Promise.all(
      ranges.map((each) => client.kv.range(each, { revision, signal })),
    );
    const rows = reads.flatMap((read) => read.rows);
    return new Map(rows.map((row) => [toKey(row.key), row]));
  }

  async #decide({ key, past, present }: Pair): Promise<Decision> {
    const choices = this.#choices;
    if (past === undefined) return withPastRevision(decide(key, past, present, choices), 0);
    if (isSameVersion(past, present)) return { action: "same", key };
    if (present === undefined && isLock(past) && !choices.retakesLocks)
      return { action: "lock", key };
    const hasLeaseEnded = past.lease !== 0n && !(await this.#leaseExists(past.lease));
    const wanted: Wanted = { value: past.value, lease: hasLeaseEnded ? "ended" : past.lease };
    const overwrites =
      choices.overwrites || (present !== undefined && this.#isSingleKeyWrittenOnce(past, present));
    const decision = decide(key, wanted, present, { ...choices, overwrites });
    if (decision.action === "recreate" && decision.lease !== 0n && choices.skipsLeased)
      return { action: "leased", key };
    return withPastRevision(decision, past.modRevision);
  }

  /**
   * Returns whether the user named a single key that was written exactly once since the target revision. That write must be the
   * one to undo, so the key is overwritten even without --overwrite.
   */
  #isSingleKeyWrittenOnce(past: KeyValue, present: KeyValue): boolean {
    const isNextVersion =
      present.createRevision === past.createRevision && present.version === past.version + 1;
    return isNextVersion && !("prefix" in this.#scope.range);
  }

  #leaseExists(lease: bigint): Promise<boolean> {
    const { client, signal } = this.#scope;
    if (this.#leases.size >= KNOWN_LEASES_MAX) this.#leases.clear();
    const doesExist =
      this.#leases.get(lease) ??
      client.leases.timeToLive(lease, { signal }).then(({ ttl }) => ttl >= 0);
    this.#leases.set(lease, doesExist);
    return doesExist;
  }
}

function withPastRevision(decision: Step | Skip, pastRevision: number): Decision {
  return isStep(decision) ? { ...decision, pastRevision } : decision;
}

/** Given the next row of each list, returns the pair for the lower key. Returns null if both lists have ended. */
function nextPair(past: KeyValue | undefined, present: KeyValue | undefined): Pair | null {
  if (past === undefined) return present === undefined ? null : { key: present.key, past, present };
  if (present === undefined) return { key: past.key, past, present };
  const order = Buffer.compare(past.key, present.key);
  if (order < 0) return { key: past.key, past, present: undefined };
  if (order > 0) return { key: present.key, past: undefined, present };
  return { key: past.key, past, present };
}

/** Recognizes the key of an etcd lock or election, which ends with the ID of its lease. */
function isLock({ key, lease }: KeyValue): boolean {
  return lease !== 0n && toKey(key).endsWith(`/${lease.toString(16)}`);
}

/** Yields the rows whose keys are not in `others`. Both inputs must be in key order. */
async function* without(
  rows: AsyncGenerator<KeyValue, void, undefined>,
  others: AsyncGenerator<KeyValue, void, undefined>,
): AsyncGenerator<KeyValue, void, undefined> {
  await using _others = others;
  let other = (await others.next()).value;
  for await (const row of rows) {
    while (other && Buffer.compare(other.key, row.key) < 0) other = (await others.next()).value;
    if (!other || Buffer.compare(other.key, row.key) > 0) yield row;
  }
}

function isSameVersion(past: KeyValue, present: KeyValue | undefined): boolean {
  return past.modRevision === present?.modRevision;
}
