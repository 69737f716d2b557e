/**
 * Lets all streams that have yet to send the same large events share one copy of them. Each stream may queue one response of any
 * size, so hundreds of unread streams would otherwise fill the memory. No stream waits for another.
 */
import { giveBuffer, takeBuffer } from "../../../src/base/buffer-pool.ts";
import type { StreamCall } from "../../../src/grpc/service.ts";
import { fieldBytes, writeField } from "../../../src/mvcc/watch/packed-events.ts";
import { revisionOfEvent } from "../../../src/mvcc/watch/watch-event.ts";

/** Beyond this many copies, the oldest is no longer offered to further streams. */
const COPIES_MAX = 1_024;
/** This much of the first event usually includes its key. */
const NAMING_BYTES = 256;

interface Copy {
  /** The events, as fields of a response. */
  readonly fields: Buffer;
  unsentCount: number;
}

/** The references are weak, because a stream that is reset never reports its response as sent. */
const copies = new Map<string, WeakRef<Copy>>();

/** Sends a response that consists of `head` and the events, which take `bytes` as fields. */
export function sendShared(
  call: StreamCall,
  head: Uint8Array,
  events: readonly Uint8Array[],
  bytes: number,
): void {
  const name = nameOf(events[0] as Uint8Array, bytes);
  const known = copies.get(name)?.deref();
  const isShared = known !== undefined && contains(known.fields, events);
  const copy = isShared ? known : addCopy(name, events, bytes);
  copy.unsentCount++;
  call.sendParts([Buffer.from(head), copy.fields]);
  call.onSent(() => {
    if (--copy.unsentCount > 0) return;
    if (copies.get(name)?.deref() === copy) copies.delete(name);
    giveBuffer(copy.fields);
  });
}

/** Equal events have the same name. Different events rarely do. */
function nameOf(first: Uint8Array, bytes: number): string {
  const start = Buffer.from(first.subarray(0, NAMING_BYTES)).toString("latin1");
  return `${revisionOfEvent(first)} ${bytes} ${start}`;
}

function contains(fields: Buffer, events: readonly Uint8Array[]): boolean {
  let end = 0;
  return events.every((event) => {
    end += fieldBytes(event);
    return fields.compare(event, 0, event.length, end - event.length, end) === 0;
  });
}

function addCopy(name: string, events: readonly Uint8Array[], bytes: number): Copy {
  const copy = { fields: takeBuffer(bytes).subarray(0, bytes), unsentCount: 0 };
  let at = 0;
  for (const event of events) at = writeField(copy.fields, at, event);
  copies.set(name, new WeakRef(copy));
  if (copies.size > COPIES_MAX) copies.delete(copies.keys().next().value as string);
  return copy;
}
