/** Builds the conditions of a transaction for users of the client library, such as `compare.version(key, "=", 3)`. */
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type CompareTargetUnion,
} from "../api/gen/kv.ts";
import { type Bytes, EXACT_RANGE, type KeyRange, toBytes, toWireRange } from "./bytes.ts";
import { ID, INTEGER, check, oneOf } from "./check.ts";

export type { Compare };

export type Comparison = "=" | "!=" | "<" | ">";

const RESULTS: Readonly<Record<Comparison, number>> = {
  "=": CompareResult.equal,
  "!=": CompareResult.notEqual,
  "<": CompareResult.less,
  ">": CompareResult.greater,
};

/** Accepts the four comparisons, and also "==" and "===" as other spellings of "=". */
const COMPARISON_RULE = oneOf(RESULTS, "==", "===");

/**
 * Checks a number to compare with, and returns it. For `=` and `!=`, undefined counts as 0, so that `row?.version` works for a
 * missing key. For `<` and `>`, it is rejected, because it is not less or greater than anything.
 */
function checkedNumber(value: number | undefined, comparison: Comparison): number {
  if (comparison === "<" || comparison === ">") check("value", value as number, INTEGER);
  const number = value ?? 0;
  check("value", number, INTEGER);
  return number;
}

function build(
  range: KeyRange,
  comparison: Comparison,
  target: number,
  targetUnion: CompareTargetUnion,
): Compare {
  check("range", range, EXACT_RANGE);
  check("comparison", comparison, COMPARISON_RULE);
  // `RESULTS` lacks the other spellings of "=".
  const result = comparison.startsWith("=") ? CompareResult.equal : RESULTS[comparison];
  return { ...toWireRange(range), result, target, targetUnion };
}

/**
 * Conditions on a key, or on every key of a range. For a key that does not exist, version, revisions and lease are 0, and every
 * comparison of the value fails.
 */
export const compare = {
  /** Compares the number of writes since the key was created, including the first. */
  version(range: KeyRange, comparison: Comparison, value: number | undefined): Compare {
    value = checkedNumber(value, comparison);
    return build(range, comparison, CompareTarget.version, { kind: "version", value });
  },

  createRevision(range: KeyRange, comparison: Comparison, value: number | undefined): Compare {
    value = checkedNumber(value, comparison);
    return build(range, comparison, CompareTarget.create, { kind: "createRevision", value });
  },

  modRevision(range: KeyRange, comparison: Comparison, value: number | undefined): Compare {
    value = checkedNumber(value, comparison);
    return build(range, comparison, CompareTarget.mod, { kind: "modRevision", value });
  },

  /** Compares byte by byte. */
  value(range: KeyRange, comparison: Comparison, value: Bytes): Compare {
    const bytes = toBytes(value);
    return build(range, comparison, CompareTarget.value, { kind: "value", value: bytes });
  },

  lease(range: KeyRange, comparison: Comparison, value: bigint): Compare {
    check("value", value, ID);
    return build(range, comparison, CompareTarget.lease, { kind: "lease", value });
  },

  exists(key: Bytes): Compare {
    check("key", key, EXACT_RANGE);
    return compare.createRevision(key, ">", 0);
  },

  /** Holds if the key does not exist, or if the range has no key. */
  missing(range: KeyRange): Compare {
    return compare.createRevision(range, "=", 0);
  },
};
