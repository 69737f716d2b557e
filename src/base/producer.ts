/**
 * How a response is made only once there is room for it. A `Producer` declares what its next response needs, and the writer of
 * its call (src/grpc/send/response-writer.ts) decides when that is.
 */
import type { MemoryAccount } from "./memory-account.ts";

/** How far a stream may get ahead of its client. */
export interface Pace {
  /** A producer waits while more than this is queued for its call, and until at most `resumeBytes` are. */
  readonly queuedBytesMax: number;
  readonly resumeBytes: number;
  /** Replaces this pace while the connection is congested, or else busy: see `Room`. */
  readonly ifCongested?: Pace;
  readonly ifBusy?: Pace;
}

/** A response is made only when nothing is queued. On a congested connection, a stream that its client reads still gets on. */
export const ONE_AT_A_TIME: Pace = { queuedBytesMax: 0, resumeBytes: 0 };

/** The pace that waits above `queuedBytesMax`, and resumes at half of it. */
export function paceOf(queuedBytesMax: number): Pace {
  return { queuedBytesMax, resumeBytes: queuedBytesMax / 2 };
}

/** What a producer may size its response by. The values are always current. */
export interface Room {
  /**
   * The largest message that should be sent now. There is no limit while the connection has room in the account for unsent bytes.
   * Otherwise it is what the client can receive at once.
   */
  readonly bytes: number;
  /** Whether the connection has reached its limit of queued bytes for this kind of call (unary or streaming). */
  readonly isCongested: boolean;
  /** Whether several MiB are queued for this kind of call on the connection. */
  readonly isBusy: boolean;
  /**
   * Counts about `bytes` as queued while they are read, at most until the call ends. Otherwise any number of slow reads could
   * begin before the first of them takes room. A negative number takes bytes back.
   */
  reserve(bytes: number): void;
}

/** What a stream keeps until its client reads. The writer ends the stream if the client has stopped, and others need that. */
export interface Stake {
  readonly account: MemoryAccount;
  readonly heldBytes: number;
  readonly delaysCompaction?: boolean;
}

/** The writer checks the needs in the order of these fields. One that is absent needs no wait. */
export interface Producer {
  /** With "connection", the producer waits in line with the other calls while its connection is congested. */
  readonly pace?: Pace | "connection" | null;
  /** The response needs this much `Room.bytes`. It is read only while there is a limit. */
  readonly neededBytes?: number;
  /** The connection needs room for `accountBytes` in this account, unless `isExempt`. The producer counts them itself. */
  readonly account?: MemoryAccount | null;
  readonly accountBytes?: number;
  /** Asked only if the account has no room. */
  isExempt?(): boolean;
  /** What the stream keeps while it waits for its pace. */
  readonly stake?: Stake | null;
  /** Makes the response, or begins to. */
  produce(room: Room): void;
  /** Called instead of `produce` when a wait begins. */
  onWait?(): void;
  /**
   * Called when the wait is over, although other calls may have taken the room again. Without this method, the writer checks the
   * needs anew. If the call ends meanwhile, only a wait for `account` is ever over.
   */
  onWaited?(): void;
}
