/**
 * Get, range, put and delete: how their requests are built and their responses read, alone (kv.ts) and in transactions
 * (txn.ts).
 */
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  SortOrder,
  SortTarget,
  deleteRangeRequest,
  putRequest,
  rangeRequest,
} from "../api/gen/kv.ts";
import { EMPTY } from "../base/bytes.ts";
import {
  BYTES,
  type Bytes,
  EXACT_RANGE,
  type KeyRange,
  RANGE,
  toBytes,
  toWireRange,
} from "./bytes.ts";
import { SHARED_FIELDS, type SharedOptions } from "./calls.ts";
import {
  BOOLEAN,
  ID,
  INTEGER,
  LIMIT,
  type Rule,
  check,
  exactly,
  nullable,
  object,
  oneOf,
  optional,
} from "./check.ts";
import { ClientError } from "./error.ts";
import { KeyValue, toKeyValue } from "./key-value.ts";

/** An operation of a transaction. `Result` is the type of its result. */
export interface Op<Result> {
  readonly request: RequestOp;
  /** True if the operation changes nothing. */
  readonly isRead: boolean;
  /** Converts the operation's part of the transaction's response to its result. */
  readonly read: (response: ResponseOp) => Result;
}

export interface GetOptions {
  /** Reads at this revision. The default is the latest. */
  readonly revision?: number | undefined;
  /** Reads the data of one member, which may be outdated, without a quorum. */
  readonly serializable?: boolean | undefined;
}

export interface RangeOptions extends GetOptions {
  /** Maximum number of rows. */
  readonly limit?: number | undefined;
  /** Returns rows with empty values. */
  readonly keysOnly?: boolean | undefined;
  /** Returns only `count`, without rows. */
  readonly countOnly?: boolean | undefined;
  /** The default is by key, ascending. */
  readonly sort?: {
    readonly by: keyof typeof SortTarget;
    readonly order?: "ascend" | "descend" | undefined;
  };
  /** These bounds are inclusive. They filter the rows, but not `count`. */
  readonly minModRevision?: number | undefined;
  readonly maxModRevision?: number | undefined;
  readonly minCreateRevision?: number | undefined;
  readonly maxCreateRevision?: number | undefined;
}

export interface RangeResult {
  readonly rows: readonly KeyValue[];
  /** Number of keys in the range, regardless of the limit. */
  readonly count: number;
  /** True if the limit left out rows. */
  readonly more: boolean;
  /** The store's revision at the time of the read. */
  readonly revision: number;
}

export interface PutOptions {
  /** Attaches the key to this lease, and deletes it when the lease ends. Without it, the key is detached from any lease. */
  readonly lease?: bigint | undefined;
  /** Returns the previous row. */
  readonly previous?: boolean | undefined;
  /** Keeps the current value, and changes only the lease. `value` is ignored. */
  readonly keepValue?: boolean | undefined;
  /** Keeps the current lease, and changes only the value. */
  readonly keepLease?: boolean | undefined;
}

export interface PutResult {
  readonly revision: number;
  /** Null if there was none, or if the option `previous` is not set. */
  readonly previous: KeyValue | null;
}

export interface DeleteOptions {
  /** Returns the deleted rows. */
  readonly previous?: boolean | undefined;
}

export interface DeleteResult {
  readonly revision: number;
  readonly deleted: number;
  /** Empty if the option `previous` is not set. */
  readonly previous: readonly KeyValue[];
}

export const RANGE_OPTIONS: Rule<RangeOptions & SharedOptions> = object<
  RangeOptions & SharedOptions
>({
  revision: nullable(INTEGER),
  limit: nullable(LIMIT),
  keysOnly: nullable(BOOLEAN),
  countOnly: nullable(BOOLEAN),
  sort: optional(
    object<NonNullable<RangeOptions["sort"]>>({
      by: nullable(oneOf(SortTarget)),
      order: nullable(oneOf(SortOrder, "asc", "ascending")),
    }),
  ),
  minModRevision: nullable(INTEGER),
  maxModRevision: nullable(LIMIT),
  minCreateRevision: nullable(INTEGER),
  maxCreateRevision: nullable(LIMIT),
  ...SHARED_FIELDS,
});

const PUT_OPTIONS = exactly<PutOptions & SharedOptions>({
  lease: nullable(ID),
  previous: nullable(BOOLEAN),
  keepValue: nullable(BOOLEAN),
  keepLease: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});

const DELETE_OPTIONS = exactly<DeleteOptions & SharedOptions>({
  previous: nullable(BOOLEAN),
  ...SHARED_FIELDS,
});

export function toRangeRequest(range: KeyRange, options: RangeOptions = {}): RangeRequest {
  check("range", range, RANGE);
  check("options", options, RANGE_OPTIONS);
  const { sort } = options;
  return rangeRequest({
    ...toWireRange(range),
    limit: options.limit ?? 0,
    revision: options.revision ?? 0,
    serializable: options.serializable ?? false,
    keysOnly: options.keysOnly ?? false,
    countOnly: options.countOnly ?? false,
    sortTarget: sort === undefined ? SortTarget.key : SortTarget[sort.by],
    // The aliases "asc" and "ascending", which `RANGE_OPTIONS` accepts, are not in `SortOrder`.
    sortOrder:
      sort === undefined ? SortOrder.none : (SortOrder[sort.order ?? "ascend"] ?? SortOrder.ascend),
    minModRevision: options.minModRevision ?? 0,
    maxModRevision: options.maxModRevision ?? 0,
    minCreateRevision: options.minCreateRevision ?? 0,
    maxCreateRevision: options.maxCreateRevision ?? 0,
  });
}

export function toRangeResult(response: RangeResponse): RangeResult {
  return {
    rows: response.kvs.map((kv) => new KeyValue(kv)),
    count: response.count,
    more: response.more,
    revision: response.header?.revision ?? 0,
  };
}

export function toPutRequest(key: Bytes, value: Bytes, options: PutOptions = {}): PutRequest {
  check("key", key, BYTES);
  // A caller may pass a `KeyValue` as the options. The key then gets the lease of that `KeyValue`.
  const isRow: boolean = options instanceof KeyValue;
  if (!isRow) check("options", options, PUT_OPTIONS);
  return putRequest({
    key: toBytes(key),
    value: options.keepValue ? EMPTY : toBytes(value),
    lease: options.lease ?? 0n,
    prevKv: options.previous ?? false,
    ignoreValue: options.keepValue ?? false,
    ignoreLease: options.keepLease ?? false,
  });
}

export function toPutResult(response: PutResponse): PutResult {
  return { revision: response.header?.revision ?? 0, previous: toKeyValue(response.prevKv) };
}

export function toDeleteRequest(range: KeyRange, options: DeleteOptions = {}): DeleteRangeRequest {
  check("range", range, EXACT_RANGE);
  check("options", options, DELETE_OPTIONS);
  return deleteRangeRequest({ ...toWireRange(range), prevKv: options.previous ?? false });
}

export function toDeleteResult(response: DeleteRangeResponse): DeleteResult {
  return {
    revision: response.header?.revision ?? 0,
    deleted: response.deleted,
    previous: response.prevKvs.map((kv) => new KeyValue(kv)),
  };
}

export function mismatched(): ClientError {
  return new ClientError("internal", "the responses of a transaction do not match its operations");
}

/** Returns the options, or undefined for a call like `keys.map(op.delete)`, which passes an index and the array instead. */
function unlessMapped<Options>(options: Options, callArguments: IArguments): Options | undefined {
  return typeof options === "number" && Array.isArray(callArguments[2]) ? undefined : options;
}

/** The operations of a transaction. */
export const op = {
  /** Results in the key with its value and revisions, or null if it does not exist. */
  get(key: Bytes, options: GetOptions = {}): Op<KeyValue | null> {
    // `op.range` makes the same check, but its error would call the argument "range".
    check("key", key, RANGE);
    const { request, isRead, read } = op.range(key, unlessMapped(options, arguments));
    return { request, isRead, read: (response) => read(response).rows[0] ?? null };
  },

  range(range: KeyRange, options: RangeOptions = {}): Op<RangeResult> {
    const value = toRangeRequest(range, unlessMapped(options, arguments));
    return {
      request: { request: { kind: "requestRange", value } },
      isRead: true,
      read: ({ response }) => {
        if (response?.kind !== "responseRange") throw mismatched();
        return toRangeResult(response.value);
      },
    };
  },

  put(key: Bytes, value: Bytes, options: PutOptions = {}): Op<PutResult> {
    return {
      request: { request: { kind: "requestPut", value: toPutRequest(key, value, options) } },
      isRead: false,
      read: ({ response }) => {
        if (response?.kind !== "responsePut") throw mismatched();
        return toPutResult(response.value);
      },
    };
  },

  delete(range: KeyRange, options: DeleteOptions = {}): Op<DeleteResult> {
    const value = toDeleteRequest(range, unlessMapped(options, arguments));
    return {
      request: { request: { kind: "requestDeleteRange", value } },
      isRead: false,
      read: ({ response }) => {
        if (response?.kind !== "responseDeleteRange") throw mismatched();
        return toDeleteResult(response.value);
      },
    };
  },
};
