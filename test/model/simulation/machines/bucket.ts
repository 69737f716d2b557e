/** The bucket of an object store. It has a clock of its own, and its requests take time, fail, or lose their replies. */
import type { Prng } from "../../../../src/base/prng.ts";
import type { Schedule } from "../clock.ts";
import { exponential, pick } from "../../../support/random.ts";
import { EPOCH_MS, type Machine } from "./machine.ts";

/** Mean time of a request, and of its reply, while the store is well. */
export const BUCKET_DELAY_MS = 5;

export interface BucketObject {
  readonly bytes: Buffer;
  readonly owner: string;
  readonly writeId: string;
  readonly modifiedMs: number;
}

export class Bucket {
  readonly #schedule: Schedule;
  readonly #random: Prng;
  readonly objects: Map<string, BucketObject>;
  /** Added to the store's clock. */
  wallOffsetMs = 0;
  delayMs: number = BUCKET_DELAY_MS;
  /** The share of the requests that fail without an effect. */
  failureShare = 0;
  /** The share of the requests that fail after their effect. */
  lossShare = 0;
  /** As with a retention policy, no object can be replaced or deleted. */
  isImmutable = false;
  /** Called before an object is replaced or deleted. */
  onDestroy: (how: "replaced" | "deleted") => void = () => {};

  constructor(
    schedule: Schedule,
    random: Prng,
    objects: ReadonlyMap<string, BucketObject> = new Map(),
  ) {
    this.#schedule = schedule;
    this.#random = random;
    this.objects = new Map(objects);
  }

  /** A bucket without faults that has what this one has now. */
  copy(): Bucket {
    return new Bucket(this.#schedule, this.#random, this.objects);
  }

  /** Performs `act` when the request arrives, also if its sender has ended by then. Calls `onReply` with null after a failure. */
  request<T>(from: Machine, act: () => T, onReply: (reply: { value: T } | null) => void): void {
    const random = this.#random;
    const bind = from.bind();
    this.#schedule.after(exponential(random, this.delayMs), () => {
      const reply = random.chance(this.failureShare) ? null : { value: act() };
      const received = random.chance(this.lossShare) ? null : reply;
      this.#schedule.after(
        exponential(random, this.delayMs),
        bind(() => onReply(received)),
      );
    });
  }

  /** Returns false if the bucket does not allow it. */
  put(key: string, object: Omit<BucketObject, "modifiedMs">): boolean {
    if (!this.#makeWay(key, "replaced")) return false;
    // Stores count whole seconds.
    const seconds = Math.floor((EPOCH_MS + this.wallOffsetMs + this.#schedule.now()) / 1_000);
    this.objects.set(key, { ...object, modifiedMs: seconds * 1_000 });
    return true;
  }

  /** Returns false if the bucket does not allow it. */
  delete(key: string): boolean {
    if (!this.#makeWay(key, "deleted")) return false;
    this.objects.delete(key);
    return true;
  }

  /** Changes a bit of any object. Returns false if there is none. */
  flipBit(): boolean {
    if (this.objects.size === 0) return false;
    const random = this.#random;
    const [key, object] = pick(random, [...this.objects]);
    const bytes = Buffer.from(object.bytes);
    const at = random.between(0, bytes.length);
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.between(0, 8)), at);
    this.objects.set(key, { ...object, bytes });
    return true;
  }

  #makeWay(key: string, how: "replaced" | "deleted"): boolean {
    if (!this.objects.has(key)) return true;
    if (this.isImmutable) return false;
    this.onDestroy(how);
    return true;
  }
}
