/**
 * Reads the rows for the response of a put, a deletion, or a transaction. The state machine returns only references to rows and
 * previous values, so that only the member that answers the client has to read them.
 */
import { openWriter, type Writer } from "../../../../src/api/writer.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { Pin, Position } from "../../../../src/mvcc/pins.ts";
import { isGet, type RangeQuery, type RangeSummary } from "../../../../src/mvcc/range.ts";
import { PART_BYTES, type RowFields } from "../../../../src/mvcc/row-fields.ts";
import { SLICE_MS } from "../../../../src/mvcc/scheduler.ts";
import type { Store } from "../../../../src/mvcc/store.ts";
import type { Version } from "../../../../src/mvcc/version.ts";
import type { OpReply } from "../../../../src/state-machine/reply.ts";
import { toQuery } from "./range.ts";
import { appendBody, type OpRows, type RowsByOp } from "./txn-encoding.ts";

/** The largest reply. A client must hold all of it, even if the member reads it from value files in parts. */
const REPLY_BYTES_MAX = 512 * 1024 * 1024;
const TOO_LARGE = `the reply of the transaction is larger than ${REPLY_BYTES_MAX} bytes: read less at a time`;
/** Operations whose records are loaded together. More could fill the memory before the reply is known to be too large. */
const OPS_PER_LOAD = 8;
/** A transaction with more reads walks its ranges in slices, however short they are. */
const READS_AT_ONCE_MAX = 128;
export const NO_ROWS: RowsByOp = new Map();

/** What one operation reads: versions that are already known, or a range that must be walked. */
export type OpRead =
  | { readonly kind: "versions"; readonly op: OpReply; readonly versions: readonly Version[] }
  | {
      readonly kind: "list";
      readonly op: OpReply;
      readonly query: RangeQuery;
      readonly position: Position;
    };

/** Returns the reads of `op` and of the operations in it, in the order of the response. */
export function readsOf(store: Store, op: OpReply, reads: OpRead[] = []): readonly OpRead[] {
  switch (op.kind) {
    case "txn":
      for (const each of op.responses) readsOf(store, each, reads);
      break;
    case "put":
      if (op.previous !== null) reads.push({ kind: "versions", op, versions: [op.previous] });
      break;
    case "deleteRange":
      if (op.previousRange !== undefined) reads.push({ kind: "list", op, ...op.previousRange });
      else if (op.previous.length > 0) reads.push({ kind: "versions", op, versions: op.previous });
      break;
    case "range": {
      const query = toQuery(op.request);
      if (isGet(query)) {
        const version = store.versionAt(query.key, op.position);
        if (version !== null) reads.push({ kind: "versions", op, versions: [version] });
      } else reads.push({ kind: "list", op, query, position: op.position });
    }
  }
  return reads;
}

class Records implements OpRows {
  readonly all: Uint8Array[] = [];
  readonly count: number;
  readonly more: boolean;

  constructor(count: number, more: boolean) {
    this.count = count;
    this.more = more;
  }

  append(writer: Writer, tag: number): void {
    for (let at = this.all.length - 1; at >= 0; at--) writer.bytes(tag, this.all[at] as Uint8Array);
  }
}

/** Returns the rows if they need neither a long walk nor the disk, and all but the last fit into one part; otherwise null. */
export function rowsAtHand(store: Store, reads: readonly OpRead[]): RowsByOp | null {
  const byOp = new Map<OpReply, OpRows>();
  let bytes = 0;
  for (const read of reads) {
    if (read.kind === "list" && reads.length > READS_AT_ONCE_MAX) return null;
    const few = read.kind === "list" ? store.selectFew(read.query, read.position) : null;
    const versions = read.kind === "list" ? few?.rows : read.versions;
    if (versions === undefined) return null;
    const records = new Records(few?.summary.count ?? versions.length, few?.summary.more ?? false);
    byOp.set(read.op, records);
    for (const version of versions) {
      const record = bytes > PART_BYTES ? undefined : store.recordNow(version);
      if (record === undefined) return null;
      records.all.push(record);
      bytes += record.length;
    }
  }
  return byOp;
}

/**
 * Fills one `RowFields` with a whole response except its header, so that it can be sent like a range. The rows of each operation
 * lie between two raw rows, which hold the response's other fields. Those are filled last, because they contain lengths.
 */
export class ResponseRows {
  readonly #store: Store;
  readonly #pin: Pin;
  readonly #rows: RowFields;
  readonly #byOp = new Map<OpReply, OpRows>();
  /** The bytes that `#moveEncoded` has moved so far. */
  #movedBytes = 0;

  /** `pin` must protect all reads until `fill` has ended. */
  constructor(store: Store, pin: Pin, rows: RowFields) {
    this.#store = store;
    this.#pin = pin;
    this.#rows = rows;
  }

  /** Yields the promises that it must wait for. Unlike an async function, it ends in the same call if there are none. */
  *fill(op: OpReply, reads: readonly OpRead[]): Generator<Promise<unknown>, void> {
    const rows = this.#rows;
    const firstRawRow = rows.addRow();
    let untilMs = performance.now() + SLICE_MS;
    for (let from = 0; from < reads.length; from += OPS_PER_LOAD) {
      const collector = this.#store.collectInto(rows, this.#pin);
      for (const read of reads.slice(from, from + OPS_PER_LOAD)) {
        if (performance.now() > untilMs) {
          yield collector.turn();
          untilMs = performance.now() + SLICE_MS;
        }
        rows.throwIfTooLarge();
        const firstRow = rows.count;
        if (read.kind === "list") {
          const listing = this.#store.listAt(read.query, read.position, rows, this.#pin);
          if (listing instanceof Promise)
            yield listing.then((summary) => this.#endOp(read.op, firstRow, summary));
          else this.#endOp(read.op, firstRow, listing);
        } else {
          const { versions } = read;
          if (versions.length === 1) collector.add(versions[0] as Version);
          else yield collector.addAll(versions);
          this.#endOp(read.op, firstRow, { count: versions.length, more: false });
        }
      }
      if (!collector.isComplete) yield collector.load();
      if (rows.bytes > REPLY_BYTES_MAX) throw new QuorateError("resourceExhausted", TOO_LARGE);
    }
    const writer = openWriter();
    appendBody(writer, op, this.#byOp);
    this.#moveEncoded(writer, firstRawRow);
  }

  #endOp(
    op: OpReply,
    firstRow: number,
    { count, more }: Pick<RangeSummary, "count" | "more">,
  ): void {
    const rows = this.#rows;
    const rawRow = rows.addRow();
    const append = (writer: Writer, tag: number): void => {
      this.#moveEncoded(writer, rawRow);
      writer.skip(rows.bytesOf(firstRow, rawRow));
      rows.setTag(firstRow, rawRow, tag);
    };
    this.#byOp.set(op, { count, more, append });
  }

  /** Fills a raw row with what was encoded since the last call. That is at the front, because the writer goes backwards. */
  #moveEncoded(writer: Writer, rawRow: number): void {
    const encoded = writer.finish();
    this.#rows.copyRaw(rawRow, encoded.subarray(0, encoded.length - this.#movedBytes));
    this.#movedBytes = encoded.length;
  }
}
