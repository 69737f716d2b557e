/**
 * The flow control of one call's responses, for gRPC, the JSON API, and forwarding alike. The writer decides when a `Producer`
 * may make its response, reserves memory for what is being read, pulls the parts of long messages, and has a stream evicted whose
 * client has stopped. It knows its transport only as an `Outlet`.
 *
 * A message that is at hand bypasses the writer, so a call has none until it pulls or writes.
 */
import type { Holder, Reader } from "../../base/memory-account.ts";
import type { Pace, Producer, Room, Stake } from "../../base/producer.ts";
import { ConnectionShare } from "../connection-share.ts";
import type { Framing, LongMessage, LongReply, MessagePart } from "../service.ts";
import type { Backlog } from "./backlog.ts";
import { UNREAD } from "./lost-reply.ts";
import type { UnsentShare } from "./unsent-share.ts";

/** A call that has a queue of its own. It calls the writer's `onQueueShrunk` and `close`. */
export interface Outlet extends Framing {
  /** What is queued for the calls of this kind on the connection. Null if the call does not share its queue. */
  readonly backlog: Backlog | null;
  /** Null if the call's bytes count in no account. */
  readonly unsent: UnsentShare | null;
  /** The bytes that were sent, and that the transport has not taken yet. */
  readonly unreadBytes: number;
  /** How much more the client has agreed to receive. */
  readonly windowBytes: number;
  /** See `Reader`. While the call only waits for its turn on the connection, reading another call counts too. */
  readonly readProgress: number;
  /** The backlog has shrunk, although nothing was sent. */
  onReservationEnded?(): void;
  /** Code of the service has thrown. */
  onThrown(error: unknown): void;
}

/** See `Room.isBusy`. */
const BUSY_BYTES = 8 * 1024 * 1024;
/** The next part of a long message is read once at most this is still queued, so that the socket stays busy meanwhile. */
const PART_RESUME_BYTES = 64 * 1024;

interface QueueWait {
  readonly resumeBytes: number;
  readonly resume: () => void;
}

export class ResponseWriter implements Room, Holder, Reader {
  /** The size of the part of a long message that the outlet has read last. It is reserved until the outlet reads the next. */
  partBytes = 0;
  readonly #outlet: Outlet;
  /** The call whose responses are written. That is the outlet, unless the outlet only carries the call. */
  readonly #call: Framing;
  #reservedBytes = 0;
  #producerWait: QueueWait | null = null;
  #partWait: QueueWait | null = null;
  /** The callbacks that wait in the connection's backlog, where a producer and a long message may both be. */
  #connectionWaits: Set<() => void> | null = null;
  #stake: Stake | null = null;
  #partsRead = 0;

  constructor(outlet: Outlet, call: Framing) {
    this.#outlet = outlet;
    this.#call = call;
  }

  /** A peer has one connection for many clients, so a call that it has forwarded is limited by that connection's backlog. */
  get bytes(): number {
    if (this.#isCarried) return this.isCongested ? 0 : Infinity;
    const { unsent, unreadBytes, windowBytes } = this.#outlet;
    return unsent?.roomFor(unreadBytes === 0 ? windowBytes : 0) ?? Infinity;
  }

  get isCongested(): boolean {
    return this.#outlet.backlog?.hasBackpressure === true;
  }

  get isBusy(): boolean {
    return (this.#outlet.backlog?.bytes ?? this.#outlet.unreadBytes) >= BUSY_BYTES;
  }

  get awaitsConnection(): boolean {
    return (this.#connectionWaits?.size ?? 0) > 0;
  }

  get progress(): number | null {
    return this.#producerWait !== null || this.#awaitsClient() ? this.#partsRead : null;
  }

  get readProgress(): number {
    return this.#outlet.readProgress + (this.#call.reportedReads ?? 0);
  }

  get heldBytes(): number {
    return this.#stake?.heldBytes ?? 0;
  }

  get delaysCompaction(): boolean {
    return this.#stake?.delaysCompaction === true;
  }

  get #isCarried(): boolean {
    return this.#call !== this.#outlet;
  }

  /** See `ServerCall.pull`. */
  pull(producer: Producer): void {
    const wait = this.#outlet.ended ? null : this.#findWait(producer);
    if (wait === null) return producer.produce(this);
    wait(
      this.#guarded(() => {
        if (producer.onWaited === undefined) this.pull(producer);
        else producer.onWaited();
      }),
    );
    producer.onWait?.();
  }

  /** See `UnaryCall.write` and `StreamCall.write`. */
  write(source: LongReply | LongMessage): void {
    if ("parts" in source) return void this.#writeMessage(source);
    source.account.addHolder(source, this);
    this.#call.replyInParts(source);
  }

  reserve(estimatedBytes: number): void {
    const outlet = this.#outlet;
    if (outlet.ended) return;
    const bytes = Math.trunc(estimatedBytes);
    this.#reservedBytes += bytes;
    if (outlet.backlog !== null) outlet.backlog.expectedBytes += bytes;
    outlet.unsent?.add(bytes);
    if (bytes < 0) outlet.onReservationEnded?.();
  }

  evict(): void {
    this.#call.end(UNREAD.status, UNREAD.text);
  }

  onQueueShrunk(): void {
    const { unreadBytes } = this.#outlet;
    const partWait = this.#partWait;
    if (partWait !== null && unreadBytes <= partWait.resumeBytes) {
      this.#partWait = null;
      partWait.resume();
    }
    const wait = this.#producerWait;
    if (wait === null || unreadBytes > wait.resumeBytes) return;
    this.#producerWait = null;
    wait.resume();
  }

  /** Drops all waits and reservations. The outlet calls this just before it counts as ended. */
  close(): void {
    if (this.#reservedBytes > 0) this.reserve(-this.#reservedBytes);
    this.#producerWait = this.#partWait = null;
    this.#connectionWaits?.forEach((wait) => this.#outlet.backlog?.forget(wait));
    this.#hold(null);
  }

  /** Returns null if the producer's needs are met, and otherwise a function that waits for the first one that is not. */
  #findWait(producer: Producer): ((resume: () => void) => void) | null {
    const { pace = null } = producer;
    if (pace === "connection") {
      if (this.isCongested) return this.#awaitConnection.bind(this);
    } else if (pace !== null) {
      const { queuedBytesMax, resumeBytes } = this.#paceNow(pace);
      if (this.#outlet.unreadBytes > queuedBytesMax)
        return this.#awaitQueue.bind(this, resumeBytes, producer.stake ?? null);
    }
    const roomBytes = this.bytes;
    const neededBytes = roomBytes < Infinity ? (producer.neededBytes ?? 0) : 0;
    if (neededBytes > Math.max(0, roomBytes)) return this.#awaitRoom.bind(this, neededBytes);
    const { account = null, accountBytes = 0 } = producer;
    if (account === null) return null;
    const share = new ConnectionShare(account, this.#call);
    if (share.hasRoomFor(accountBytes) || producer.isExempt?.() === true) return null;
    return share.awaitRoom.bind(share, accountBytes);
  }

  #paceNow(pace: Pace): Pace {
    if (pace.ifCongested !== undefined && this.isCongested) return pace.ifCongested;
    return pace.ifBusy !== undefined && this.isBusy ? pace.ifBusy : pace;
  }

  #awaitQueue(resumeBytes: number, stake: Stake | null, resume: () => void): void {
    if (stake !== null) this.#hold(stake);
    const release = (): void => {
      if (stake !== null) this.#hold(null);
      resume();
    };
    this.#producerWait = { resumeBytes, resume: release };
  }

  #awaitConnection(resume: () => void): void {
    const waits = (this.#connectionWaits ??= new Set());
    const wait = (): void => {
      waits.delete(wait);
      resume();
    };
    waits.add(wait);
    this.#outlet.backlog?.onDrained(wait);
  }

  /** Calls back in the client's turn, once `this.bytes` has reached `bytes`. */
  #awaitRoom(bytes: number, resume: () => void): void {
    if (this.#isCarried) return this.#awaitConnection(resume);
    const outlet = this.#outlet;
    outlet.unsent?.account.wait({
      caller: outlet,
      hasRoom: () => this.bytes >= bytes,
      awaitsClient: () => this.#awaitsClient(),
      resume: () => (outlet.ended ? undefined : resume()),
    });
  }

  /** Whether nothing more can be sent until the client reads. */
  #awaitsClient(): boolean {
    return this.#outlet.windowBytes <= 0 || this.#outlet.unsent?.isSocketFull === true;
  }

  #hold(stake: Stake | null): void {
    this.#stake?.account.removeHolder(this);
    this.#stake = stake;
    stake?.account.addHolder(this, this);
  }

  /** Never rejects, and may never settle if the call ends. */
  async #writeMessage(message: LongMessage): Promise<void> {
    if (this.#outlet.ended) return;
    this.#hold(message.stake);
    const parts = message.parts.map((part) => ({ ...part, read: () => this.#readPart(part) }));
    let isWritten = true;
    try {
      await (this.#call.sendInParts?.({ bytes: message.bytes, parts }) ?? this.#sendWhole(message));
    } catch {
      isWritten = false;
    }
    this.#releasePart();
    this.#hold(null);
    this.#guarded(() => message.onDone(isWritten))();
  }

  async #readPart(part: MessagePart): Promise<Uint8Array> {
    this.#releasePart();
    if (this.#outlet.unreadBytes > PART_RESUME_BYTES)
      await new Promise<void>((resume) => {
        this.#partWait = { resumeBytes: PART_RESUME_BYTES, resume };
      });
    await this.#takeRoom(part.bytes);
    this.partBytes = part.bytes;
    this.#partsRead++;
    return await part.read();
  }

  #releasePart(): void {
    this.reserve(-this.partBytes);
    this.partBytes = 0;
  }

  async #sendWhole(message: LongMessage): Promise<void> {
    await this.#takeRoom(message.bytes);
    const parts: Uint8Array[] = [];
    try {
      for (const part of message.parts) {
        this.#partsRead++;
        parts.push(await part.read());
      }
    } finally {
      this.reserve(-message.bytes);
    }
    this.#call.send({ parts });
  }

  /** Resolves once `bytes` are reserved. Never settles if the call ends. */
  #takeRoom(bytes: number): Promise<void> {
    // The room is taken in the callback itself, because all waiting calls would otherwise see the same room.
    return new Promise((resolve) => {
      const take = (): void => {
        if (this.#outlet.ended) return;
        if (this.bytes < bytes) return this.#awaitRoom(bytes, take);
        this.reserve(bytes);
        resolve();
      };
      take();
    });
  }

  #guarded(run: () => void): () => void {
    return () => {
      try {
        run();
      } catch (error) {
        this.#outlet.onThrown(error);
      }
    };
  }
}
