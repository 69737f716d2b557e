/** Encodes the responses of puts, deletions, and transactions around their rows. A row is an encoded KeyValue. */
import {
  appendDeleteRangeBody,
  appendNestedHeader,
  appendRangeBody,
} from "../../../../src/api/fast-encoders.ts";
import type { Writer } from "../../../../src/api/writer.ts";
import { TAG_KVS } from "../../../../src/mvcc/row-fields.ts";
import type { OpReply, TxnReply } from "../../../../src/state-machine/reply.ts";

/** Field tags: number * 8 + wire type. */
const TAG = { succeeded: 16, responses: 26, range: 10, put: 18, deleteRange: 26, txn: 34 } as const;
const ROW_TAG = { range: TAG_KVS, put: 18, deleteRange: 26 } as const;

/** The result of a range, or the previous values of a put or a deletion. */
export interface OpRows {
  readonly count: number;
  readonly more: boolean;
  append(writer: Writer, tag: number): void;
}

/** An operation without rows may be absent. */
export type RowsByOp = ReadonlyMap<OpReply, OpRows>;

/** Appends everything but the header. Fields come in reverse order, since the encoder writes backwards. */
export function appendBody(writer: Writer, op: OpReply, byOp: RowsByOp): void {
  if (op.kind === "txn") return appendTxn(writer, op, byOp);
  const rows = byOp.get(op);
  if (op.kind === "range" && rows !== undefined) appendRangeBody(writer, [], rows.more, rows.count);
  rows?.append(writer, ROW_TAG[op.kind]);
  if (op.kind === "deleteRange") appendDeleteRangeBody(writer, op.deleted, []);
}

function appendTxn(writer: Writer, op: TxnReply, byOp: RowsByOp): void {
  for (let at = op.responses.length - 1; at >= 0; at--) {
    const response = op.responses[at];
    if (response === undefined) continue;
    const sizeBefore = writer.size;
    appendBody(writer, response, byOp);
    // As in etcd, a nested transaction has an empty header, and other operations have one with the revision only.
    appendNestedHeader(writer, response.kind === "txn" ? 0 : response.revision);
    writer.wrap(TAG[response.kind], sizeBefore);
    writer.wrap(TAG.responses, sizeBefore);
  }
  if (op.succeeded) writer.bool(TAG.succeeded, true);
}
