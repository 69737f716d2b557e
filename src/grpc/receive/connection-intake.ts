/**
 * Flow control for requests: decides how much the client of one connection may send, which HTTP/2 calls its window. The
 * connection and each stream have a window. DATA frames use it up, and the server returns it with WINDOW_UPDATE.
 *
 * While there is enough memory, streams have the full `STREAM_WINDOW_BYTES`. The server returns window as data arrive, and no
 * request waits. When memory is short, streams have only `SMALL_WINDOW_BYTES`. Small requests still arrive at once. A large
 * message waits for its turn (`intake.ts`), and is then "admitted": it gets enough window for all of its bytes. So the client
 * waits instead of getting an error.
 *
 * Despite its name, `stream.receivedBytes` is a balance: the bytes received, minus those granted with WINDOW_UPDATE. It becomes
 * negative when an admission grants bytes in advance.
 *
 * `heldBytes` is the memory that the connection's unfinished messages and headers use. `missingBytes` is the part of a stream's
 * current message that the client has yet to send. `engine.intake` is the server's one `Intake`, which lets the connections take
 * turns. Frames are written to `writer.output`, and `writer.scheduleFlush` schedules the flush that sends them.
 */
import type { Caller } from "../../base/fair-queue.ts";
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
const SHRINK_AT_HELD_BYTES = 8 * 1024 * 1024;
/** After this time a connection may send its next large message even if other clients use all the memory. */
const WAIT_MS_MAX = 1_000;
/** An admitted message counts as stalled when none of its bytes have arrived for this time. */
const STALL_MS = 1_000;

/** A message for which the client has been given enough window to send all of it. */
interface AdmittedMessage {
  /** The bytes that were still missing at the admission. */
  readonly bytes: number;
  /** When the message was admitted. */
  readonly sinceMs: number;
  /** When `bodyBytes`, the number of bytes that have arrived, last changed. */
  progressAtMs: number;
  bodyBytes: number;
  /** Whether nothing has arrived for `STALL_MS`. Another message may then be admitted in its place. */
  stalled: boolean;
}

/** The receive windows of one connection. */
export class ConnectionIntake {
  readonly caller: Caller;
  readonly #engine: Engine;
  readonly #writer: ConnectionWriter;
  readonly #streams: Pick<NumberMap<Stream>, "values">;
  /** Received since the last WINDOW_UPDATE for the connection; at most CONNECTION_WINDOW_BYTES. */
  #usedConnectionWindowBytes = 0;
  /** Received since the last check of the memory in use. */
  #uncheckedBytes = 0;
  /** The server's SETTINGS_INITIAL_WINDOW_SIZE, which is the window with which each stream begins. */
  #initialWindowBytes: number = STREAM_WINDOW_BYTES;
  /**
   * The number of SETTINGS frames that the client has not acknowledged, starting with the one that opens the connection. Until it
   * has, it may use the old window.
   */
  #unacknowledgedSettings = 1;
  /** Streams whose message needs more window than they have, in order, each with the time at which it began to wait. */
  readonly #waiting: Map<Stream, number> = new Map();
  readonly #admitted: Map<Stream, AdmittedMessage> = new Map();
  /** Total size of the admitted messages that have not stalled. */
  #admittedBytes = 0;
  /** When a large message last got its window. */
  #lastAdmissionMs = Number.NEGATIVE_INFINITY;

  constructor(
    engine: Engine,
    writer: ConnectionWriter,
    streams: Pick<NumberMap<Stream>, "values">,
    caller: Caller,
  ) {
    this.caller = caller;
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
    return this.#unacknowledgedSettings > 0 ? STREAM_WINDOW_BYTES : this.#initialWindowBytes;
  }

  #hasFullWindows(): boolean {
    return this.#initialWindowBytes === STREAM_WINDOW_BYTES;
  }

  onSettingsAcknowledged(): void {
    if (this.#unacknowledgedSettings > 0) this.#unacknowledgedSettings--;
    // `shrinkWindows` does nothing while a SETTINGS frame is unacknowledged, so an earlier call may have had no effect.
    if (this.#engine.intake.isMemoryShort) this.shrinkWindows();
  }

  /** Counts received DATA. The connection's window is always returned, because a small request may be behind a large one. */
  onData(bytes: number, heldBytes: number): void {
    this.#usedConnectionWindowBytes += bytes;
    if (this.#usedConnectionWindowBytes > CONNECTION_WINDOW_BYTES) {
      throw new ConnectionError(ErrorCode.flowControlError, "more than the connection's window");
    }
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes >= CHECK_BYTES) {
      this.#uncheckedBytes = 0;
      const { intake } = this.#engine;
      // If the server is short of memory, the windows of all connections shrink. If only this connection holds too much, only its
      // own do. A server that is not `isLimited` never makes clients wait.
      if (intake.isMemoryShort) intake.shrinkWindows();
      else if (intake.isLimited && heldBytes >= SHRINK_AT_HELD_BYTES) this.shrinkWindows();
    }
    if (this.#usedConnectionWindowBytes >= CONNECTION_WINDOW_BYTES / 4)
      this.#returnConnectionWindow();
  }

  #returnConnectionWindow(): void {
    writeWindowUpdate(this.#writer.output, 0, this.#usedConnectionWindowBytes);
    this.#usedConnectionWindowBytes = 0;
    this.#writer.scheduleFlush();
  }

  /**
   * Called after the stream's call has handled a DATA frame that was not the last. Decides whether the client may continue on
   * this stream, or must wait for admission because windows are small and the rest of its message does not fit.
   */
  onDataHandled(stream: Stream): void {
    const missingBytes = stream.consumer?.missingBytes ?? 0;
    // A stream between two messages needs no admission, even if the smaller windows have made its own negative.
    const fitsWindow = missingBytes === 0 || missingBytes <= this.#windowBytesOf(stream);
    if (fitsWindow) this.#waiting.delete(stream);
    const admitted = this.#admitted.get(stream);
    if (admitted !== undefined) {
      // An admitted message already has all the window that it needs, so there is nothing to decide until it has arrived.
      const isStillArriving = missingBytes > 0 && fitsWindow;
      if (isStillArriving) return;
      this.#endAdmission(stream, admitted);
    }
    if (this.#hasFullWindows() || fitsWindow) this.#maybeReturnStreamWindow(stream);
    else this.#queueForAdmission(stream);
  }

  /** Returns how many more bytes the client may send on this stream. */
  #windowBytesOf(stream: Stream): number {
    return this.#initialWindowBytes - stream.receivedBytes;
  }

  #maybeReturnStreamWindow(stream: Stream): void {
    const isHalfUsed = stream.receivedBytes >= this.#initialWindowBytes / 2;
    if (isHalfUsed) this.#widenStream(stream, stream.receivedBytes);
  }

  #queueForAdmission(stream: Stream): void {
    if (this.#waiting.has(stream)) return;
    this.#waiting.set(stream, this.#engine.clock.now());
    this.#engine.intake.addWaiting(this);
  }

  /** Called when the client sends no more on this stream. */
  onEnded(stream: Stream): void {
    // A shortcut for the usual case. Streams wait only while windows are small, so this one neither waits nor is admitted.
    if (this.#hasFullWindows() && this.#admitted.size === 0) return;
    const admitted = this.#admitted.get(stream);
    if (admitted !== undefined) this.#endAdmission(stream, admitted);
    this.#waiting.delete(stream);
  }

  /**
   * Admits the first waiting message if `#mayAdmit` allows it, and returns whether it did. `roomBytes` is how many more bytes of
   * large messages the whole server accepts now.
   */
  admitNext(roomBytes: number): boolean {
    const [next] = this.#waiting;
    if (next === undefined) return false;
    const [stream, sinceMs] = next;
    const nowMs = this.#engine.clock.now();
    const missingBytes = stream.consumer?.missingBytes ?? 0;
    const hasWaitedLong = nowMs - Math.max(sinceMs, this.#lastAdmissionMs) >= WAIT_MS_MAX;
    if (!this.#mayAdmit(missingBytes, roomBytes, hasWaitedLong)) return false;
    this.#waiting.delete(stream);
    this.#lastAdmissionMs = nowMs;
    const windowBytes = this.#windowBytesOf(stream);
    if (missingBytes > windowBytes) this.#widenStream(stream, missingBytes - windowBytes);
    const { bodyBytes } = stream;
    const admitted = {
      bytes: missingBytes,
      sinceMs: nowMs,
      progressAtMs: nowMs,
      bodyBytes,
      stalled: false,
    };
    this.#admitted.set(stream, admitted);
    this.#countAdmitted(missingBytes);
    return true;
  }

  #mayAdmit(missingBytes: number, roomBytes: number, hasWaitedLong: boolean): boolean {
    // This connection has no admitted messages, or only stalled ones. It may then send a message of any size if there is any
    // room, and after a long wait even if there is none. So clients that never finish their messages cannot block the others.
    if (this.#admittedBytes === 0) return roomBytes > 0 || hasWaitedLong;
    const connectionBytesMax = LARGE_MESSAGES_BYTES / 2;
    return missingBytes <= roomBytes && this.#admittedBytes + missingBytes <= connectionBytesMax;
  }

  /**
   * Called about once a second. Tells a slow client that its bytes arrive. If windows are small, it also checks the admitted
   * messages while others wait, and restores the full windows when memory is no longer short.
   */
  sweep(nowMs: number, heldBytes: number): void {
    // On a slow link, a client's checks that the server is alive wait behind the client's own large message. The WINDOW_UPDATE
    // tells the client that its bytes still arrive.
    if (heldBytes > 0 && this.#usedConnectionWindowBytes >= PROGRESS_BYTES)
      this.#returnConnectionWindow();
    if (this.#hasFullWindows()) return;
    if (this.#waiting.size === 0) {
      const isMemoryShort =
        heldBytes >= SHRINK_AT_HELD_BYTES / 2 || this.#engine.intake.isMemoryShort;
      if (this.#admitted.size === 0 && !isMemoryShort) this.#restoreWindows();
      return;
    }
    this.#checkAdmitted(nowMs);
    // Even if nothing else happens, connections that have waited for `WAIT_MS_MAX` must get their turn.
    this.#engine.wake();
  }

  /**
   * Keeps slow messages from blocking those that wait. An admitted message that has stalled no longer counts against the limits.
   * If a message is still incomplete `keepaliveTimeoutMs` after its admission, its call fails.
   */
  #checkAdmitted(nowMs: number): void {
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
  }

  close(): void {
    this.#waiting.clear();
    this.#engine.intake.close(this);
    this.#admitted.clear();
    this.#countAdmitted(-this.#admittedBytes);
  }

  /** Makes the windows small, and checks for each open stream whether its message still fits. */
  shrinkWindows(): void {
    if (this.#initialWindowBytes === SMALL_WINDOW_BYTES || this.#unacknowledgedSettings > 0) return;
    this.#setInitialWindow(SMALL_WINDOW_BYTES);
    for (const stream of this.#streams.values())
      if (!stream.remoteEnded) this.onDataHandled(stream);
  }

  #restoreWindows(): void {
    if (this.#unacknowledgedSettings === 0) this.#setInitialWindow(STREAM_WINDOW_BYTES);
  }

  #setInitialWindow(bytes: number): void {
    this.#initialWindowBytes = bytes;
    this.#unacknowledgedSettings++;
    writeInitialWindow(this.#writer.output, bytes);
    this.#writer.scheduleFlush();
  }

  #widenStream(stream: Stream, bytes: number): void {
    writeWindowUpdate(this.#writer.output, stream.id, bytes);
    stream.receivedBytes -= bytes;
    this.#writer.scheduleFlush();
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
