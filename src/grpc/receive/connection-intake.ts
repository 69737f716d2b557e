/**
 * Decides when the requests of one connection may arrive and begin. A call begins once its lane has room in the account `calls`.
 * Until then, flow control keeps most of its request at the client, so the client waits instead of getting an error.
 *
 * HTTP/2 calls the amount that a client may send its window. DATA frames use it up, and the server returns it with WINDOW_UPDATE.
 * The initial window of the connection's streams has one of three sizes:
 *
 * | size | when | what waits for its turn |
 * | --- | --- | --- |
 * | `Intake.usualWindowBytes` | there is enough memory | nothing, or with many connections, messages beyond that size |
 * | `SMALL_WINDOW_BYTES` | the server or the connection is short of memory | large messages |
 * | 0 | many of the connection's calls wait | all unary requests |
 *
 * In its turn, a message is "admitted": it gets the window for all of its bytes, and room for them in the account `requests`. A
 * streaming call always gets a small window back, whatever the initial window is.
 *
 * Progress is judged by the connection, because a client on a slow link serves each of its streams only now and then.
 *
 * Despite its name, `stream.receivedBytes` is a balance: the bytes received, minus those granted with WINDOW_UPDATE. `heldBytes`
 * is the memory of the connection's unfinished messages, headers, and waiting calls. `missingBytes` is the part of a stream's
 * current message that the client has yet to send.
 */
import { assertDefined } from "../../base/assert.ts";
import type { Caller } from "../../base/fair-queue.ts";
import type { MemoryAccount, Waiter } from "../../base/memory-account.ts";
import type { NumberMap } from "../../base/number-map.ts";
import { ConnectionShare } from "../connection-share.ts";
import type { Engine, IterationEndListener } from "../engine.ts";
import { ConnectionError, ErrorCode } from "../frame.ts";
import {
  ASSURED_CALLS_BYTES,
  CONNECTION_WINDOW_BYTES,
  SMALL_WINDOW_BYTES,
  STREAM_WINDOW_BYTES,
} from "../limits.ts";
import type { ConnectionWriter } from "../send/connection-writer.ts";
import { writeInitialWindow, writeWindowUpdate } from "../send/control-frames.ts";
import type { Method } from "../service.ts";
import type { Stream } from "../stream.ts";
import { AdmittedMessages, roomBytesFor } from "./admitted-messages.ts";
import { fitsLastLimit } from "./intake.ts";
import { Lane, type Need } from "./lane.ts";

/** Bytes received between two checks of the memory in use. */
const CHECK_BYTES = 262_144;
/**
 * `sweep` sends a WINDOW_UPDATE as a sign of progress once this many bytes have arrived. An idle member sends fewer in a second,
 * and so is not woken by such updates.
 */
const PROGRESS_BYTES = 4_096;
/** If a connection holds more than this, its windows become small. */
const SHRINK_AT_HELD_BYTES = 8 * 1024 * 1024;
/** If this many of its streams wait, new streams get no window. */
const CLOSE_AT_WAITING = 256;
/** Windows grow only once they would suit more connections, so that they do not change with each one that comes and goes. */
const RAISE_LEEWAY = 1.25;
/** Admitted messages give up their room when their connection has been silent for this time. */
const STALL_MS = 1_000;

export class ConnectionIntake implements IterationEndListener {
  readonly caller: Caller;
  /** The connection's part of the account `calls`. */
  readonly share: ConnectionShare;
  readonly #engine: Engine;
  readonly #writer: ConnectionWriter;
  readonly #streams: Pick<NumberMap<Stream>, "values">;
  readonly #admitted: AdmittedMessages;
  /** In the order of their turns. The key is null for requests that are not gRPC. */
  readonly #lanes: Map<Method | null, Lane<Stream>> = new Map();
  /** Received since the last WINDOW_UPDATE for the connection; at most CONNECTION_WINDOW_BYTES. */
  #usedConnectionWindowBytes = 0;
  /** All DATA that was received, and the amount at which the memory in use is checked next. */
  #dataBytes = 0;
  #checkAtBytes: number = CHECK_BYTES;
  /** `#dataBytes` and the number of opened streams when progress was last checked. */
  #seenDataBytes = 0;
  #seenOpenedCount = 0;
  /** When the client last sent a part of a request, or got a window for one. */
  #progressAtMs = 0;
  /** When a sweep last found that no other client needed the memory of this connection's requests. */
  #unneededAtMs = 0;
  /** The server's SETTINGS_INITIAL_WINDOW_SIZE, which is the window with which each stream begins. */
  #initialWindowBytes: number = STREAM_WINDOW_BYTES;
  /**
   * The number of SETTINGS frames that the client has not acknowledged, starting with the one that opens the connection. Until it
   * has, it may use the old window.
   */
  #unacknowledgedSettings = 1;
  /** Whether admitted messages have stalled, and the client has yet to show that it still runs. It gets no room until then. */
  #seemsPaused = false;
  #waitingCount = 0;
  #isIterationEndScheduled = false;
  /** The accounts in whose queues the connection waits. */
  #awaited: readonly MemoryAccount[] = [];

  constructor(
    engine: Engine,
    writer: ConnectionWriter,
    streams: Pick<NumberMap<Stream>, "values">,
    caller: Caller,
  ) {
    this.caller = caller;
    this.share = new ConnectionShare(engine.intake.limits.calls, caller);
    this.#admitted = new AdmittedMessages(
      new ConnectionShare(engine.intake.limits.requests, caller),
    );
    this.#engine = engine;
    this.#writer = writer;
    this.#streams = streams;
  }

  get isWaiting(): boolean {
    return this.#waitingCount > 0;
  }

  /** The most that the client may have sent on a stream since the last WINDOW_UPDATE for it. */
  get streamBytesMax(): number {
    return this.#unacknowledgedSettings > 0 ? STREAM_WINDOW_BYTES : this.#initialWindowBytes;
  }

  #hasFullWindows(): boolean {
    return this.#initialWindowBytes === STREAM_WINDOW_BYTES;
  }

  laneFor(method: Method | null): Lane<Stream> {
    return this.#lanes.get(method) ?? this.#addLane(method);
  }

  #addLane(method: Method | null): Lane<Stream> {
    const isUnary = method?.kind === "unary";
    const awaitsOthers = isUnary && method.awaitsOthers === true;
    const share = awaitsOthers
      ? new ConnectionShare(this.#engine.intake.limits.lockWaiters, this.caller)
      : this.share;
    const lane = new Lane<Stream>(share, { isUnary, mayWait: method !== null && !awaitsOthers });
    this.#lanes.set(method, lane);
    return lane;
  }

  onSettingsAcknowledged(): void {
    if (this.#unacknowledgedSettings > 0) this.#unacknowledgedSettings--;
    if (this.#unacknowledgedSettings > 0 || !this.#seemsPaused) return;
    this.#seemsPaused = false;
    this.#checkData(this.#engine.clock.now());
    this.#scheduleIterationEnd();
  }

  /** Counts received DATA. The connection's window is always returned, because a renewal may be behind a large request. */
  onData(bytes: number, heldBytes: number): void {
    this.#usedConnectionWindowBytes += bytes;
    if (this.#usedConnectionWindowBytes > CONNECTION_WINDOW_BYTES) {
      throw new ConnectionError(ErrorCode.flowControlError, "more than the connection's window");
    }
    this.#dataBytes += bytes;
    if (this.#dataBytes >= this.#checkAtBytes) {
      this.#checkAtBytes = this.#dataBytes + CHECK_BYTES;
      const { intake } = this.#engine;
      if (intake.isMemoryShort) intake.shrinkWindows();
      else if (heldBytes >= SHRINK_AT_HELD_BYTES || !this.share.hasRoom)
        this.lowerWindows(SMALL_WINDOW_BYTES);
    }
    if (this.#usedConnectionWindowBytes >= CONNECTION_WINDOW_BYTES / 4)
      this.#returnConnectionWindow();
  }

  #returnConnectionWindow(): void {
    writeWindowUpdate(this.#writer.output, 0, this.#usedConnectionWindowBytes);
    this.#usedConnectionWindowBytes = 0;
    this.#writer.scheduleFlush();
  }

  /** Called for a new stream on which the client has more to send. */
  onOpened(stream: Stream): void {
    if (this.#initialWindowBytes === 0) this.review(stream);
  }

  /**
   * Decides whether the client may continue on this stream, or must wait for its turn. Called after the stream's call has handled
   * a DATA frame that was not the last, and whenever the stream's window may have become too small.
   */
  review(stream: Stream): void {
    const missingBytes = missingBytesOf(stream);
    // A stream between two messages needs no turn, even if the smaller windows have made its own negative.
    const fitsWindow = missingBytes === 0 || missingBytes <= this.#windowBytesOf(stream);
    const { isUnary, mayWait } = laneOf(stream);
    // A unary request keeps its room when it is complete, because it may have to wait for its call to begin.
    if ((isUnary || missingBytes > 0) && this.#admitted.covers(stream, missingBytes)) {
      if (missingBytes === 0) this.#maybeReturnStreamWindow(stream);
      else if (!fitsWindow) this.#widenStream(stream, wantedBytesOf(stream));
      return;
    }
    this.#endAdmission(stream);
    if (stream.isPaused) return;
    const isSmall = !isUnary && missingBytes <= SMALL_WINDOW_BYTES;
    if (this.#hasFullWindows() || fitsWindow || isSmall) {
      this.#setNeed(stream, null);
      this.#maybeReturnStreamWindow(stream);
    } else if (mayWait) this.#setNeed(stream, "window");
    else this.#widenStream(stream, wantedBytesOf(stream));
  }

  /** Returns how many more bytes the client may send on this stream. */
  #windowBytesOf(stream: Stream): number {
    return this.#initialWindowBytes - stream.receivedBytes;
  }

  #maybeReturnStreamWindow(stream: Stream): void {
    const usualBytes = Math.max(this.#initialWindowBytes, SMALL_WINDOW_BYTES);
    if (this.#windowBytesOf(stream) <= usualBytes / 2) this.#widenStream(stream, usualBytes);
  }

  /** Called when the stream's request has been passed on, and again when the stream has closed. */
  release(stream: Stream): void {
    this.#setNeed(stream, null);
    this.#endAdmission(stream);
  }

  #endAdmission(stream: Stream): void {
    if (this.#admitted.delete(stream) && this.isWaiting) this.#scheduleIterationEnd();
  }

  /** Makes a call wait whose request has arrived. `StreamConsumer.onTurn` begins it. */
  awaitTurn(stream: Stream): void {
    this.#setNeed(stream, "begin");
  }

  /** Counts `bytes` more for a running call, or fewer if negative. */
  countKept(stream: Stream, bytes: number): void {
    stream.keptBytes += bytes;
    const lane = laneOf(stream);
    lane.add(bytes);
    if (bytes < 0 && lane.isWaiting) this.#scheduleIterationEnd();
  }

  #setNeed(stream: Stream, need: Need | null): void {
    if (need === stream.need) return;
    this.#waitingCount += Number(need !== null) - Number(stream.need !== null);
    laneOf(stream).setNeed(stream, need);
    if (this.#waitingCount > 0) this.#scheduleIterationEnd();
    if (this.#waitingCount >= CLOSE_AT_WAITING) this.lowerWindows(0);
  }

  #scheduleIterationEnd(): void {
    if (!this.#isIterationEndScheduled) this.#engine.defer(this);
    this.#isIterationEndScheduled = true;
  }

  onIterationEnd(): void {
    this.#isIterationEndScheduled = false;
    this.#serveLanes(/* turnIn */ null);
  }

  /** Serves the lanes in rotation, until none can be served. `turnIn` is the account in which the connection has its turn. */
  #serveLanes(turnIn: MemoryAccount | null): void {
    const { calls, requests } = this.#engine.intake.limits;
    const hasCallsTurn = calls === turnIn || calls.waitingCount === 0;
    const hasRequestsTurn = requests === turnIn || requests.waitingCount === 0;
    for (let hasServed = true; hasServed;) {
      hasServed = false;
      for (const [method, lane] of this.#lanes) {
        if (!this.#maybeAdmit(lane, hasRequestsTurn) && !this.#maybeBegin(lane, hasCallsTurn))
          continue;
        this.#lanes.delete(method);
        this.#lanes.set(method, lane);
        hasServed = true;
      }
    }
    this.#maybeWaitIn(calls, (lane) =>
      lane.nextToBegin === undefined ? null : this.share.hasRoom,
    );
    this.#maybeWaitIn(requests, (lane) => this.#hasRoomToAdmit(lane));
  }

  #maybeBegin(lane: Lane<Stream>, hasTurn: boolean): boolean {
    const stream = lane.nextToBegin;
    if (stream === undefined || !(lane.isAssured || (hasTurn && this.share.hasRoom))) return false;
    this.release(stream);
    stream.consumer?.onTurn?.();
    return true;
  }

  #maybeAdmit(lane: Lane<Stream>, hasTurn: boolean): boolean {
    const stream = lane.nextToAdmit;
    if (stream === undefined || this.#seemsPaused) return false;
    const bytes = wantedBytesOf(stream);
    const roomBytes = roomBytesFor(stream);
    const isAssured =
      lane.reservedBytes + roomBytes < ASSURED_CALLS_BYTES &&
      fitsLastLimit(this.#admitted.share.account, roomBytes, /* isLight */ true);
    if (!isAssured && !(hasTurn && this.#hasRoomToAdmit(lane) === true)) return false;
    this.#setNeed(stream, null);
    this.#admitted.add(stream, bytes);
    this.#widenStream(stream, bytes);
    return true;
  }

  /** Returns null if the lane has no message to admit, or if that waits for this connection's own client. */
  #hasRoomToAdmit({ nextToAdmit: stream }: Lane<Stream>): boolean | null {
    if (stream === undefined || this.#seemsPaused || this.#admitted.isFull) return null;
    return this.#admitted.share.hasRoomFor(roomBytesFor(stream));
  }

  /** Waits for a turn in the account if a lane needs it. `hasRoom` returns null for a lane that does not. */
  #maybeWaitIn(account: MemoryAccount, hasRoom: (lane: Lane<Stream>) => boolean | null): void {
    if (!this.isWaiting || this.#awaited.includes(account)) return;
    const isUnneeded = (): boolean => this.#lanes.values().every((lane) => hasRoom(lane) === null);
    if (isUnneeded()) return;
    const waiter: Waiter = {
      caller: this.caller,
      hasRoom: () => this.#lanes.values().some((lane) => hasRoom(lane) === true) || isUnneeded(),
      resume: () => {
        this.#awaited = this.#awaited.filter((each) => each !== account);
        this.#engine.clock.expire();
        this.#serveLanes(account);
      },
    };
    this.#awaited = [...this.#awaited, account];
    account.wait(waiter);
  }

  /**
   * Called about once a second. Tells a slow client that its bytes arrive, checks unfinished messages, and adjusts the windows.
   */
  sweep(nowMs: number, heldBytes: number, openedCount: number): void {
    // On a slow link, a client's checks that the server is alive wait behind the client's own large message. The WINDOW_UPDATE
    // tells the client that its bytes still arrive.
    if (heldBytes > 0 && this.#usedConnectionWindowBytes >= PROGRESS_BYTES)
      this.#returnConnectionWindow();
    const { intake } = this.#engine;
    if (openedCount > this.#seenOpenedCount) this.#progressAtMs = nowMs;
    this.#seenOpenedCount = openedCount;
    this.#checkData(nowMs);
    if (heldBytes === 0 || !intake.limits.requests.isNeeded) this.#unneededAtMs = nowMs;
    this.#checkSilence(nowMs);
    if (this.#hasFullWindows() || this.#waitingCount > 0 || this.#unacknowledgedSettings > 0)
      return;
    const isMemoryShort =
      heldBytes >= SHRINK_AT_HELD_BYTES / 2 || intake.isMemoryShort || !this.share.hasRoom;
    const bytes = isMemoryShort ? SMALL_WINDOW_BYTES : intake.usualWindowBytes(RAISE_LEEWAY);
    if (bytes > this.#initialWindowBytes) this.#setInitialWindow(bytes);
  }

  #checkData(nowMs: number): void {
    if (this.#dataBytes === this.#seenDataBytes) return;
    this.#seenDataBytes = this.#dataBytes;
    this.#progressAtMs = nowMs;
    this.#admitted.restore();
  }

  /**
   * Keeps a silent connection from blocking others. Its unfinished messages soon give up their room. Their calls fail only once
   * what has arrived of them has slowed other clients down for `keepaliveTimeoutMs`.
   */
  #checkSilence(nowMs: number): void {
    if (nowMs - this.#progressAtMs >= STALL_MS && this.#admitted.suspend()) {
      // A paused client would later send all admitted messages at once. One that runs acknowledges these SETTINGS.
      if (!this.#seemsPaused) this.#setInitialWindow(this.#initialWindowBytes);
      this.#seemsPaused = true;
    }
    const neededMs = nowMs - Math.max(this.#progressAtMs, this.#unneededAtMs);
    if (neededMs < this.#engine.limits.keepaliveTimeoutMs) return;
    for (const stream of this.#streams.values()) {
      const awaitsServer = stream.isPaused || (stream.need !== null && !this.#seemsPaused);
      if (stream.remoteEnded || awaitsServer || stream.heldBytes === 0) continue;
      if (laneOf(stream).isUnary || missingBytesOf(stream) > 0) stream.consumer?.onOverdue();
    }
  }

  /** Called before the streams are closed. */
  close(): void {
    this.#engine.intake.close(this);
    for (const account of this.#awaited) account.wake();
  }

  /** Lowers the initial window, and checks for each open stream whether its message still fits. */
  lowerWindows(bytes: number): void {
    if (bytes >= this.#initialWindowBytes || !this.#engine.intake.isLimited) return;
    this.#setInitialWindow(bytes);
    for (const stream of this.#streams.values())
      if (!stream.remoteEnded && !stream.gone) this.review(stream);
  }

  #setInitialWindow(bytes: number): void {
    this.#initialWindowBytes = bytes;
    this.#unacknowledgedSettings++;
    writeInitialWindow(this.#writer.output, bytes);
    this.#writer.scheduleFlush();
  }

  /** Gives the stream a window of at least `windowBytes`. */
  #widenStream(stream: Stream, windowBytes: number): void {
    const bytes = windowBytes - this.#windowBytesOf(stream);
    if (bytes <= 0) return;
    writeWindowUpdate(this.#writer.output, stream.id, bytes);
    stream.receivedBytes -= bytes;
    this.#progressAtMs = this.#engine.clock.now();
    this.#writer.scheduleFlush();
  }
}

function laneOf(stream: Stream): Lane<Stream> {
  return assertDefined(stream.lane, "a stream that is served has a lane");
}

/** A unary request of which nothing has arrived lacks at least one byte. */
function missingBytesOf(stream: Stream): number {
  if (stream.bodyBytes === 0 && laneOf(stream).isUnary) return 1;
  return stream.consumer?.missingBytes ?? 0;
}

/** The window that the stream gets in its turn. */
function wantedBytesOf(stream: Stream): number {
  return Math.max(SMALL_WINDOW_BYTES, missingBytesOf(stream));
}
