/**
 * Implements an object store for backups in a cloud bucket. A `StoreDriver` makes the requests for one provider, such as S3. This
 * file adds deadlines, retries, resumed reads, and paging. An `Attempt` enforces the deadlines of one try.
 */
import { randomUUID } from "node:crypto";
import { sleep, systemTime } from "../process/time.ts";
import { backoffMs } from "../base/backoff.ts";
import { chunksOf } from "./chunks.ts";
import { partsOf } from "./parts.ts";
import { Attempt, type AttemptLimits, networkError, untilAborted } from "./store-attempt.ts";
import type { Checksum, Download, StoreDriver, StoredObject } from "./store-driver.ts";
import {
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  StoreError,
  checkKey,
  nullIfNotFound,
} from "./store.ts";

export interface StoreLimits extends AttemptLimits {
  /** The most attempts for one request. A read that has made progress starts counting again. */
  readonly attempts: number;
  /** The pause before the second attempt. It doubles with each further attempt. */
  readonly pauseMs: number;
}

/** The default limits. The pauses also give GKE's identity server the few seconds that it needs to learn of a new pod. */
export const STORE_LIMITS: StoreLimits = {
  connectMs: 10_000,
  idleMs: 60_000,
  attempts: 5,
  pauseMs: 500,
};
const PAUSE_MS_MAX = 10_000;
/** Timeout for deleting the parts of a failed upload. */
const DISCARD_MS = 10_000;
/** A listing fails after this many pages in a row without a new object. Stores send some while they skip deleted objects. */
const EMPTY_PAGES_MAX = 1_000;

/** A request of the driver. It gets the signal of one attempt, which also aborts when that attempt misses a deadline. */
type Work<T> = (signal: AbortSignal) => Promise<T>;

export class BucketStore implements ObjectStore {
  readonly #driver: StoreDriver;
  readonly #limits: StoreLimits;

  constructor(driver: StoreDriver, limits: StoreLimits = STORE_LIMITS) {
    this.#driver = driver;
    this.#limits = limits;
  }

  uri(key: string): string {
    return this.#driver.uri(key);
  }

  async probe(signal: AbortSignal, prefix = ""): Promise<void> {
    // A listing is used instead of HEAD, because only the body of a response tells wrong credentials from missing permissions.
    await this.#requestWithRetries(null, signal, (attemptSignal) =>
      this.#driver.list({ prefix, objectsMax: 1 }, attemptSignal),
    );
  }

  async put(key: string, body: AsyncIterable<Uint8Array>, options: PutOptions): Promise<number> {
    const { owner, signal } = options;
    const existing = await this.head(key, signal);
    if (existing !== null && existing.owner !== owner)
      throw new StoreError("conflict", `${this.uri(key)} exists and belongs to another backup`);
    const writeId = randomUUID();
    const upload = this.#driver.upload(key, { owner, writeId });
    // The generator yields the full parts. Its return value is the last part, which is shorter and may be empty.
    const parts = partsOf(body);
    try {
      let next = await untilAborted(signal, () => parts.next());
      while (next.done !== true) {
        // The source fills the next part while this one is sent.
        const part = next.value;
        const pending = parts.next();
        pending.catch(() => {}); // thrown when it is awaited
        await this.#requestWithRetries(key, signal, (attemptSignal) =>
          upload.add(part, attemptSignal),
        );
        next = await untilAborted(signal, () => pending);
      }
      const last = next.value;
      await this.#finishUpload(key, writeId, signal, (attemptSignal) =>
        upload.finish(last, attemptSignal),
      );
      return last.offset + last.bytes.length;
    } catch (thrown) {
      const discard: Work<void> = async (attemptSignal) => await upload.discard?.(attemptSignal);
      await this.#requestOnce(key, AbortSignal.timeout(DISCARD_MS), discard).catch(() => {});
      // An abort while waiting for the source arrives as the signal's bare reason, and still has to become a `StoreError`.
      throw signal.aborted && thrown === signal.reason
        ? this.#driver.explain(thrown, key, signal)
        : thrown;
    } finally {
      // Not awaited, because after a failure of the store, the source may stay busy for a long time.
      void parts.throw(new Error("the upload has ended")).catch(() => {});
    }
  }

  /**
   * Completes an upload. After a failure, `writeId` shows whether the object was written and only the response was lost. The
   * store would reject a second attempt in that case, because the upload is gone or the object is immutable.
   */
  async #finishUpload(
    key: string,
    writeId: string,
    signal: AbortSignal,
    finish: Work<void>,
  ): Promise<void> {
    const head: Work<StoredObject> = (attemptSignal) => this.#driver.head(key, attemptSignal);
    await this.#retry(signal, async () => {
      try {
        await this.#requestOnce(key, signal, finish);
      } catch (thrown) {
        const found = await this.#requestOnce(key, signal, head).catch(() => null);
        if (found?.writeId !== writeId) throw thrown;
      }
    });
  }

  /** Yields the bytes of an object. After a failure, the read resumes at the first byte that the caller has not received. */
  async *get(key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    checkKey(key);
    const progress = new ReadProgress(this.uri(key));
    for (let failures = 1; ; failures++) {
      const { offset } = progress;
      const attempt = new Attempt(this.#limits, signal);
      try {
        const download = await attempt.wait((attemptSignal) =>
          this.#driver.read(key, offset, attemptSignal),
        );
        download.body.on("error", () => {}); // the attempt reports it
        const chunks = chunksOf(download.body, (next) => attempt.wait(next));
        yield* progress.continueWith(download, chunks);
        break;
      } catch (thrown) {
        attempt.abandon(thrown);
        const error = this.#driver.explain(thrown, key, signal);
        // A connection that breaks after the last byte does no harm.
        if (progress.isComplete && error.kind === "unreachable") break;
        // An attempt that delivered bytes starts the count of failures again.
        if (progress.offset > offset) failures = 1;
        // If the read cannot resume, use up the attempts, so that the error is thrown.
        if (!progress.isResumable) failures = this.#limits.attempts;
        await this.#pauseOrThrow(error, failures, signal);
      } finally {
        // Only a complete read leaves its connection open for reuse. This block also runs when the caller stops reading.
        if (progress.isComplete) attempt.finish();
        else attempt.abandon();
      }
    }
    progress.verify();
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectInfo | null> {
    checkKey(key);
    const head: Work<ObjectInfo> = async (attemptSignal) => {
      const { bytes, owner, modifiedMs } = await this.#driver.head(key, attemptSignal);
      return { key, bytes, owner, modifiedMs };
    };
    return await this.#requestWithRetries(key, signal, head).catch(nullIfNotFound);
  }

  /** Asks only for the last byte, because some tiers charge for each byte that is read. */
  async checkReadable({ key, bytes }: ObjectInfo, signal: AbortSignal): Promise<void> {
    const { body } = await this.#requestWithRetries(key, signal, (attemptSignal) =>
      this.#driver.read(key, Math.max(0, bytes - 1), attemptSignal),
    );
    body.on("error", () => {}).destroy();
  }

  async *list(prefix: string, signal: AbortSignal): AsyncGenerator<ObjectInfo, void, undefined> {
    // These guard against a store that repeats objects, or whose pages go in a circle.
    const seenKeys = new Set<string>();
    const seenTokens = new Set<string>();
    let position: { readonly token?: string } = {};
    for (let emptyPages = 0; ; emptyPages++) {
      const query = { prefix, ...position };
      const page = await this.#requestWithRetries(null, signal, (attemptSignal) =>
        this.#driver.list(query, attemptSignal),
      );
      for (const object of page.objects) {
        if (seenKeys.has(object.key)) continue;
        seenKeys.add(object.key);
        emptyPages = 0;
        yield object;
      }
      if (page.next === null) return;
      if (seenTokens.has(page.next) || emptyPages >= EMPTY_PAGES_MAX)
        throw new StoreError(
          "failed",
          `${this.uri(prefix)}: the listing is incomplete: the store's pages do not advance after ${seenKeys.size} objects`,
        );
      seenTokens.add(page.next);
      position = { token: page.next };
    }
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    checkKey(key);
    await this.#requestWithRetries(key, signal, (attemptSignal) =>
      this.#driver.delete(key, attemptSignal),
    );
  }

  close(): void {
    this.#driver.close?.();
  }

  /** Runs a request with deadlines and retries. `key` is null if the request concerns the whole bucket. */
  async #requestWithRetries<T>(key: string | null, signal: AbortSignal, work: Work<T>): Promise<T> {
    return await this.#retry(signal, () => this.#requestOnce(key, signal, work));
  }

  async #requestOnce<T>(key: string | null, signal: AbortSignal, work: Work<T>): Promise<T> {
    const attempt = new Attempt(this.#limits, signal);
    try {
      return await attempt.wait(work);
    } catch (thrown) {
      throw this.#driver.explain(thrown, key, signal);
    } finally {
      attempt.finish();
    }
  }

  async #retry<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await work();
      } catch (thrown) {
        await this.#pauseOrThrow(thrown, failures, signal);
      }
    }
  }

  async #pauseOrThrow(thrown: unknown, failures: number, signal: AbortSignal): Promise<void> {
    const { attempts, pauseMs } = this.#limits;
    const isTransient =
      thrown instanceof StoreError && (thrown.kind === "unreachable" || thrown.kind === "failed");
    if (!isTransient || failures >= attempts) throw thrown;
    const backoff = { firstMs: pauseMs, longestMs: PAUSE_MS_MAX };
    await sleep(systemTime, backoffMs(backoff, failures, { next: Math.random }), signal);
  }
}

/** Joins several responses into the bytes of one version of an object. */
class ReadProgress {
  readonly #uri: string;
  #version: string | undefined;
  /** The size of the whole object. */
  #totalBytes: number | undefined;
  #checksum: Checksum | undefined;
  #isReplaced = false;
  /** The number of bytes that were passed to the caller. */
  offset = 0;

  constructor(uri: string) {
    this.#uri = uri;
  }

  get isComplete(): boolean {
    return this.offset === this.#totalBytes;
  }

  /**
   * Whether another request can continue the read. After the first byte, it must be sure to get the same version of the object.
   */
  get isResumable(): boolean {
    if (this.offset === 0) return true;
    return this.#version !== undefined && !this.#isReplaced && !this.isComplete;
  }

  verify(): void {
    if (this.#checksum?.matches() === false)
      throw new StoreError(
        "failed",
        `${this.#uri}: the bytes that arrived do not match the checksum`,
      );
  }

  /** Yields the bytes of a response that the caller has not received yet. Throws if the response does not complete the object. */
  async *continueWith(
    { version, contentLength, contentRange = "", checksum }: Download,
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    // The range looks like `bytes 100-199/200`. A store or proxy that ignores the requested range sends the whole object instead.
    const range = /(\d+)-\d+\/(\d+)/.exec(contentRange);
    const start = range?.[1] ?? 0;
    const total = range?.[2] ?? contentLength;
    if (this.offset === 0) {
      [this.#version, this.#checksum] = [version, checksum];
      this.#totalBytes = total === undefined ? undefined : Number(total);
    }
    this.#isReplaced = version !== this.#version;
    if (this.#isReplaced)
      throw new StoreError("failed", `${this.#uri} was replaced while it was read`);
    let chunkOffset = Number(start);
    if (chunkOffset > this.offset)
      throw new StoreError("failed", `${this.#uri}: byte ${this.offset} is not in ${contentRange}`);
    for await (const chunk of chunks) {
      // Skips the bytes that the caller already has, which may be the whole chunk.
      const fresh = chunk.subarray(this.offset - chunkOffset);
      chunkOffset += chunk.length;
      this.offset += fresh.length;
      this.#checksum?.update(fresh);
      if (fresh.length > 0) yield fresh;
    }
    this.#totalBytes ??= chunkOffset;
    if (!this.isComplete)
      throw networkError(
        "ECONNRESET",
        `the response ended at byte ${chunkOffset} of ${this.#totalBytes}`,
      );
  }
}
