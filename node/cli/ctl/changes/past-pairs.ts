/** Pairs the keys of a range at a past revision, which are the wanted ones, with the same keys now. */
import type { KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { assert } from "../../../../src/base/assert.ts";
import { type Key, toKey } from "../../../../src/base/bytes.ts";
import { keyAfter } from "../../../../src/client/bytes.ts";
import { CompactedError } from "../../../../src/client/client.ts";
import { eventsFrom, type Scope } from "../../../../src/reports/past-revision.ts";
import { type Pair, pairsOf, type Wanted } from "./compare.ts";
import { GroupSize } from "./read.ts";
import { hasRevision, type Revisions } from "./revisions.ts";

type RowPair = Pair<KeyValue, KeyValue>;

const KNOWN_LEASES_MAX = 10_000;

export class PastPairs {
  readonly #scope: Scope;
  /** The revision of the past. That of the present is `#scope.revision`. */
  readonly #pastRevision: number;
  /** A cache of whether each lease has ended. */
  readonly #leases = new Map<bigint, Promise<boolean>>();
  readonly #groupSize = new GroupSize();
  /** The last key that was yielded, if a compaction interrupted `all`. Otherwise null. */
  cutAfter: Uint8Array | null = null;

  constructor(scope: Scope, pastRevision: number) {
    this.#scope = scope;
    this.#pastRevision = pastRevision;
  }

  /**
   * Yields the keys in their order. With `deletion`, yields only those that were deleted at that revision. Both sides are listed
   * without values, which are then read for the keys that differ, a group at a time.
   *
   * If a compaction interrupts the reads, this sets `cutAfter` and ends without an error. The pairs so far stay valid, and they
   * may now hold the only copy of the past values.
   */
  async *all(deletion: number | null): AsyncGenerator<Pair, void, undefined> {
    let lastKey: Uint8Array | null = null;
    try {
      for await (const group of this.#groupSize.groupsOf(this.#list(deletion))) {
        const pairs = await this.#withValues(group, deletion !== null);
        lastKey = group.at(-1)?.key ?? lastKey;
        yield* pairs;
      }
    } catch (thrown) {
      if (!(thrown instanceof CompactedError) || lastKey === null) throw thrown;
      this.cutAfter = lastKey;
    }
  }

  /** Yields the keys that these revisions have written or deleted. The wanted state of a key is the one just before that. */
  async *writtenAt(revisions: Revisions): AsyncGenerator<Pair, void, undefined> {
    const pairs = new Map<Key, RowPair>();
    const events = eventsFrom(this.#scope, this.#pastRevision + 1, { previous: true });
    for await (const { kind, row, previous, isCreate } of events) {
      const earlier = pairs.get(toKey(row.key));
      const isChosen = hasRevision(revisions, row.modRevision);
      if (earlier === undefined && !isChosen) continue;
      // A watch omits a previous row that was compacted, and the key would then pass for a new one.
      if (earlier === undefined && previous === null && !isCreate) throw new CompactedError(0);
      pairs.set(toKey(row.key), {
        key: row.key,
        wanted: earlier === undefined ? (previous ?? undefined) : earlier.wanted,
        present: kind === "put" ? row : undefined,
        isToUndo: isChosen && earlier?.isToUndo !== false,
      });
    }
    for (const pair of pairs.values()) yield { ...pair, wanted: await this.#toWanted(pair.wanted) };
  }

  async *#list(deletion: number | null): AsyncGenerator<RowPair, void, undefined> {
    const { client, range, revision, signal } = this.#scope;
    const rowsAt = (at: number): AsyncGenerator<KeyValue, void, undefined> =>
      client.kv.rows(range, { revision: at, keysOnly: true, signal });
    async function* deletedAt(at: number): AsyncGenerator<KeyValue, void, undefined> {
      for await (const { wanted, present } of pairsOf(rowsAt(at - 1), rowsAt(at)))
        if (wanted !== undefined && present === undefined) yield wanted;
    }
    const pastRows = deletion === null ? rowsAt(this.#pastRevision) : deletedAt(deletion);
    for await (const pair of pairsOf(pastRows, rowsAt(revision)))
      if (deletion === null || pair.wanted !== undefined) yield pair;
  }

  /** Reads what a decision needs. `isSparse` says that any number of other keys may lie between those of the group. */
  async #withValues(group: readonly RowPair[], isSparse: boolean): Promise<Pair[]> {
    const { range, revision } = this.#scope;
    const changed = group.filter((pair) => !isSameVersion(pair));
    const differing = changed.filter(({ wanted }) => wanted !== undefined);
    // New keys are read too, because etcd may list keys without their leases.
    const existing = changed.filter(({ present }) => present !== undefined);
    const [pastByKey, presentByKey] = await Promise.all([
      this.#read(differing, this.#pastRevision, isSparse),
      this.#read(existing, revision, isSparse),
    ]);
    // A key that this read missed would be written with an empty value.
    assert(
      differing.every(({ key }) => pastByKey.has(toKey(key))),
      "two reads at one revision have the same keys",
    );
    this.#groupSize.adaptTo([...pastByKey.values(), ...presentByKey.values()]);
    return await Promise.all(
      group.map(async (pair): Promise<Pair> => {
        if (isSameVersion(pair)) return pair;
        const { key } = pair;
        const [past, present] = [pastByKey.get(toKey(key)), presentByKey.get(toKey(key))];
        // If the user names a single key that was written exactly once since, that write must be the one to undo.
        const isToUndo = !("prefix" in range) && isNextVersion(past, present);
        return { key, wanted: await this.#toWanted(past), present, ...(isToUndo && { isToUndo }) };
      }),
    );
  }

  /** Reads the rows of these keys, with their values. The result may also have other rows between the first and the last key. */
  async #read(
    pairs: readonly RowPair[],
    revision: number,
    isSparse: boolean,
  ): Promise<ReadonlyMap<string, KeyValue>> {
    const [first, last] = [pairs[0], pairs.at(-1)];
    if (first === undefined || last === undefined) return new Map();
    const { client, signal } = this.#scope;
    const range = first === last ? first.key : { from: first.key, end: keyAfter(last.key) };
    const ranges = isSparse ? pairs.map(({ key }) => key) : [range];
    const reads = await Promise.all(
      ranges.map((each) => client.kv.range(each, { revision, signal })),
    );
    const rows = reads.flatMap((read) => read.rows);
    return new Map(rows.map((row) => [toKey(row.key), row]));
  }

  async #toWanted(row: KeyValue | undefined): Promise<Wanted | undefined> {
    if (row === undefined || row.lease === 0n) return row;
    const { client, signal } = this.#scope;
    if (this.#leases.size >= KNOWN_LEASES_MAX) this.#leases.clear();
    const hasEnded = this.#leases.getOrInsertComputed(row.lease, async (id) => {
      return (await client.leases.timeToLive(id, { signal })).ttl < 0;
    });
    return { ...row, hasLeaseEnded: await hasEnded };
  }
}

function isSameVersion({ wanted, present }: RowPair): boolean {
  return wanted?.modRevision === present?.modRevision;
}

function isNextVersion(past: KeyValue | undefined, present: KeyValue | undefined): boolean {
  if (past === undefined || present === undefined) return false;
  return present.createRevision === past.createRevision && present.version === past.version + 1;
}
