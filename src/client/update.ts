/**
 * Updates a key with a function. The write has the condition that the key is unchanged since the read. If another client was
 * faster, the function runs again.
 *
 * After an unknown outcome, the function must not run again unless the write is known to have failed, or the change could be
 * applied twice. The same write may be sent again, because its condition lets at most one copy succeed.
 */
import { type Backoff, backoffMs } from "../base/backoff.ts";
import { equalBytes } from "../base/bytes.ts";
import { BYTES, type Bytes, toBytes } from "./bytes.ts";
import { CALL_OPTIONS, type Calls } from "./calls.ts";
import { FUNCTION, check, nullable } from "./check.ts";
import { compare } from "./compare.ts";
import { ClientError, toClientError, withUnknownOutcome } from "./error.ts";
import type { KeyValue } from "./key-value.ts";
import { op } from "./op.ts";
import { mayResend } from "./retry.ts";
import type { CallOptions, Deadline } from "./time.ts";
import type { Txn } from "./txn.ts";

/**
 * Gets the current row, or null if the key does not exist. Returns the new value, null to delete the key, or undefined to leave
 * it as it is. It may be called several times, so it should have no other effects.
 */
export type Change = (
  row: KeyValue | null,
) => Bytes | null | undefined | PromiseLike<Bytes | null | undefined>;

/** Empty transactions, from which the update builds its own. */
interface Store {
  readonly reads: Txn;
  readonly writes: Txn;
}

const CONFLICT_BACKOFF: Backoff = { firstMs: 4, longestMs: 250 };

export async function update(
  calls: Calls,
  { reads, writes }: Store,
  key: Bytes,
  change: Change,
  options: CallOptions,
): Promise<KeyValue | null> {
  check("key", key, BYTES);
  check("change", change, FUNCTION);
  check("options", options, CALL_OPTIONS);
  const deadline = calls.deadline(options);
  let conflict: ClientError | null = null;
  const nextCall = (): CallOptions => {
    deadline.check(conflict);
    return { ...options, timeoutMs: deadline.leftMs };
  };
  for (let conflicts = 1; ; conflicts++) {
    const { responses } = await reads.do(op.get(key)).commit(nextCall());
    const row = responses[0] ?? null;
    const value = await deadline.limit(Promise.resolve(change(row)), unfinishedError);
    check("the result of change", value, nullable(BYTES));
    if (value === undefined || (value === null && row === null)) return row;
    const written = await write(writes, key, row, value, nextCall, deadline);
    if (written !== "conflict") return written;
    conflict = new ClientError("aborted", "other clients keep changing the key");
    await deadline.wait(backoffMs(CONFLICT_BACKOFF, conflicts, { next: Math.random }));
  }
}

function unfinishedError(): ClientError {
  return new ClientError("deadlineExceeded", "the function of the update has not returned");
}

/** Replaces `row`, and returns the new row. "conflict" means that the write was not applied, and never will be. */
async function write(
  writes: Txn,
  key: Bytes,
  row: KeyValue | null,
  value: Bytes | null,
  nextCall: () => CallOptions,
  deadline: Deadline,
): Promise<KeyValue | null | "conflict"> {
  const txn = writes
    .if(compare.modRevision(key, "=", row?.modRevision ?? 0))
    .do(value === null ? op.delete(key) : op.put(key, value, { lease: row?.lease }), op.get(key))
    .else(op.get(key));
  let unanswered: ClientError | null = null;
  for (let round = 0; ; round++) {
    let result;
    try {
      result = await txn.commit(nextCall());
    } catch (thrown) {
      // A write that creates the key is not sent again. Its condition would hold once more if the key was deleted meanwhile.
      if (row === null || !mayResend(thrown))
        throw unanswered === null ? thrown : withUnknownOutcome(toClientError(thrown));
      unanswered = thrown;
      await deadline.backOff(round);
      continue;
    }
    if (result.succeeded) return result.responses[1];
    if (unanswered === null || isOtherWrite(row, result.responses[0], value)) return "conflict";
    throw unanswered;
  }
}

/** Whether `current` proves that `row` was not replaced by `value`. An equal value proves nothing: any client may write it. */
function isOtherWrite(
  row: KeyValue | null,
  current: KeyValue | null,
  value: Bytes | null,
): boolean {
  if (row === null || current?.createRevision !== row.createRevision) return false;
  if (value === null) return true;
  return current.version === row.version + 1 && !equalBytes(current.value, toBytes(value));
}
