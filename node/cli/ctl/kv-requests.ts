/**
 * Declares the flags of `quorate ctl get`, `put`, and `del`, and builds the requests from them. `txn` uses this file too, for the
 * operations of a transaction.
 */
import { bytesOfWord } from "../../../src/base/words.ts";
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
  deleteRangeRequest,
  putRequest,
  rangeRequest,
} from "../../../src/api/gen/kv.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import { type WireRange, toWireRange } from "../../../src/client/bytes.ts";
import * as flag from "../../../src/process/flag.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";
import type { Line } from "./flags.ts";
import { parseInt64 } from "./go-text.ts";

export const RANGE_FLAGS = {
  prefix: flag.boolean(false, "select all keys that have KEY as their prefix"),
  "from-key": flag.boolean(false, "select all keys that are greater than or equal to KEY"),
};
export const CONSISTENCY = {
  consistency: flag.text(
    "l",
    "consistency of the read: l (linearizable) or s (serializable, which one member answers alone)",
  ),
};

export const GET_FLAGS = {
  ...CONSISTENCY,
  order: flag.text("", "sort order: ASCEND or DESCEND"),
  "sort-by": flag.text("", "field to sort by: CREATE, KEY, MODIFY, VALUE, or VERSION"),
  limit: flag.integer(0, "maximum number of keys; 0 means no limit"),
  ...RANGE_FLAGS,
  rev: flag.integer(0, "read at this revision; 0 means the latest revision"),
  "keys-only": flag.boolean(false, "print keys without values"),
  "count-only": flag.boolean(false, "print the number of keys only"),
  "print-value-only": flag.boolean(
    false,
    'print only the values; applies to the output format "simple"',
  ),
  stream: flag.boolean(
    false,
    "read with the RangeStream call; fails if the member does not support that call",
  ),
  "min-create-rev": flag.integer(0, "return only keys created at this revision or later"),
  "max-create-rev": flag.integer(0, "return only keys created at this revision or earlier"),
  "min-mod-rev": flag.integer(0, "return only keys last changed at this revision or later"),
  "max-mod-rev": flag.integer(0, "return only keys last changed at this revision or earlier"),
};

export const PUT_FLAGS = {
  lease: flag.text("0", "ID of the lease to attach the key to, in hexadecimal"),
  "prev-kv": flag.boolean(false, "print the previous value"),
  "ignore-value": flag.boolean(false, "keep the current value"),
  "ignore-lease": flag.boolean(false, "keep the current lease"),
};

export const DEL_FLAGS = {
  ...RANGE_FLAGS,
  "prev-kv": flag.boolean(false, "print the deleted keys and values"),
  range: flag.boolean(
    false,
    "delete the range at once, without the warning and the pause of two seconds",
  ),
};

const PREFIX_WITH_FROM_KEY =
  "`--prefix` and `--from-key` cannot be set at the same time, choose one";
const UNEXPECTED_RANGE_END =
  "too many arguments, only accept one argument when `--prefix` or `--from-key` is set";

const SORT_TARGETS: Readonly<Record<string, number>> = {
  CREATE: SortTarget.create,
  KEY: SortTarget.key,
  MODIFY: SortTarget.mod,
  VALUE: SortTarget.value,
  VERSION: SortTarget.version,
  "": SortTarget.key,
};
const SORT_ORDERS: Readonly<Record<string, number>> = {
  ASCEND: SortOrder.ascend,
  DESCEND: SortOrder.descend,
  "": SortOrder.none,
};

export function isSerializable({ consistency }: flag.FlagValues<typeof CONSISTENCY>): boolean {
  if (consistency === "s" || consistency === "l") return consistency === "s";
  throw new CtlError(Exit.badFeature, `unknown consistency flag "${consistency}"`);
}

function keyRange({ flags, args }: Line<typeof RANGE_FLAGS>, command: string): WireRange {
  const [key, end] = args;
  if (key === undefined) {
    throw badArgs(
      `${command} command needs one argument as key and an optional argument as range_end`,
    );
  }
  const [isPrefix, isFrom] = [flags.prefix, flags["from-key"]];
  if (isPrefix && isFrom) throw badArgs(PREFIX_WITH_FROM_KEY);
  if (end !== undefined && (isPrefix || isFrom)) throw badArgs(UNEXPECTED_RANGE_END);
  if (isPrefix) return toWireRange({ prefix: bytesOfWord(key) });
  if (isFrom) return toWireRange({ from: bytesOfWord(key) });
  return { key: bytesOfWord(key), rangeEnd: bytesOfWord(end ?? "") };
}

export function getRequest(line: Line<typeof GET_FLAGS>): RangeRequest {
  const { flags } = line;
  const range = keyRange(line, "get");
  if (flags["keys-only"] && flags["count-only"]) {
    throw badArgs("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  const serializable = isSerializable(flags);
  const sortOrder = SORT_ORDERS[flags.order.toUpperCase()];
  if (sortOrder === undefined) throw new CtlError(Exit.badFeature, `bad sort order ${flags.order}`);
  const sortTarget = SORT_TARGETS[flags["sort-by"].toUpperCase()];
  if (sortTarget === undefined)
    throw new CtlError(Exit.badFeature, `bad sort target ${flags["sort-by"]}`);
  return rangeRequest({
    ...range,
    limit: flags.limit,
    revision: Math.max(0, flags.rev),
    serializable,
    keysOnly: flags["keys-only"],
    countOnly: flags["count-only"],
    ...revisionBounds("Create", flags["min-create-rev"], flags["max-create-rev"]),
    ...revisionBounds("Mod", flags["min-mod-rev"], flags["max-mod-rev"]),
    // Like etcd's client library, send no sort order for ascending keys, since that is the default order.
    ...(sortTarget === SortTarget.key && sortOrder === SortOrder.ascend
      ? { sortOrder: SortOrder.none, sortTarget }
      : { sortOrder, sortTarget }),
  });
}

function revisionBounds(field: "Create" | "Mod", min: number, max: number): Partial<RangeRequest> {
  if (max > 0 && min > max) {
    const [minName, maxName] = [`getMin${field}Rev`, `getMax${field}Rev`];
    throw new CtlError(Exit.badFeature, `${minName}(=${min}) > ${maxName}(=${max})`);
  }
  const [from, to] = [Math.max(0, min), Math.max(0, max)];
  return field === "Create"
    ? { minCreateRevision: from, maxCreateRevision: to }
    : { minModRevision: from, maxModRevision: to };
}

/** Builds the request of a put. Calls `readValue` if the value is not among the arguments. */
export async function putRequestOf(
  { flags, args }: Line<typeof PUT_FLAGS>,
  readValue: () => Promise<Uint8Array>,
): Promise<PutRequest> {
  const [key, valueArg] = args;
  const missingArgument = "put command needs 1 argument and input from stdin or 2 arguments";
  if (key === undefined) throw badArgs(missingArgument);
  const ignoreValue = flags["ignore-value"];
  if (ignoreValue && valueArg !== undefined)
    throw badArgs("put command needs only 1 argument when 'ignore-value' is set");
  let value = EMPTY;
  if (!ignoreValue) {
    value = valueArg === undefined ? await readValue() : bytesOfWord(valueArg);
    if (valueArg === undefined && value.length === 0) throw badArgs(missingArgument);
  }
  return putRequest({
    key: bytesOfWord(key),
    value,
    lease: parseLeaseId(flags.lease, "bad lease ID"),
    prevKv: flags["prev-kv"],
    ignoreValue,
    ignoreLease: flags["ignore-lease"],
  });
}

/** Parses a lease ID in hexadecimal. If it is invalid, throws an error that begins with `message`. */
export function parseLeaseId(text: string, message: string): bigint {
  try {
    return parseInt64(text, 16);
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    throw badArgs(`${message} (${reason}), expecting ID in Hex`);
  }
}

export function delRequest(line: Line<typeof DEL_FLAGS>): DeleteRangeRequest {
  if (line.args.length > 2) {
    throw badArgs("del command needs one argument as key and an optional argument as range_end");
  }
  return deleteRangeRequest({ ...keyRange(line, "del"), prevKv: line.flags["prev-kv"] });
}
