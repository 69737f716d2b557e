/**
 * Flow control for requests: decides how much the client of one connection may send, which HTTP/2 calls its window. The
 * connection and each stream have a window. DATA frames use it up, and the server returns it with WINDOW_UPDATE.
 *
 * While there is enough memory, streams have the full `STREAM_WINDOW_BYTES`. The server returns window as data arrive, and no
 * request waits. When memory is short, streams have only `SMALL_WINDOW_BYTES`. Small requests still arrive at once. A large
 * message waits for its turn (`intake.ts`), and is then "admitted": it gets enough window for all of its bytes. So the client
 * waits instead of getting an error.
 *
 * `heldBytes` is the memory that the connection's unfinished messages and headers use.
 */
import type { NumberMap } from "../../base/number-map.ts";
import { writeInitialWindow, writeWindowUpdate } from "../send/control-frames.ts";
import type { Engine } from "../engine.ts";
import { ConnectionError, ErrorCode } from "../frame.ts";
import {
  CONNECTION_WINDOW_BYTES,
  LARGE_MESSAGES_BYTES,
  STREAM_WINDOW_BYTES,
  SMALL_WINDOW_BYTES,
} from "../limits.ts";
import type { ConnectionWriter } from "../send/connection-writer.ts";
import type { Stream } from "../stream.ts";

/** Bytes received between two checks of the memory in use. */
const CHECK_BYTES = 262_144;
/**
 * `sweep` sends a WINDOW_UPDATE as a sign of progress once this many bytes have arrived. An idle member sends fewer in a second,
 * and so is not woken by such updates.
 */
const PROGRESS_BYTES = 4_096;
/** If a connection's unfinished messages and headers need more memory than this, its windows become small. */
const MEMORY_BYTES = 8 * 1024 * 1024;
/** After this time a connection may send its next large message even if other clients use all the memory. */
const WAIT_MS_MAX = 1_000;
/** An admitted message counts as stalled when none of its bytes have arrived for this time. */
const STALL_MS = 1_000;

/** A message for which the client has got the whole window. */
interface AdmittedMessage {
  readonly bytes: number;
  readonly sinceMs: number;
  /** When `bodyBytes`, the number of bytes that have arrived, last changed. */
  progressAtMs: number;
  bodyBytes: number;
  /** Nothing arrived for `STALL_MS`, so that another message may be sent in its place. */
  stalled: boolean;
}

/** The receive windows of one connection. */
export class ConnectionIntake {
  readonly #engine: Engine;
  readonly #writer: ConnectionWriter;
  readonly #streams: Pick<NumberMap<Stream>, "values">;
  /** Received since the last WINDOW_UPDATE for the connection; at most CONNECTION_WINDOW_BYTES. */
  #receivedBytes = 0;
  /** Received since the last check of the memory in use. */
  #uncheckedBytes = 0;
  /** The server's SETTINGS_INITIAL_WINDOW_SIZE. A stream's window is this minus its `receivedBytes`. */
  #initialBytes: number = STREAM_WINDOW_BYTES;
  /**
   * The number of SETTINGS frames that the client has not acknowledged, starting with the one that opens the connection. Until it
   * has, it may use the old window.
   */
  #unacknowledged = 1;
  /** Streams whose message needs more window than they have, in order, each with the time at which it began to wait. */
  readonly #waiting: Map<Stream, number> = new Map();
  readonly #admitted: Map<Stream, AdmittedMessage> = new Map();
  /** Total size of the admitted messages that have not stalled. */
  #admittedBytes = 0;
  /** When a large message last got its window. */
  #admittedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    engine: Engine,
    writer: ConnectionWriter,
    streams: Pick<NumberMap<Stream>, "values">,
  ) {
    this.#engine = engine;
    this.#writer = writer;
    this.#streams = streams;
    engine.intake.open(this);
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** The most that the client may have sent on a stream since the last WINDOW_UPDATE for it. */
  get streamBytesMax(): number {
    return this.#unacknowledged > 0 ? STREAM_WINDOW_BYTES : this.#initialBytes;
  }

  #hasFullWindows(): boolean {
    return this.#initialBytes === STREAM_WINDOW_BYTES;
  }

  onSettingsAcknowledged(): void {
    if (this.#unacknowledged > 0) this.#unacknowledged--;
    if (this.#engine.intake.isMemoryShort) this.shrinkWindows();
  }

  /** Counts received DATA. The connection's window is always returned, because a small request may be behind a large one. */
  onData(bytes: number, heldBytes: number): void {
    this.#receivedBytes += bytes;
    if (this.#receivedBytes > CONNECTION_WINDOW_BYTES) {
      throw new ConnectionError(ErrorCode.flowControlError, "more than the connection's window");
    }
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes >= CHECK_BYTES) {
      this.#uncheckedBytes = 0;
      const { intake } = this.#engine;
      if (intake.isMemoryShort) intake.shrinkWindows();
      else if (intake.isLimited && heldBytes >= MEMORY_BYTES) this.shrinkWindows();
    }
    if (this.#receivedBytes >= CONNECTION_WINDOW_BYTES / 4) this.#returnConnectionWindow();
  }

  #returnConnectionWindow(): void {
    writeWindowUpdate(this.#writer.output, 0, this.#receivedBytes);
    this.#receivedBytes = 0;
    this.#writer.touch();
  }

  /**
   * Called after the stream's call has handled a DATA frame that was not the last. Returns window to the stream, or makes the
   * stream wait for admission if windows are small and the rest of its message does not fit.
   */
  onTaken(stream: Stream): void {
    const missing = stream.consumer?.missingBytes ?? 0;
    const windowBytes = this.#initialBytes - stream.receivedBytes;
    const admitted = this.#admitted.get(stream);
    if (admitted !== undefined) {
      // The admitted message is still arriving, and already has all the window that it needs.
      if (missing > 0 && missing <= windowBytes) return;
      this.#endAdmission(stream, admitted);
    }
    if (this.#hasFullWindows() || missing <= windowBytes) {
      const isHalfUsed = stream.receivedBytes >= this.#initialBytes / 2;
      if (isHalfUsed) this.#widenStream(stream, stream.receivedBytes);
    } else if (!this.#waiting.has(stream)) {
      this.#waiting.set(stream, this.#engine.clock.now());
      this.#engine.intake.enter(this);
    }
  }

  /** Called when the client sends no more on this stream. */
  onEnded(stream: Stream): void {
    if (this.#hasFullWindows() && this.#admitted.size === 0) return;
    const admitted = this.#admitted.get(stream);
    if (admitted !== undefined) this.#endAdmission(stream, admitted);
    if (this.#waiting.delete(stream) && this.#waiting.size === 0) this.#engine.intake.leave(this);
  }

  /** Admits the first waiting message if it fits into `roomBytes`. Returns whether it did. */
  admitNext(roomBytes: number): boolean {
    const [next] = this.#waiting;
    if (next === undefined) return false;
    const [stream, sinceMs] = next;
    const nowMs = this.#engine.clock.now();
    const missing = stream.consumer?.missingBytes ?? 0;
    const hasWaitedLong = nowMs - Math.max(sinceMs, this.#admittedAtMs) >= WAIT_MS_MAX;
    if (!this.#mayAdmit(missing, roomBytes, hasWaitedLong)) return false;
    this.#waiting.delete(stream);
    this.#admittedAtMs = nowMs;
    const windowBytes = this.#initialBytes - stream.receivedBytes;
    if (missing > windowBytes) this.#widenStream(stream, missing - windowBytes);
    const { bodyBytes } = stream;
    const admitted = {
      bytes: missing,
      sinceMs: nowMs,
      progressAtMs: nowMs,
      bodyBytes,
      stalled: false,
    };
    this.#admitted.set(stream, admitted);
    this.#countAdmitted(missing);
    return true;
  }

  #mayAdmit(missing: number, roomBytes: number, hasWaitedLong: boolean): boolean {
    // A connection without an admitted message may send one of any size if there is any room, and after a long wait even if there
    // is none. So clients that never finish their messages cannot block the others.
    if (this.#admittedBytes === 0) return roomBytes > 0 || hasWaitedLong;
    const connectionBytesMax = LARGE_MESSAGES_BYTES / 2;
    return missing <= roomBytes && this.#admittedBytes + missing <= connectionBytesMax;
  }

  /**
   * Called about once a second. Restores the full windows when memory is no longer short. While other messages wait, an admitted
   * message that stalls no longer counts against the limits. If an admitted message is still incomplete after
   * `keepaliveTimeoutMs`, its call fails.
   */
  sweep(nowMs: number, heldBytes: number): void {
    // On a slow link, a client's checks that the server is alive wait behind the client's own large message. The WINDOW_UPDATE
    // tells the client that its bytes still arrive.
    if (heldBytes > 0 && this.#receivedBytes >= PROGRESS_BYTES) this.#returnConnectionWindow();
    if (this.#hasFullWindows()) return;
    if (this.#waiting.size === 0) {
      const isMemoryShort = heldBytes >= MEMORY_BYTES / 2 || this.#engine.intake.isMemoryShort;
      if (this.#admitted.size === 0 && !isMemoryShort) this.#restoreWindows();
      return;
    }
    for (const [stream, admitted] of this.#admitted) {
      if (stream.bodyBytes !== admitted.bodyBytes) {
        admitted.bodyBytes = stream.bodyBytes;
        admitted.progressAtMs = nowMs;
      } else if (!admitted.stalled && nowMs - admitted.progressAtMs >= STALL_MS) {
        admitted.stalled = true;
        this.#countAdmitted(-admitted.bytes);
      }
      if (nowMs - admitted.sinceMs >= this.#engine.limits.keepaliveTimeoutMs) {
        stream.consumer?.onOverdue();
      }
    }
    // Even if nothing else happens, connections that have waited for `WAIT_MS_MAX` must get their turn.
    this.#engine.wake();
  }

  close(): void {
    this.#waiting.clear();
    this.#engine.intake.close(this);
    this.#admitted.clear();
    this.#countAdmitted(-this.#admittedBytes);
  }

  /** Makes the windows small, and checks for each open stream whether its message still fits. */
  shrinkWindows(): void {
    if (this.#initialBytes === SMALL_WINDOW_BYTES || this.#unacknowledged > 0) return;
    this.#setInitial(SMALL_WINDOW_BYTES);
    for (const stream of this.#streams.values()) if (!stream.remoteEnded) this.onTaken(stream);
  }

  #restoreWindows(): void {
    if (this.#unacknowledged === 0) this.#setInitial(STREAM_WINDOW_BYTES);
  }

  #setInitial(bytes: number): void {
    this.#initialBytes = bytes;
    this.#unacknowledged++;
    writeInitialWindow(this.#writer.output, bytes);
    this.#writer.touch();
  }

  #widenStream(stream: Stream, bytes: number): void {
    writeWindowUpdate(this.#writer.output, stream.id, bytes);
    stream.receivedBytes -= bytes;
    this.#writer.touch();
  }

  #endAdmission(stream: Stream, { bytes, stalled }: AdmittedMessage): void {
    this.#admitted.delete(stream);
    if (!stalled) this.#countAdmitted(-bytes);
  }

  #countAdmitted(bytes: number): void {
    this.#admittedBytes += bytes;
    this.#engine.intake.countAdmitted(bytes);
  }
}
