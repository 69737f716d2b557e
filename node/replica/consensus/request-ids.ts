/**
 * Issues the ids with which a member tags the entries that it proposes, so that it recognizes its own when they are applied.
 *
 * An id has 16 bits of the member id, 40 bits of the start time in milliseconds, and an 8-bit counter that carries into the
 * milliseconds. Ids stay unique across restarts if a member averages less than 256 requests per millisecond, and its clock is not
 * set back by more than its uptime.
 *
 * An id is kept as two numbers, `prefix` (the upper 16 bits) and `sequence` (the lower 48), since a bigint is four times as
 * expensive as a number when it is the key of a `Map`.
 */
import type { MemberId } from "../../../src/raft/types.ts";
import type { RequestId } from "../../../src/state-machine/command.ts";

const IDS_PER_MILLISECOND = 2 ** 8;
const TIME_WRAP_MS = 2 ** 40;

export class RequestIds {
  /** The upper 16 bits, the same in all ids of this member. */
  readonly prefix: number;
  readonly #first: number;
  #next: number;

  constructor(member: MemberId, startedAtMs: number) {
    this.prefix = Number(BigInt.asUintN(16, member));
    this.#next = (Math.floor(startedAtMs) % TIME_WRAP_MS) * IDS_PER_MILLISECOND + 1;
    this.#first = this.#next;
  }

  /** Whether this process has issued the id. */
  hasIssued({ prefix, sequence }: RequestId): boolean {
    return prefix === this.prefix && sequence >= this.#first && sequence < this.#next;
  }

  /** The lower 48 bits of a new id. */
  next(): number {
    return this.#next++;
  }

  /** A new positive lease id of 63 bits, from the same sequence. */
  nextLease(): bigint {
    const id = BigInt.asUintN(63, (BigInt(this.prefix) << 48n) | BigInt(this.next()));
    return id === 0n ? this.nextLease() : id;
  }
}
