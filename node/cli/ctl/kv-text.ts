/**
 * Formats the responses of the KV service in two of etcdctl's output formats: the functions `simple…` are for
 * `--write-out=simple`, and the functions `fields…` for `--write-out=fields`.
 */
import { bytesOfWord } from "../../../src/base/words.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseOp,
  TxnResponse,
} from "../../../src/api/gen/kv.ts";
import type { KeyValue } from "../../../src/api/gen/mvcc.ts";
import { hex16 } from "../../../src/base/hex.ts";
import { headerFields } from "./context.ts";
import { writeHex, writeQuoted } from "./go-text.ts";
import type { OutputBuffer, Pieces } from "./output-buffer.ts";

export interface KvStyle {
  readonly isHex: boolean;
  readonly isValueOnly: boolean;
  readonly isKeyOnly?: boolean;
}

/** Returns the bytes of `text` as latin1 text, one character for each byte, so that it can be joined with keys. */
export function toLatin1(text: string): string {
  return bytesOfWord(text).toString("latin1");
}

/** The bytes of latin1 text. */
export function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

function simpleLine(out: OutputBuffer, bytes: Uint8Array, { isHex }: KvStyle): void {
  (isHex ? writeHex(out, bytes) : out.raw(bytes)).ascii("\n");
}

export function simpleRow(out: OutputBuffer, row: KeyValue | null, style: KvStyle): void {
  if (row === null) return;
  if (!style.isValueOnly) simpleLine(out, row.key, style);
  if (style.isKeyOnly !== true) simpleLine(out, row.value, style);
}

export function* simpleRows(out: OutputBuffer, rows: readonly KeyValue[], style: KvStyle): Pieces {
  for (const row of rows) {
    simpleRow(out, row, style);
    if (out.isFull) yield out.take();
  }
}

export function simplePut(out: OutputBuffer, { prevKv }: PutResponse, style: KvStyle): Pieces {
  return simpleRows(out.ascii("OK\n"), prevKv === null ? [] : [prevKv], style);
}

export function simpleDelete(
  out: OutputBuffer,
  answer: DeleteRangeResponse,
  style: KvStyle,
): Pieces {
  return simpleRows(out.ascii(`${answer.deleted}\n`), answer.prevKvs, style);
}

export function* simpleTxn(out: OutputBuffer, answer: TxnResponse, style: KvStyle): Pieces {
  out.ascii(answer.succeeded ? "SUCCESS\n" : "FAILURE\n");
  for (const one of answer.responses) yield* simpleOp(out.ascii("\n"), one, style);
}

function simpleOp(
  out: OutputBuffer,
  { response }: ResponseOp,
  style: KvStyle,
): Iterable<Uint8Array> {
  switch (response?.kind) {
    case "responseRange":
      return simpleRows(out, response.value.kvs, style);
    case "responsePut":
      return simplePut(out, response.value, style);
    case "responseDeleteRange":
      return simpleDelete(out, response.value, style);
    case "responseTxn":
      return simpleTxn(out, response.value, style);
    default:
      return [];
  }
}

/** The text before each field of a row. */
function labelsOf(prefix: string): Readonly<Record<keyof KeyValue, string>> {
  return {
    key: `"${prefix}Key" : `,
    createRevision: `\n"${prefix}CreateRevision" : `,
    modRevision: `\n"${prefix}ModRevision" : `,
    version: `\n"${prefix}Version" : `,
    value: `\n"${prefix}Value" : `,
    lease: `\n"${prefix}Lease" : `,
  };
}

const LABELS = { "": labelsOf(""), Prev: labelsOf("Prev") };
type Prefix = keyof typeof LABELS;

export function fieldsRow(
  out: OutputBuffer,
  prefix: Prefix,
  row: KeyValue | null,
  isHex: boolean,
): void {
  if (row === null) return;
  const labels = LABELS[prefix];
  writeQuoted(out.ascii(labels.key), row.key);
  out.ascii(labels.createRevision).ascii(`${row.createRevision}`);
  out.ascii(labels.modRevision).ascii(`${row.modRevision}`);
  out.ascii(labels.version).ascii(`${row.version}`);
  writeQuoted(out.ascii(labels.value), row.value);
  out
    .ascii(labels.lease)
    .ascii(isHex ? hex16(row.lease) : `${row.lease}`)
    .ascii("\n");
}

function* fieldsRows(
  out: OutputBuffer,
  prefix: Prefix,
  rows: readonly KeyValue[],
  isHex: boolean,
): Pieces {
  for (const row of rows) {
    fieldsRow(out, prefix, row, isHex);
    if (out.isFull) yield out.take();
  }
}

function optionalHeader(header: RangeResponse["header"], isHex: boolean): string {
  return header === null ? "" : headerFields(header, isHex);
}

export function* fieldsRange(out: OutputBuffer, answer: RangeResponse, isHex: boolean): Pieces {
  yield* fieldsRows(out.ascii(optionalHeader(answer.header, isHex)), "", answer.kvs, isHex);
  out.ascii(`"More" : ${answer.more}\n"Count" : ${answer.count}\n`);
}

export function fieldsPut(
  out: OutputBuffer,
  { header, prevKv }: PutResponse,
  isHex: boolean,
): Pieces {
  out.ascii(optionalHeader(header, isHex));
  return fieldsRows(out, "Prev", prevKv === null ? [] : [prevKv], isHex);
}

export function fieldsDelete(
  out: OutputBuffer,
  answer: DeleteRangeResponse,
  isHex: boolean,
): Pieces {
  out.ascii(`${optionalHeader(answer.header, isHex)}"Deleted" : ${answer.deleted}\n`);
  return fieldsRows(out, "Prev", answer.prevKvs, isHex);
}

export function* fieldsTxn(out: OutputBuffer, answer: TxnResponse, isHex: boolean): Pieces {
  out.ascii(`${optionalHeader(answer.header, isHex)}"Succeeded" : ${answer.succeeded}\n`);
  for (const one of answer.responses) yield* fieldsOp(out, one, isHex);
}

function fieldsOp(
  out: OutputBuffer,
  { response }: ResponseOp,
  isHex: boolean,
): Iterable<Uint8Array> {
  switch (response?.kind) {
    case "responseRange":
      return fieldsRange(out, response.value, isHex);
    case "responsePut":
      return fieldsPut(out, response.value, isHex);
    case "responseDeleteRange":
      return fieldsDelete(out, response.value, isHex);
    case "responseTxn":
      return fieldsTxn(out, response.value, isHex);
    default:
      return [];
  }
}
