/**
 * The service quorate.Log: sends the committed log to readers, such as standbys, from the write-ahead log's files. Along with the
 * entries go marks. A reader may give a name, and the log then keeps the entries that the reader has not acknowledged. A reader
 * may also send a ping, which is answered with the index of a linearizable read.
 *
 * Each stream is a `LogCall`. `#begin` checks the reader's request, and from then on `#pump` sends the entries, one message at a
 * time. `Phase` says what the stream waits for between two calls of `#pump`.
 *
 * A reader that is slow or paused costs the memory of one message, plus what `PACE` allows. If it falls behind the log's
 * oldest entry, it gets the response `gone`.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../../src/api/follow-errors.ts";
import {
  decodeLogRequest,
  encodeLogResponse,
  type LogMark,
  type LogOpen,
  type LogResponse,
} from "../../../../src/api/gen/log.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { type Pace, paceOf, type Producer } from "../../../../src/base/producer.ts";
import { Status, type StreamCall, type StreamReceiver } from "../../../../src/grpc/service.ts";
import type { Entry, Index } from "../../../../src/raft/types.ts";
import { EntryMemory } from "../../../../src/wal/reader.ts";
import type { LogStream } from "../../../replica/consensus/log-readers.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize, READ_ERRORS } from "../../../replica/consensus/propose.ts";
import { QUORATE_VERSION } from "../../../base/runtime/version.ts";
import { FIRST_ID_SEED } from "../../../replica/storage/member-ids.ts";
import type { LogContext } from "../context.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** The most data in one message. A larger entry has a message of its own. */
const MESSAGE_BYTES = 1024 * 1024;
/** While more is queued for the client, nothing is read from the log. */
const PACE = paceOf(1024 * 1024);
/** The default interval between messages to a reader that has caught up. Batching keeps it cheap while many clients write. */
const INTERVAL_MS = 10;
const INTERVAL_MS_MAX = 1_000;
/** The most pings of one stream that may wait for their answer. */
const PINGS_MAX = 64;
/** How many buffers of sent messages are kept for reuse, and the largest size that is kept. */
const SPARE_BUFFERS_MAX = 3;
const SPARE_BYTES_MAX = 2 * MESSAGE_BYTES;
const READER_NAME = /^[\w.-]{0,64}$/;

export function openLog(context: LogContext, call: StreamCall): StreamReceiver {
  return new LogCall(context, call);
}

/**
 * - `new`: the request `open` has not come yet, or waits until this member has caught up.
 * - `idle`: the reader has everything. The stream wakes when the member applies an entry or records a mark.
 * - `due`: the next message will be sent soon.
 * - `blocked`: the client has to read first.
 * - `loading`: the next entries are being read from the disk.
 */
type Phase = "new" | "idle" | "due" | "blocked" | "loading";

class LogCall implements StreamReceiver, LogStream, Producer {
  readonly pace: Pace = PACE;
  readonly #context: LogContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  #openRequest: LogOpen | null = null;
  #phase: Phase = "new";
  /** The index of the next entry to send. */
  #nextIndex = 0;
  /** Entries from `#nextIndex` on that were read from the log. */
  #entries: readonly Entry[] = [];
  readonly #memory = new EntryMemory();
  readonly #spareBuffers: Uint8Array[] = [];
  /** The index of the last mark that was sent. */
  #lastMarkIndex = 0;
  #sentAtMs = 0;
  #intervalMs = INTERVAL_MS;
  /** Delays the next message; null if none is delayed. */
  #timer: NodeJS.Timeout | null = null;
  #pendingPings = 0;
  /** When the reader last showed that it is alive. If there are too many streams, one that has long been silent is evicted. */
  heardAtMs = 0;

  constructor(context: LogContext, call: StreamCall) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
  }

  onMessage(message: Uint8Array): void {
    this.heardAtMs = performance.now();
    try {
      const { kind } = decodeLogRequest(message);
      switch (kind?.kind) {
        case "open":
          void this.#begin(kind.value).catch((error: unknown) => failWith(this.#call, error));
          break;
        case "ack":
          this.#acknowledge(kind.value.index);
          break;
        case "ping":
          this.#answerPing(kind.value.number);
          break;
        default:
          break; // from a newer client
      }
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  onHalfClose(): void {
    // The client still receives entries.
  }

  onClose(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#context.logReaders.delete(this);
  }

  onEvicted(): void {
    this.#call.end(Status.unavailable, "quorate: a silent reader of the log made room for another");
  }

  /** Called after each cycle of the Raft loop, which may have applied new entries. */
  onCycle(): void {
    if (this.#phase === "idle" && this.#hasUnsentEntries()) this.#pumpLater();
  }

  onMark(): void {
    if (this.#phase === "idle") this.#pumpLater();
  }

  /** Sends delayed entries at once. Called when any reader's ping is answered, because that reader then waits for the entries. */
  onPing(): void {
    const isDelayed = this.#timer !== null;
    if (isDelayed || (this.#phase === "idle" && this.#hasUnsentEntries())) this.#pumpSoon();
  }

  /** Schedules the next message for `#intervalMs` after the last one. */
  #pumpLater(): void {
    const waitMs = this.#sentAtMs + this.#intervalMs - performance.now();
    if (waitMs <= 0) {
      this.#pumpSoon();
      return;
    }
    this.#phase = "due";
    this.#timer = setTimeout(this.#pump, waitMs);
  }

  async #begin(open: LogOpen): Promise<void> {
    const { machine, identity, loop, wal } = this.#replica;
    if (this.#openRequest !== null) throw invalid("the stream was opened before");
    if (!READER_NAME.test(open.reader))
      throw invalid("a reader's name has up to 64 letters, digits, '-', '_' and '.'");
    this.#openRequest = open;
    if (open.maxDelayMs > 0) this.#intervalMs = Math.min(open.maxDelayMs, INTERVAL_MS_MAX);
    this.#assertNotFollowing();
    if (open.clusterId !== 0n && open.clusterId !== identity.clusterId) {
      fail(this.#call, API_ERRORS.clusterIdMismatch);
      return;
    }
    // This member catches up first in two cases:
    // - The reader asks for the oldest entry (`fromIndex` is 0). A new member has no log before its first snapshot.
    // - The reader has entries that are not applied here. It may come from a member that is ahead of this one.
    if (open.fromIndex === 0 || open.fromIndex > loop.applied + 1) await linearize(this.#replica);
    // A received snapshot counts as applied before the WAL is reset to continue after it. Wait for that reset.
    while (wal.isResetting) await new Promise<void>((resolve) => wal.afterAppends(resolve));
    if (this.#call.ended) return;
    const first = this.#firstIndex();
    this.#nextIndex = open.fromIndex === 0 ? first : open.fromIndex;
    this.#lastMarkIndex = this.#nextIndex - 1;
    if (this.#nextIndex < first) {
      this.#sendGone();
      return;
    }
    this.#checkHistory(open);
    if (!this.#tryRegister(open))
      throw new QuorateError("resourceExhausted", "too many readers of the log: close some");
    const { clusterId } = identity;
    const version = QUORATE_VERSION;
    this.#send({
      kind: "begin",
      value: {
        clusterId,
        firstIndex: this.#nextIndex,
        version,
        appliedIndex: machine.appliedIndex,
        beganEmpty: identity.idSeed === FIRST_ID_SEED,
        emptyAtUnixMs: this.#replica.origin.emptyAtMs,
      },
    });
    // A reader with `keepOnly` wants no entries from this member (see `#tryRegister`).
    if (open.keepOnly) this.#call.end(Status.ok, "");
    else this.#pumpSoon();
  }

  /**
   * Registers the reader's name, if it has one, so that the log keeps the entries from `#nextIndex` on. Then registers the
   * stream. Returns false if there are too many names or streams.
   */
  #tryRegister({ reader, keepOnly, copyMs }: LogOpen): boolean {
    const { logReaders } = this.#context;
    if (reader !== "" && !logReaders.begin(reader, this.#nextIndex - 1, performance.now(), copyMs))
      return false;
    // With `keepOnly`, the reader reads from another member, and only asks this one to keep the entries. It needs no stream.
    if (keepOnly) return true;
    return logReaders.add(this, performance.now());
  }

  /** Throws if this log does not continue what the reader has. The caller has caught up, so lag cannot explain a difference. */
  #checkHistory({ previousTerm }: LogOpen): void {
    const { wal, loop } = this.#replica;
    const previous = this.#nextIndex - 1;
    if (previous > loop.applied)
      throw otherHistory(`it ends at entry ${loop.applied}, and the reader has entry ${previous}`);
    const term = wal.term(previous as Index);
    if (previousTerm !== 0 && term !== null && term !== previousTerm)
      throw otherHistory(
        `entry ${previous} has term ${term}, and the reader's has term ${previousTerm}`,
      );
  }

  /** Throws while this cluster follows another one, as a standby does. Readers must then read the log of that cluster. */
  #assertNotFollowing(): void {
    if (!this.#replica.machine.following.isActive) return;
    const { code, text } = FOLLOW_ERRORS.logOfStandby;
    throw new QuorateError(code, text);
  }

  /**
   * Returns the oldest entry that readers can get. Entries from the time when this cluster followed another one are left out,
   * because they belong to that cluster's log.
   */
  #firstIndex(): number {
    const { wal, machine } = this.#replica;
    return Math.max(wal.firstIndex(), machine.following.record.endedIndex + 1);
  }

  /** Notes that the reader is alive and has everything up to `index`. With 0, it acknowledges nothing. */
  #acknowledge(index: number): void {
    const { logReaders } = this.#context;
    const name = this.#openRequest?.reader ?? "";
    if (name !== "") logReaders.acknowledge(name, index, performance.now());
  }

  #answerPing(number: number): void {
    const { logReaders } = this.#context;
    const { loop } = this.#replica;
    if (this.#pendingPings >= PINGS_MAX)
      throw new QuorateError("resourceExhausted", "too many pings wait for their answer");
    this.#pendingPings++;
    this.#acknowledge(0); // only notes that the reader is alive
    const unixMs = Date.now();
    loop.linearize({
      onReadable: () => {
        this.#pendingPings--;
        // Send delayed entries at once, because the reader will now wait for them.
        logReaders.onPing();
        const { revision } = this.#replica.machine.store;
        this.#send({ kind: "pong", value: { number, index: loop.applied, revision, unixMs } });
      },
      onReadFailure: (failure) => fail(this.#call, READ_ERRORS[failure]),
    });
  }

  #pumpSoon(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#phase = "due";
    setImmediate(this.#pump);
  }

  readonly #pump = (): void => {
    this.#timer = null;
    if (this.#call.ended) return;
    try {
      this.#assertNotFollowing();
      this.#call.pull(this);
    } catch (error) {
      failWith(this.#call, error);
    }
  };

  onWait(): void {
    this.#phase = "blocked";
  }

  onWaited(): void {
    // The reader has made room in the queue, which shows that it is alive.
    this.heardAtMs = performance.now();
    this.#pump();
  }

  /** Sends at most one message, and sets the phase that decides when `#pump` runs again. */
  produce(): void {
    // First try to get entries without waiting for the disk.
    if (this.#needsEntries()) {
      const isStillInLog = this.#readWithoutWaiting();
      if (!isStillInLog) return this.#sendGone();
    }
    // If that has found none, load them, and then start over.
    if (this.#needsEntries())
      this.#loadFromDisk().then(this.#pump, (error: unknown) => failWith(this.#call, error));
    else this.#sendNextMessage();
  }

  /** Sends the entries that were read, or a mark, if there is either. The stream then goes idle, unless more entries wait. */
  #sendNextMessage(): void {
    const { logReaders, logTimes } = this.#context;
    // The oldest mark that has not been sent. If its entries were sent earlier, it goes in a message without entries.
    const mark = logTimes.firstMarkFrom(this.#lastMarkIndex + 1);
    const hasMarkOfSentEntries = mark !== null && mark.index < this.#nextIndex;
    if (this.#entries.length === 0 && !hasMarkOfSentEntries) {
      this.#phase = "idle";
      return;
    }
    logReaders.sentBytes += this.#sendEntries(mark);
    this.#sentAtMs = performance.now();
    if (this.#entries.length > 0 || this.#hasUnsentEntries()) this.#pumpSoon();
    else this.#phase = "idle";
  }

  /**
   * Whether there are applied entries to send. Applied entries are durable here, except right after a snapshot. Then the WAL must
   * not be read until it has been reset to continue after the snapshot.
   */
  #hasUnsentEntries(): boolean {
    const { wal, loop } = this.#replica;
    return this.#nextIndex <= loop.applied && !wal.isResetting;
  }

  /** Whether there are entries to send, but none of them has been read yet. */
  #needsEntries(): boolean {
    return this.#entries.length === 0 && this.#hasUnsentEntries();
  }

  /** Reads the entries that are available without waiting for the disk. Returns false if the log no longer has the next entry. */
  #readWithoutWaiting(): boolean {
    if (this.#nextIndex < this.#firstIndex()) return false;
    const { wal, loop } = this.#replica;
    const end = (loop.applied + 1) as Index;
    const entries = wal.entriesNow(this.#nextIndex as Index, end, MESSAGE_BYTES, this.#memory);
    this.#entries = entries ?? [];
    return entries !== null;
  }

  async #loadFromDisk(): Promise<void> {
    const { wal, loop } = this.#replica;
    this.#phase = "loading";
    this.#entries = await wal.load(
      this.#nextIndex as Index,
      (loop.applied + 1) as Index,
      MESSAGE_BYTES,
    );
  }

  /**
   * Sends entries that were read, and returns their size. A message has at most one mark, and no entries beyond that mark. If
   * entries 10 to 20 were read, the message depends on `mark`:
   * - At 15: entries 10 to 15, and the mark. The other entries stay for the next message.
   * - At 8: only the mark.
   * - At 25, or null: all entries, and no mark.
   */
  #sendEntries(mark: LogMark | null): number {
    const firstIndex = this.#nextIndex;
    const endIndex =
      mark === null ? Number.POSITIVE_INFINITY : Math.max(mark.index + 1, firstIndex);
    const entries = this.#entries.slice(0, endIndex - firstIndex);
    this.#entries = this.#entries.slice(entries.length);
    this.#nextIndex += entries.length;
    // The mark goes with the message once all of its entries have been sent.
    const isMarked = mark !== null && mark.index < this.#nextIndex;
    if (isMarked) this.#lastMarkIndex = mark.index;
    const value = { firstIndex, entries: [...entries], mark: isMarked ? mark : null };
    this.#sendFromSpare(encodeLogResponse({ kind: { kind: "entries", value } }));
    return entries.reduce((sum, { data }) => sum + data.length, 0);
  }

  /** Sends a copy of the message. The copy's buffer is kept for a later message once the socket has sent it. */
  #sendFromSpare(message: Uint8Array): void {
    const { length } = message;
    let buffer = this.#spareBuffers.pop();
    if (buffer === undefined || buffer.length < length)
      buffer = new Uint8Array(2 ** Math.ceil(Math.log2(length)));
    buffer.set(message);
    const sent = buffer;
    const onSent = (): void => {
      if (this.#spareBuffers.length < SPARE_BUFFERS_MAX && sent.length <= SPARE_BYTES_MAX)
        this.#spareBuffers.push(sent);
    };
    this.#call.send({ parts: [buffer.subarray(0, length)], onSent });
  }

  #sendGone(): void {
    const { logReaders } = this.#context;
    const { logger } = this.#replica;
    const [reader, firstIndex] = [this.#openRequest?.reader ?? "", this.#firstIndex()];
    // The reader needs a new snapshot, so the entries that are left are of no use to it. An archiver would even resume with the
    // oldest of them, and lose its place again before it reaches that snapshot.
    if (logReaders.forgetIfBefore(reader, firstIndex)) {
      logger.warn(
        { reader, index: this.#nextIndex, firstIndex },
        "a reader needs entries that the log no longer has: make the reader faster, or free disk space",
      );
    }
    this.#send({ kind: "gone", value: { firstIndex } });
    this.#call.end(Status.ok, "");
  }

  #send(kind: LogResponse["kind"]): void {
    this.#call.send(encodeLogResponse({ kind }));
  }
}

function invalid(text: string): QuorateError {
  return new QuorateError("invalidArgument", `quorate: ${text}`);
}

function otherHistory(text: string): QuorateError {
  return new QuorateError("failedPrecondition", `quorate: the log has another history: ${text}`);
}
