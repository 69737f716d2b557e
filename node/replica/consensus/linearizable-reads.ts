/**
 * Batches linearizable reads for `raft-loop.ts`. All reads that arrive in one cycle of that loop share a read index, which is the
 * commit index that the member must apply before it serves them (Ongaro's thesis, section 6.4).
 *
 * A batch moves from `#collecting` to `#awaitingIndex` when its read index is requested, and to `#confirmed` when the index
 * arrives. If the leader is lost before that, the batch moves to `#awaitingLeader`, and later requests a new read index. That is
 * always correct, since none of its reads has been served yet.
 */
import { assertDefined } from "../../../src/base/assert.ts";
import { NumberMap } from "../../../src/base/number-map.ts";
import type { Index } from "../../../src/raft/types.ts";
import type { ReadTimes } from "../../base/stats/request-trace.ts";

export type ReadFailure = "timedOut" | "stopped" | "stalled";

export interface ReadWaiter {
  /** Called once the read may be served. `times` are those of the whole batch. */
  onReadable(times: ReadTimes): void;
  onReadFailure(failure: ReadFailure): void;
  /** Set by a waiter that wants to know when the member has caught up, however long that takes. */
  readonly outlastsStall?: true;
  /** Called before `onReadable`, as soon as a quorum has confirmed the leader. */
  onConfirmed?(): void;
}

/** Reads that share a read index. Each of the `ReadTimes` is 0 until the batch reaches that stage. */
interface Batch extends ReadTimes {
  waiters: ReadWaiter[];
  readonly deadline: number;
  /** True once the batch is counted as slow. */
  slow: boolean;
}

interface Confirmed {
  readonly index: Index;
  readonly batch: Batch;
}

/** A read index that takes longer than this counts as slow. etcd warns at the same threshold. */
const SLOW_MS = 500;

export class LinearizableReads {
  readonly #timeoutMs: number;
  #collecting: Batch | null = null;
  /** Batches that were sent to Raft, by request number. Each batch keeps its own deadline. */
  #awaitingIndex = new NumberMap<readonly Batch[]>();
  /** Batches that lost their leader and wait for the next one. */
  #awaitingLeader: Batch[] = [];
  /** Batches that wait until their index is applied. Indexes ascend. */
  #confirmed: Confirmed[] = [];
  #nextRequest = 1;
  #stopped = false;
  /** Batches that got no read index before their deadline, or before the member stopped. */
  failedCount = 0;
  /** Batches that waited longer than `SLOW_MS` for their read index. */
  slowCount = 0;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Batches that wait for a read index, or for a leader. */
  get waitingCount(): number {
    let count = this.#awaitingLeader.length + (this.#collecting === null ? 0 : 1);
    for (const batches of this.#awaitingIndex.values()) count += batches.length;
    return count;
  }

  add(waiter: ReadWaiter, now: number): void {
    if (this.#stopped) {
      waiter.onReadFailure("stopped");
      return;
    }
    this.#collecting ??= {
      waiters: [],
      deadline: now + this.#timeoutMs,
      askedAtMs: 0,
      confirmedAtMs: 0,
      readableAtMs: 0,
      slow: false,
    };
    this.#collecting.waiters.push(waiter);
  }

  /** Combines all waiting batches into one read request and returns its number; null if no batch waits. */
  takeUnsent(now: number): number | null {
    const batches = this.#awaitingLeader;
    if (this.#collecting !== null) batches.push(this.#collecting);
    if (batches.length === 0) return null;
    this.#collecting = null;
    this.#awaitingLeader = [];
    for (const batch of batches) if (batch.askedAtMs === 0) batch.askedAtMs = now;
    const request = this.#nextRequest++;
    this.#awaitingIndex.set(request, batches);
    return request;
  }

  /** Keeps the batches of a request that Raft could not confirm. They are requested again once there is a leader. */
  hold(request: number): void {
    const batches = this.#awaitingIndex.get(request);
    if (batches === undefined) return;
    this.#awaitingIndex.delete(request);
    this.#awaitingLeader.push(...batches);
  }

  /**
   * Records the read index that Raft has confirmed for a request. Returns how long the request's oldest batch has waited, in
   * milliseconds, or null if no batch waits for this request any more.
   */
  confirm(request: number, index: Index, now: number): number | null {
    const batches = this.#awaitingIndex.get(request);
    if (batches === undefined) return null; // timed out, or requested again under another number
    this.#awaitingIndex.delete(request);
    let longest = 0;
    for (const batch of batches) {
      batch.confirmedAtMs = now;
      longest = Math.max(longest, now - batch.askedAtMs);
      this.#confirmed.push({ index, batch });
      for (const waiter of batch.waiters) waiter.onConfirmed?.();
    }
    return longest;
  }

  /** Serves the reads that wait for an index up to `applied`. */
  release(applied: Index, now: number): void {
    let served = 0;
    while (served < this.#confirmed.length) {
      const next = assertDefined(
        this.#confirmed[served],
        "the queue of confirmed reads has no hole",
      );
      if (next.index > applied) break;
      served++;
      next.batch.readableAtMs = now;
      for (const waiter of next.batch.waiters) waiter.onReadable(next.batch);
    }
    if (served > 0) this.#confirmed = this.#confirmed.slice(served);
  }

  /**
   * Fails the confirmed reads that began by `beganByMs`, because they wait for entries that this member does not apply. Their
   * clients can retry, and be served by another member.
   */
  failStalled(beganByMs: number): void {
    for (const { batch } of this.#confirmed) {
      if (batch.deadline - this.#timeoutMs > beganByMs) continue;
      const { waiters } = batch;
      batch.waiters = waiters.filter((waiter) => waiter.outlastsStall === true);
      for (const waiter of waiters)
        if (waiter.outlastsStall !== true) waiter.onReadFailure("stalled");
    }
    this.#confirmed = this.#confirmed.filter(({ batch }) => batch.waiters.length > 0);
  }

  /** Fails the batches that have no read index by their deadline, and counts the slow ones. */
  expire(now: number): void {
    for (const [request, batches] of this.#awaitingIndex.entries()) {
      const remaining = batches.filter((batch) => this.#keepUnlessLate(batch, now));
      if (remaining.length === 0) this.#awaitingIndex.delete(request);
      else if (remaining.length < batches.length) this.#awaitingIndex.set(request, remaining);
    }
    this.#awaitingLeader = this.#awaitingLeader.filter((batch) => this.#keepUnlessLate(batch, now));
    const collecting = this.#collecting;
    if (collecting === null) return;
    // A waiter may add a read as soon as it learns of the failure. That read must start a new batch.
    this.#collecting = null;
    if (this.#keepUnlessLate(collecting, now)) this.#collecting = collecting;
  }

  stop(): void {
    this.#stopped = true;
    const batches = [...this.#awaitingIndex.values()].flat().concat(this.#awaitingLeader);
    if (this.#collecting !== null) batches.push(this.#collecting);
    for (const batch of batches) this.#fail(batch, "stopped");
    for (const { batch } of this.#confirmed) {
      for (const waiter of batch.waiters) waiter.onReadFailure("stopped");
    }
    this.#awaitingIndex = new NumberMap();
    this.#awaitingLeader = [];
    this.#confirmed = [];
  }

  /** Returns whether the batch may keep waiting. Fails it if its deadline has passed, and counts it once if it is slow. */
  #keepUnlessLate(batch: Batch, now: number): boolean {
    if (!batch.slow && batch.askedAtMs > 0 && now - batch.askedAtMs >= SLOW_MS) {
      batch.slow = true;
      this.slowCount++;
    }
    if (batch.deadline > now) return true;
    this.#fail(batch, "timedOut");
    return false;
  }

  #fail(batch: Batch, failure: ReadFailure): void {
    this.failedCount++;
    for (const waiter of batch.waiters) waiter.onReadFailure(failure);
  }
}
