/**
 * The admitted messages of one connection. Each has room for all its bytes in the account `requests`, from its admission until it
 * is passed to its service. So it never reaches a last limit, and while it arrives, it takes nothing from calls that could run.
 */
import type { ConnectionShare } from "../connection-share.ts";
import { CONNECTION_WINDOW_BYTES, SMALL_WINDOW_BYTES, UNBEGUN_CALL_BYTES } from "../limits.ts";
import type { Stream } from "../stream.ts";
import { fitsLastLimit } from "./intake.ts";

/** More room would not make a connection faster, because its window limits what is on the way. */
const CONNECTION_BYTES_MAX = 2 * CONNECTION_WINDOW_BYTES;

interface Admission {
  readonly roomBytes: number;
  /** The stream's `bodyBytes` once all admitted bytes have arrived. */
  readonly endBytes: number;
}

export class AdmittedMessages {
  readonly share: ConnectionShare;
  readonly #admissions: Map<Stream, Admission> = new Map();

  constructor(share: ConnectionShare) {
    this.share = share;
  }

  get isFull(): boolean {
    return this.share.bytes >= CONNECTION_BYTES_MAX;
  }

  /** Admits the next `bytes` of the stream. */
  add(stream: Stream, bytes: number): void {
    const roomBytes = roomBytesFor(stream);
    this.#admissions.set(stream, { roomBytes, endBytes: stream.bodyBytes + bytes });
    this.#reserve(stream, roomBytes);
  }

  /** Whether the next `bytes` of the stream are admitted. */
  covers(stream: Stream, bytes: number): boolean {
    const admission = this.#admissions.size === 0 ? undefined : this.#admissions.get(stream);
    return admission !== undefined && stream.bodyBytes + bytes <= admission.endBytes;
  }

  /** Returns whether the stream had an admitted message. */
  delete(stream: Stream): boolean {
    if (this.#admissions.size === 0 || !this.#admissions.delete(stream)) return false;
    this.#reserve(stream, 0);
    return true;
  }

  /** Frees the room of the unfinished messages, and returns whether any had room. Their windows cannot be taken back. */
  suspend(): boolean {
    const bytesBefore = this.share.bytes;
    for (const stream of this.#admissions.keys()) if (!stream.remoteEnded) this.#reserve(stream, 0);
    return this.share.bytes < bytesBefore;
  }

  /** Undoes `suspend` as far as the last limit allows. Otherwise each pause would let the connection have more on the way. */
  restore(): void {
    for (const [stream, { roomBytes }] of this.#admissions) {
      if (stream.remoteEnded || stream.reservedBytes > 0) continue;
      if (fitsLastLimit(this.share.account, roomBytes, /* isLight */ false))
        this.#reserve(stream, roomBytes);
    }
  }

  #reserve(stream: Stream, bytes: number): void {
    const change = bytes - stream.reservedBytes;
    const excessBefore = excessBytesOf(stream, 0);
    stream.reservedBytes = bytes;
    if (stream.lane !== null) stream.lane.reservedBytes += change;
    this.share.add(change);
    this.share.account.add(excessBytesOf(stream, 0) - excessBefore);
  }
}

/** The room that the stream needs to receive its message, or a small window of it, and then to wait for its call to begin. */
export function roomBytesFor({ heldBytes, consumer }: Stream): number {
  return heldBytes + Math.max(SMALL_WINDOW_BYTES, consumer?.unheldBytes ?? 0) + UNBEGUN_CALL_BYTES;
}

/** What the stream would hold beyond its room with `bytes` more. It counts in `requests` in addition to that room. */
export function excessBytesOf(stream: Stream, bytes: number): number {
  return Math.max(0, stream.heldBytes + bytes - stream.reservedBytes);
}
