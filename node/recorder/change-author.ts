/** Finds the user behind a change of a key in the entries of the log. */
import { type Command, decodeCommand } from "../../src/api/gen/command.ts";
import { type ChangeAuthor, ChangeCause } from "../../src/api/gen/history.ts";
import type { DeleteRangeRequest, PutRequest, RequestOp } from "../../src/api/gen/kv.ts";
import type { KeyValue } from "../../src/api/gen/mvcc.ts";
import { equalBytes, toKey } from "../../src/base/bytes.ts";
import { OPEN_END } from "../../src/mvcc/tree-node.ts";
import type { Index } from "../../src/raft/types.ts";
import { toRangeEnd } from "../../src/state-machine/range-end.ts";
import type { Wal } from "../../src/wal/wal.ts";
import { systemScheduler } from "../runtime/scheduler.ts";

/** Read in one turn of the event loop. */
const SLICE_BYTES = 128 * 1024;
/** Slices for all changes of one response. */
const SLICES_MAX = 512;

type Log = Pick<Wal, "firstIndex" | "lastIndex" | "isResetting" | "entriesNow" | "load">;

/** The revision of the store after an entry. */
interface Point {
  readonly index: number;
  readonly revision: number;
}

export interface Step {
  /** Has version 0 for a deletion. */
  readonly kv: KeyValue;
  /** The version before it, if that is known. */
  readonly replaced?: KeyValue | undefined;
}

/** The author of an entry if it can have made the change, and otherwise null. */
export function authorOf(entry: Uint8Array, { kv, replaced }: Step): ChangeAuthor | null {
  const { user, own, kind } = decodeCommand(entry);
  if (kind?.kind === "leaseRevoke") {
    const canDelete = kv.version === 0 && (replaced?.lease ?? kind.value.id) === kind.value.id;
    const cause = own ? ChangeCause.leaseExpired : ChangeCause.leaseRevoked;
    return canDelete ? { user, cause } : null;
  }
  const writes = [...writesOf(kind)].filter((write) => canMake(write, kv));
  if (writes.length === 0) return null;
  const isRange = writes.every((write) => "rangeEnd" in write && write.rangeEnd.length > 0);
  return { user, cause: isRange ? ChangeCause.rangeDelete : ChangeCause.request };
}

/**
 * The log does not tell which entry made which revision, or which entries failed. But an entry adds at most one revision, so two
 * known points leave few entries that can have made a change between them. Its author is known if all of those have the same.
 */
export class AuthorSearch {
  readonly #wal: Log;
  #slices = 0;

  constructor(wal: Log) {
    this.#wal = wal;
  }

  /** The change is after `from` and not after `to`. Resolves with null unless the author is certain. */
  async find(step: Step, from: Point, to: Point): Promise<ChangeAuthor | null> {
    const [wal, { kv }] = [this.#wal, step];
    const end = to.index - (to.revision - kv.modRevision) + 1;
    let found: ChangeAuthor | null = null;
    for (let next = from.index + (kv.modRevision - from.revision); next < end;) {
      // A recovery raises the revision by more than one, and begins a new log.
      const isHeld = !wal.isResetting && wal.firstIndex() <= from.index + 1;
      if (!isHeld || end > wal.lastIndex() + 1 || ++this.#slices > SLICES_MAX) return null;
      const slice = [next as Index, end as Index, SLICE_BYTES] as const;
      const cached = wal.entriesNow(...slice);
      if (cached === null) return null;
      const entries = cached.length > 0 ? cached : await wal.load(...slice);
      for (const { data } of entries) {
        const author = authorOf(data, step);
        if (author === null) continue;
        found = common(found ?? author, author);
        if (found === null) return null;
      }
      next += entries.length;
      await systemScheduler.turn();
    }
    return found;
  }
}

function common(one: ChangeAuthor, other: ChangeAuthor): ChangeAuthor | null {
  if (one.user !== other.user) return null;
  if (one.cause === other.cause) return one;
  // An expiry has no user, like a request while authentication is off.
  const mayBeExpiry = [one.cause, other.cause].includes(ChangeCause.leaseExpired);
  return mayBeExpiry ? null : { user: one.user, cause: ChangeCause.unknown };
}

type Write = PutRequest | DeleteRangeRequest;

/** Those of all branches. */
function* writesOf(request: Command["kind"] | RequestOp["request"]): Generator<Write> {
  if (request === null) return;
  const { kind, value } = request;
  if (kind === "put" || kind === "requestPut") yield value;
  if (kind === "deleteRange" || kind === "requestDeleteRange") yield value;
  if (kind === "txn" || kind === "requestTxn")
    for (const op of [...value.success, ...value.failure]) yield* writesOf(op.request);
}

function canMake(write: Write, { key, value, version }: KeyValue): boolean {
  if ("rangeEnd" in write) return version === 0 && covers(write, key);
  const isSameValue = write.ignoreValue || equalBytes(write.value, value);
  return version > 0 && equalBytes(write.key, key) && isSameValue;
}

function covers({ key: first, rangeEnd }: DeleteRangeRequest, key: Uint8Array): boolean {
  const end = toRangeEnd(rangeEnd);
  if (end === null) return equalBytes(first, key);
  return toKey(first) <= toKey(key) && (end === OPEN_END || toKey(key) < end);
}
