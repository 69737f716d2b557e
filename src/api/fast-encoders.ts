/**
 * Hand-written protobuf encoders of the most frequent responses. They copy parts that are already encoded, such as stored
 * key-value pairs, and write the same bytes as the generated encoders of these messages.
 *
 * `Writer` writes backwards, from the last byte to the first. So each function writes the fields in descending order, the header
 * last, and lists from their end. The number before each value is the field's tag: field number * 8 + wire type. For
 * example, 24 is the integer in field 3, and 18 is the bytes in field 2. As always in protobuf, zeros are left out.
 *
 * Each `encode…` function returns a view of the shared output buffer, which is valid until anything else is encoded.
 */
import { appendResponseHeader, responseHeader } from "./gen/header.ts";
import { openWriter, Writer } from "./writer.ts";

/** The tag of the field `header` in every response. */
const HEADER_TAG = 1 * 8 + 2;
/** The tag of the field `range_response` in a RangeStreamResponse. */
const RANGE_RESPONSE_TAG = 1 * 8 + 2;

/** The fields cluster_id and member_id of a response header. They never change, so they are encoded once. */
export class HeaderIds {
  readonly encoded: Uint8Array;

  constructor(clusterId: bigint, memberId: bigint) {
    const writer = new Writer();
    appendResponseHeader(writer, responseHeader({ clusterId, memberId }));
    // Copies the bytes out of the writer's buffer. A Buffer's own `slice` would return a view.
    this.encoded = Uint8Array.prototype.slice.call(writer.finish());
  }
}

/** Writes the field `header` of a response. */
export function appendHeader(
  writer: Writer,
  ids: HeaderIds,
  revision: number,
  raftTerm: number,
): void {
  const sizeBefore = writer.size;
  if (raftTerm !== 0) writer.int(32, raftTerm);
  if (revision !== 0) writer.int(24, revision);
  writer.raw(ids.encoded);
  writer.wrap(HEADER_TAG, sizeBefore);
}

/** Writes the field `header` of a response inside a TxnResponse, which has only the revision. */
export function appendNestedHeader(writer: Writer, revision: number): void {
  const sizeBefore = writer.size;
  if (revision !== 0) writer.int(24, revision);
  writer.wrap(HEADER_TAG, sizeBefore);
}

/** Writes all fields of a RangeResponse except the header. `kvs` are encoded mvccpb.KeyValue messages. */
export function appendRangeBody(
  writer: Writer,
  kvs: readonly Uint8Array[],
  more: boolean,
  count: number,
): void {
  if (count !== 0) writer.int(32, count);
  if (more) writer.bool(24, true);
  for (let at = kvs.length - 1; at >= 0; at--) writer.bytes(18, kvs[at] as Uint8Array);
}

/** Writes all fields of a PutResponse except the header. `previous` is an encoded mvccpb.KeyValue; null leaves it out. */
export function appendPutBody(writer: Writer, previous: Uint8Array | null): void {
  if (previous !== null) writer.bytes(18, previous);
}

/** Writes all fields of a DeleteRangeResponse except the header. */
export function appendDeleteRangeBody(
  writer: Writer,
  deleted: number,
  previous: readonly Uint8Array[],
): void {
  for (let at = previous.length - 1; at >= 0; at--) writer.bytes(26, previous[at] as Uint8Array);
  if (deleted !== 0) writer.int(16, deleted);
}

export interface HeaderFields {
  readonly ids: HeaderIds;
  readonly revision: number;
  readonly raftTerm: number;
}

export function encodeRangeResponseRaw(
  header: HeaderFields,
  kvs: readonly Uint8Array[],
  more: boolean,
  count: number,
): Uint8Array {
  const writer = openWriter();
  appendRangeBody(writer, kvs, more, count);
  appendHeader(writer, header.ids, header.revision, header.raftTerm);
  return writer.finish();
}

/**
 * Encodes the beginning of a RangeStreamResponse. The caller sends the encoded `kvs` fields, which take `rowsBytes` bytes, after
 * it. `end` is null except in the last message of the stream.
 */
export function encodeRangeStreamHead(
  rowsBytes: number,
  end: { readonly header: HeaderFields; readonly more: boolean; readonly count: number } | null,
): Uint8Array {
  const writer = openWriter();
  if (end !== null) {
    appendRangeBody(writer, [], end.more, end.count);
    appendHeader(writer, end.header.ids, end.header.revision, end.header.raftTerm);
  }
  // Starts the field `range_response`, whose length includes what the caller sends. `int` can write it, since a length is a
  // varint.
  writer.int(RANGE_RESPONSE_TAG, writer.size + rowsBytes);
  return writer.finish();
}

export function encodePutResponseRaw(
  header: HeaderFields,
  previous: Uint8Array | null,
): Uint8Array {
  const writer = openWriter();
  appendPutBody(writer, previous);
  appendHeader(writer, header.ids, header.revision, header.raftTerm);
  return writer.finish();
}

export function encodeLeaseKeepAliveResponseRaw(
  header: HeaderFields,
  id: bigint,
  ttl: number,
): Uint8Array {
  const writer = openWriter();
  if (ttl !== 0) writer.int(24, ttl);
  if (id !== 0n) writer.id(16, id);
  appendHeader(writer, header.ids, header.revision, header.raftTerm);
  return writer.finish();
}

/** Encodes a WatchResponse with events. `events` are encoded mvccpb.Event messages. */
export function encodeWatchEventsRaw(
  header: HeaderFields,
  watchId: number | bigint,
  events: readonly Uint8Array[],
  fragment: boolean,
): Uint8Array {
  const writer = openWriter();
  for (let at = events.length - 1; at >= 0; at--) writer.bytes(90, events[at] as Uint8Array);
  if (fragment) writer.bool(56, true);
  if (typeof watchId === "bigint") writer.id(16, watchId);
  else if (watchId !== 0) writer.int(16, watchId);
  appendHeader(writer, header.ids, header.revision, header.raftTerm);
  return writer.finish();
}
