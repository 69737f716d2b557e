/** Estimates the reply to a read from the key index, without the disk. A member in trouble routes the read by that size. */
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  rangeRequest,
  type TxnRequest,
} from "../../../../src/api/gen/kv.ts";
import type { RangeQuery } from "../../../../src/mvcc/range.ts";
import { PART_BYTES } from "../../../../src/mvcc/row-fields.ts";
import type { Store } from "../../../../src/mvcc/store.ts";
import { KEY_ROW_BYTES, toQuery } from "./range.ts";

/** A read with a longer reply is large. */
export const SHORT_REPLY_BYTES: number = PART_BYTES;
/** The other rows of a list are assumed to be like the first ones. */
const SAMPLED_ROWS = 32;

/** Returns the ranges of both branches, or null if the transaction has any other operation. */
export function rangesOfTxn({ success, failure }: TxnRequest): RangeRequest[] | null {
  const ranges = [...success, ...failure].map(({ request }) =>
    request?.kind === "requestRange" ? request.value : null,
  );
  return ranges.every((range) => range !== null) ? ranges : null;
}

/** Returns the range of the previous values that the request asks for, if any. */
export function previousOf(request: PutRequest | DeleteRangeRequest): RangeRequest[] {
  const { key, prevKv } = request;
  return prevKv
    ? [rangeRequest("rangeEnd" in request ? { key, rangeEnd: request.rangeEnd } : { key })]
    : [];
}

/** Returns the ranges and the previous values of both branches. */
export function returnedByTxn({ success, failure }: TxnRequest): RangeRequest[] {
  return [...success, ...failure].flatMap(({ request: op }) => {
    if (op === null) return [];
    if (op.kind === "requestTxn") return returnedByTxn(op.value);
    return op.kind === "requestRange" ? [op.value] : previousOf(op.value);
  });
}

export function replyBytesOf(store: Store, ranges: readonly RangeRequest[]): number {
  let bytes = 0;
  // The request has not been validated, and may have any number of ranges.
  for (const range of ranges.slice(0, SAMPLED_ROWS)) bytes += rangeBytesOf(store, range);
  return Math.ceil(bytes);
}

function rangeBytesOf(store: Store, range: RangeRequest): number {
  const query = toQuery(range);
  const { key, end, limit, countOnly } = query;
  if (countOnly) return 0;
  const rows = end === null ? 1 : Math.min(store.count(key, end), limit > 0 ? limit : Infinity);
  return (
    rows * firstRowBytesOf(store, query, Math.min(rows, SAMPLED_ROWS), store.averageRecordBytes)
  );
}

/** Estimates the average size of the first `rows` rows. A record whose size the index does not know counts as `unknownBytes`. */
export function firstRowBytesOf(
  store: Store,
  { key, end, keysOnly }: RangeQuery,
  rows: number,
  unknownBytes: number,
): number {
  const keys = keysOnly ? [] : [...store.keysIn(key, end).take(rows)];
  const bytes = keys.reduce((sum, each) => sum + (store.sizeOf(each) ?? unknownBytes), 0);
  return KEY_ROW_BYTES + Math.ceil(bytes / Math.max(1, keys.length));
}
