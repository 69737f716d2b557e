/** The large replies of local calls, which their reader takes part by part. */
import { codeOfStatus } from "../../../src/api/api-errors.ts";
import type { Caller } from "../../../src/base/fair-queue.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { StreamShare, type UnsentShare } from "../../../src/grpc/send/unsent-share.ts";
import type { ReplySource, Status } from "../../../src/grpc/service.ts";

/** `status` must not be OK. */
export function toCallError(status: Status, text: string): QuorateError {
  return new QuorateError(codeOfStatus(status) ?? "internal", text);
}

/** A reply whose current part counts as unsent for its client. The reader must take all parts, or call `drop`. */
export class PartedReply {
  readonly size: number;
  readonly #source: ReplySource | Uint8Array;
  readonly #caller: Caller;
  readonly #unsent: UnsentShare | undefined;
  readonly #share: StreamShare | null;
  #isDropped = false;

  /** A `source` that is the whole reply counts from now on. */
  constructor(
    size: number,
    source: ReplySource | Uint8Array,
    caller: Caller,
    unsent: UnsentShare | undefined,
  ) {
    this.size = size;
    this.#source = source;
    this.#caller = caller;
    this.#unsent = unsent;
    this.#share = unsent === undefined ? null : new StreamShare(unsent);
    if (source instanceof Uint8Array) this.#share?.add(size);
  }

  /** Yields the parts, each valid until the next. Throws the source's failure if it gives the reply up. */
  async *parts(): AsyncGenerator<Uint8Array, void> {
    const source = this.#source;
    if (source instanceof Uint8Array) {
      yield source;
      return this.drop();
    }
    for (let left = this.size; left > 0;) {
      const part = await this.#take(source);
      if (part === null) throw toCallError(source.failure.status, source.failure.text);
      left -= part.length;
      yield part;
      this.#share?.add(-part.length);
      source.onSent(part);
    }
  }

  drop(): void {
    this.#isDropped = true;
    this.#share?.add(-Infinity);
    if (!(this.#source instanceof Uint8Array)) this.#source.onDropped();
  }

  /**
   * A part that is at hand counts in the iteration of the event loop in which there is room for it, so that the next reply sees
   * less room.
   */
  #take(source: ReplySource): Promise<Uint8Array | null> {
    const count = (part: Uint8Array | null): Uint8Array | null => {
      if (!this.#isDropped) this.#share?.add(part?.length ?? 0);
      return part;
    };
    const unsent = this.#unsent;
    return new Promise((resolve) => {
      const resume = (): void => {
        const next = this.#isDropped ? null : source.next();
        resolve(next instanceof Promise ? next.then(count) : count(next));
      };
      if (unsent === undefined || unsent.hasRoom) return resume();
      unsent.account.wait({
        caller: this.#caller,
        hasRoom: () => this.#isDropped || unsent.hasRoom,
        awaitsClient: () => unsent.isSocketFull,
        resume,
      });
    });
  }
}
