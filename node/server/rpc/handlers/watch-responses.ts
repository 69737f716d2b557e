/**
 * Sends the events of a watcher, in one response or in several. There are two ways to divide the events:
 * - Parts are ordinary, complete responses that are small enough to be cheap for grpc-go, which etcd's Go client uses.
 * - Fragments are etcd's way to send a very large response to a client that has asked for them. The client joins them again.
 */
import { encodeWatchEventsRaw, type HeaderFields } from "../../../../src/api/fast-encoders.ts";
import { giveBuffer, takeBuffer } from "../../../../src/base/buffer-pool.ts";
import type { StreamCall } from "../../../../src/grpc/service.ts";
import { type Chunk, fieldBytes, writeField } from "../../../../src/mvcc/watch/packed-events.ts";
import { revisionOfEvent } from "../../../../src/mvcc/watch/watch-event.ts";
import type { WatchId, WatchResponseContent } from "../../../../src/mvcc/watch/watcher.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** A fragment may exceed the maximum request size by this, as in etcd. */
const FRAGMENT_OVERHEAD_BYTES = 512 * 1024;
/**
 * The most bytes of events that fit, with the header, into a message of 32 KiB. For a larger message, grpc-go takes a buffer of 1
 * MiB and clears all of it, which costs as much as eight small messages.
 */
const SMALL_BYTES_MAX = 32 * 1024 - 128;
/** A response up to this size is split into small messages. A larger one is cheaper for the client as one message. */
const SPLIT_BYTES_MAX = 8 * SMALL_BYTES_MAX;
/**
 * Responses of at least this size use a pooled buffer. They often have to wait for the client, and a copy would then
 * allocate new memory.
 */
const POOLED_BYTES_MIN = 128 * 1024;

type Events = readonly Uint8Array[];

export function sendEvents(
  replica: Replica,
  call: StreamCall,
  { watchId, revision, events, fragment: wantsFragments, isLive }: WatchResponseContent,
): void {
  const bytes = bytesOf(events);
  // Only a live watcher, which gets the newest events, receives parts. A watcher that is catching up gets the store's current
  // revision in its headers, while a part has the revision of its last event. With the store at revision 900 and the watcher at
  // 100, parts would make its headers go back and forth: 900, 120, 900.
  const isSplit = isLive === true && bytes > SMALL_BYTES_MAX && bytes <= SPLIT_BYTES_MAX;
  const parts = isSplit ? smallParts(events) : null;
  if (parts !== null) {
    for (const part of parts) {
      // As in etcd, a header tells a live watcher that it has all events up to that revision. So only the last part may have the
      // store's revision.
      const isLast = part === parts.at(-1);
      const headerRevision = isLast ? revision : revisionOfEvent(part.at(-1) as Uint8Array);
      call.send(
        encodeWatchEventsRaw(replica.header(headerRevision), watchId, part, /* fragment */ false),
      );
    }
    return;
  }
  const header = replica.header(revision);
  if (!wantsFragments) return sendResponse(call, header, watchId, events, /* fragment */ false);
  const fragments = toFragments(replica, events, ({ length }) => length);
  for (const part of fragments)
    sendResponse(call, header, watchId, part, /* fragment */ part !== fragments.at(-1));
}

/** One message with events of a large revision. They are its last field, so their chunks follow the head. */
export interface PackedMessage {
  readonly head: Uint8Array;
  readonly chunks: readonly Chunk[];
}

/** Like `sendEvents`, but only returns the messages for the chunks of `PackedEvents`. */
export function packedMessagesOf(
  replica: Replica,
  { watchId, revision, fragment: wantsFragments }: WatchResponseContent,
  all: readonly Chunk[],
): PackedMessage[] {
  const fragments = wantsFragments ? toFragments(replica, all, ({ bytes }) => bytes) : [all];
  return fragments.map((chunks) => {
    const isFragment = chunks !== fragments.at(-1);
    const head = encodeWatchEventsRaw(replica.header(revision), watchId, [], isFragment);
    return { head: Buffer.from(head), chunks };
  });
}

/** Divides events, or chunks of them, into fragments. One that is larger than a fragment gets a fragment of its own. */
function toFragments<Piece>(
  { config }: Replica,
  pieces: readonly Piece[],
  sizeOf: (piece: Piece) => number,
): (readonly Piece[])[] {
  const fragmentBytesMax = config.maxRequestBytes + FRAGMENT_OVERHEAD_BYTES;
  const fragments: (readonly Piece[])[] = [];
  let from = 0;
  let fragmentBytes = 0;
  for (const [at, piece] of pieces.entries()) {
    if (at > from && fragmentBytes + sizeOf(piece) > fragmentBytesMax) {
      fragments.push(pieces.slice(from, at));
      from = at;
      fragmentBytes = 0;
    }
    fragmentBytes += sizeOf(piece);
  }
  fragments.push(pieces.slice(from));
  return fragments;
}

function bytesOf(events: Events): number {
  let bytes = 0;
  for (const event of events) bytes += fieldBytes(event);
  return bytes;
}

/**
 * Splits the events into parts of at most `SMALL_BYTES_MAX`. Returns null if one event is larger, or if a part would end within a
 * revision, because a client must get the events of a revision together.
 */
function smallParts(events: Events): Events[] | null {
  const parts: Events[] = [];
  let from = 0;
  let bytes = 0;
  for (let at = 0; at < events.length; at++) {
    const event = events[at] as Uint8Array;
    const size = fieldBytes(event);
    if (size > SMALL_BYTES_MAX) return null;
    bytes += size;
    if (bytes <= SMALL_BYTES_MAX) continue;
    if (revisionOfEvent(event) === revisionOfEvent(events[at - 1] as Uint8Array)) return null;
    parts.push(events.slice(from, at));
    from = at;
    bytes = size;
  }
  parts.push(events.slice(from));
  return parts;
}

function sendResponse(
  call: StreamCall,
  header: HeaderFields,
  watchId: WatchId,
  events: Events,
  fragment: boolean,
): void {
  const bytes = bytesOf(events);
  if (bytes < POOLED_BYTES_MIN) {
    call.send(encodeWatchEventsRaw(header, watchId, events, fragment));
    return;
  }
  // The events are the last field, so they can be appended to a response that was encoded without them.
  const head = encodeWatchEventsRaw(header, watchId, [], fragment);
  const message = takeBuffer(head.length + bytes);
  message.set(head);
  let at = head.length;
  for (const event of events) at = writeField(message, at, event);
  call.send({ parts: [message.subarray(0, at)], onSent: () => giveBuffer(message) });
}
