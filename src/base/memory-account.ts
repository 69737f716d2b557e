/**
 * Counts the memory that one kind of call uses, and applies the rule that holds for all kinds:
 *
 * - A call waits while its connection has no room (`ConnectionShare`). Clients take turns.
 * - If a holder's client has stopped while other calls wait, the holder first frees what can be read again.
 * - A holder is evicted only if its client has stopped for a long time, and meanwhile no waiting call got its turn, or a
 *   compaction has waited for it.
 *
 * An account rejects nothing. A call that has begun may exceed the limit, because it would otherwise wait for itself.
 */
import { type Caller, FairQueue, type Share } from "./fair-queue.ts";

/** A call, or a connection, that waits for room. */
export interface Waiter {
  readonly caller: Caller & { readonly ended?: boolean };
  /**
   * Called once, when there is room or the caller has ended. It must count its bytes at once, or else all waiters would begin.
   */
  resume(): void;
  /** Absent if any free byte of the account is enough. */
  hasRoom?(): boolean;
  /**
   * Whether room would be of no use now, because the waiter's own client does not read. Only a waiter that has this method lets
   * later ones of its connection pass.
   */
  awaitsClient?(): boolean;
}

/** A call that keeps memory or old revisions for as long as its client takes to read or to send. */
export interface Holder {
  /** Changes whenever the client has finished a part. Null while the call waits for the member. */
  readonly progress: number | null;
  readonly heldBytes: number;
  readonly delaysCompaction?: boolean;
  /** Frees the memory of what can be read again, if it can. */
  setAside?(): void;
  /** Called while `delaysCompaction` is true. May read the remaining data, so that the compaction can continue. */
  onCompactionWaiting?(): void;
  /** Ends the call, and frees all that it holds. */
  evict(): void;
}

/** The client of a holder. */
export interface Reader {
  /** Changes whenever the client reads anything. A client that is merely slow is not evicted. */
  readonly readProgress: number;
}

interface Stall {
  readonly reader: Reader;
  progress: number | null;
  readProgress: number;
  /** For how long the client has finished no part. */
  stalledMs: number;
  /** For how long the client has read nothing, and for how much of that time a compaction has waited. */
  unreadMs: number;
  compactionMs: number;
  /** Doubles each time, so that a slow client does not make the member read the same data again and again. */
  setAsideMs: number;
}

/** The bytes of one client: see `ConnectionShare`. */
export interface ClientBytes {
  readonly key: string;
  bytes: number;
  /** The bytes of each connection that has any, by its address. */
  readonly connections: Map<string, number>;
}

/** The default of --grpc-keepalive-timeout, after which a silent client also loses its connection. */
const PATIENCE_MS = 20_000;
const SET_ASIDE_MS = 1_000;
/** For a holder whose client sends, and does not read. */
const NO_READER: Reader = { readProgress: 0 };
/** Stalls are measured in sweeps, so that a pause of this process does not count against clients. */
const SWEEP_MS = 500;
/** After so many waiters were asked in vain, they are asked again a millisecond later. */
const WAITERS_PER_MS = 100;

export class MemoryAccount {
  readonly bytesMax: number;
  /** The part of `bytesMax` that clients divide. If flow control slows them down, the rest is for what is already on its way. */
  readonly sharedBytesMax: number;
  bytes = 0;
  /** The clients that have bytes, by `clientOf`. */
  readonly clients: Map<string, ClientBytes> = new Map();
  readonly #patienceMs: number;
  readonly #slowedAtBytes: number;
  readonly #waiting = new FairQueue<Waiter>();
  readonly #holders = new Map<Holder, Stall>();
  /** How many waiters had no room when they were last asked, and whether all of them also waited for their own clients. */
  #passedCount = 0;
  #areAllAwaitingClients = false;
  /** For how long the account has been needed without resuming a waiter. */
  #stuckMs = 0;
  #isWakeScheduled = false;
  /** Runs only while there are waiters or holders. */
  #sweeper: NodeJS.Timeout | null = null;

  /** From `slowedAtBytes` on, the account's users slow clients down by flow control, so those clients wait for it too. */
  constructor(
    bytesMax: number,
    patienceMs: number = PATIENCE_MS,
    slowedAtBytes: number = Infinity,
  ) {
    this.#slowedAtBytes = slowedAtBytes;
    this.bytesMax = bytesMax;
    this.sharedBytesMax = Math.min(bytesMax, 2 * slowedAtBytes);
    this.#patienceMs = patienceMs;
  }

  get freeBytes(): number {
    return this.bytesMax - this.bytes;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Whether a call waits for nothing but this account. */
  get isNeeded(): boolean {
    if (this.bytes >= this.#slowedAtBytes) return true;
    return this.#waiting.size > 0 && !this.#areAllAwaitingClients;
  }

  heaviest(): Share | null {
    return this.#waiting.heaviest();
  }

  /** Counts `bytes` more, even beyond the limit, or fewer if negative. It must be a whole number. */
  add(bytes: number): void {
    this.bytes += bytes;
    if (bytes < 0) this.wake();
  }

  /** Resumes the waiter in a later iteration of the event loop. */
  wait(waiter: Waiter): void {
    this.#waiting.push(waiter.caller, waiter);
    this.#startSweeper();
    this.wake();
  }

  /** Asks the waiters again. That is deferred, because the caller may be in the middle of another call. */
  wake(): void {
    if (this.#waiting.size === 0 || this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    if (this.#passedCount < WAITERS_PER_MS) setImmediate(this.#resumeWaiters);
    else setTimeout(this.#resumeWaiters, this.#passedCount / WAITERS_PER_MS);
  }

  readonly #resumeWaiters = (): void => {
    this.#isWakeScheduled = false;
    const passed: Waiter[] = [];
    const blocked = new Set<Waiter>();
    const mayLeave = (waiter: Waiter): boolean => {
      if (blocked.has(waiter)) return false;
      if (waiter.awaitsClient !== undefined || this.#mayResume(waiter)) return true;
      blocked.add(waiter);
      return false;
    };
    for (let left = this.#waiting.size; left > 0; left--) {
      const waiter = this.#waiting.shiftIf(mayLeave);
      if (waiter === undefined) break;
      if (!this.#mayResume(waiter)) passed.push(waiter);
      else {
        if (waiter.caller.ended !== true) this.#stuckMs = 0;
        waiter.resume();
      }
    }
    for (const waiter of passed) this.#waiting.push(waiter.caller, waiter);
    this.#passedCount = passed.length + blocked.size;
    this.#areAllAwaitingClients =
      passed.length > 0 &&
      blocked.size === 0 &&
      passed.every((waiter) => waiter.awaitsClient?.() === true);
  };

  #mayResume(waiter: Waiter): boolean {
    return waiter.caller.ended === true || (waiter.hasRoom?.() ?? this.freeBytes > 0);
  }

  addHolder(holder: Holder, reader: Reader = NO_READER): void {
    const times = { stalledMs: 0, unreadMs: 0, compactionMs: 0, setAsideMs: SET_ASIDE_MS };
    this.#holders.set(holder, { reader, progress: null, readProgress: 0, ...times });
    this.#startSweeper();
  }

  removeHolder(holder: Holder): void {
    this.#holders.delete(holder);
  }

  #startSweeper(): void {
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  #sweep(): void {
    for (const waiter of this.#waiting.remove(({ caller }) => caller.ended === true))
      waiter.resume();
    this.wake();
    this.#stuckMs = this.isNeeded ? this.#stuckMs + SWEEP_MS : 0;
    for (const [holder, stall] of this.#holders) this.#check(holder, stall);
    if (this.#waiting.size > 0 || this.#holders.size > 0 || this.#sweeper === null) return;
    clearInterval(this.#sweeper);
    this.#sweeper = null;
  }

  #check(holder: Holder, stall: Stall): void {
    if (holder.delaysCompaction === true) holder.onCompactionWaiting?.();
    const { progress } = holder;
    const { readProgress } = stall.reader;
    if (progress === null || progress !== stall.progress) {
      Object.assign(stall, { progress, readProgress, stalledMs: 0, unreadMs: 0, compactionMs: 0 });
      return;
    }
    stall.stalledMs += SWEEP_MS;
    stall.unreadMs += SWEEP_MS;
    if (holder.delaysCompaction === true) stall.compactionMs += SWEEP_MS;
    if (readProgress !== stall.readProgress)
      Object.assign(stall, { readProgress, unreadMs: 0, compactionMs: 0 });
    const { heldBytes } = holder;
    const holdsUpCalls = this.isNeeded && heldBytes > 0;
    if (holdsUpCalls && stall.stalledMs >= Math.min(stall.setAsideMs, this.#patienceMs)) {
      holder.setAside?.();
      if (holder.heldBytes < heldBytes) {
        stall.setAsideMs *= 2;
        this.#stuckMs = 0;
      }
    }
    const callsMs = holdsUpCalls ? Math.min(stall.unreadMs, this.#stuckMs) : 0;
    if (Math.max(callsMs, stall.compactionMs) < this.#patienceMs) return;
    this.removeHolder(holder);
    holder.evict();
  }
}

/** One account for each kind of call, so that no kind waits for another. */
export class AccountsByKind {
  readonly #accounts = new Map<string, MemoryAccount>();
  readonly #open: () => MemoryAccount;

  constructor(open: () => MemoryAccount) {
    this.#open = open;
  }

  /** The bytes of the fullest account. */
  get bytes(): number {
    return Math.max(0, ...this.#accounts.values().map(({ bytes }) => bytes));
  }

  get waitingCount(): number {
    return this.#accounts.values().reduce((sum, { waitingCount }) => sum + waitingCount, 0);
  }

  of(kind: string): MemoryAccount {
    return this.#accounts.getOrInsertComputed(kind, this.#open);
  }
}
