/**
 * Limits how many bytes are read from disk at a time for short ranges, such as the get of one key. The size of a reply is not
 * known in advance, so each read counts as `expectedBytes`.
 */
import type { Caller } from "../../../src/base/fair-queue.ts";
import type { MemoryAccount } from "../../../src/base/memory-account.ts";
import type { ServerCall } from "../../../src/grpc/service.ts";

/** The initial value of `expectedBytes`. It starts high, because the first replies may be large. */
const EXPECTED_BYTES_START = 1024 * 1024;
/** After a large reply, `expectedBytes` shrinks by this factor with each smaller one. */
const EXPECTED_DECAY = 0.9;

export class DiskReads {
  /** The probable size of the next reply that is read from disk: that of the largest recent one. */
  expectedBytes: number = EXPECTED_BYTES_START;
  readonly #account: MemoryAccount;
  /** The number of reads in progress, by the address of their connection. */
  readonly #readCounts: Map<string, number> = new Map();

  constructor(account: MemoryAccount) {
    this.#account = account;
  }

  /**
   * Whether a short range may be read from disk now. If not, it waits for the account. Each connection may always have one read
   * in progress, so that it does not wait for those with many reads.
   */
  mayRead({ remoteAddress }: Caller): boolean {
    return this.#account.freeBytes > 0 || !this.#readCounts.has(remoteAddress);
  }

  /** Counts a read, also toward the backpressure of its connection, until the returned function is called. */
  beginRead(call: Pick<ServerCall, "remoteAddress" | "expectReply">): () => void {
    const { remoteAddress } = call;
    const bytes = this.expectedBytes;
    call.expectReply(bytes);
    this.#account.add(bytes);
    this.#readCounts.set(remoteAddress, (this.#readCounts.get(remoteAddress) ?? 0) + 1);
    return () => {
      call.expectReply(-bytes);
      this.#account.add(-bytes);
      const left = (this.#readCounts.get(remoteAddress) ?? 1) - 1;
      if (left > 0) this.#readCounts.set(remoteAddress, left);
      else this.#readCounts.delete(remoteAddress);
    };
  }

  /** Updates `expectedBytes` after a reply of this size was read from disk. */
  onRead(bytes: number): void {
    const expected = Math.max(bytes, Math.floor(this.expectedBytes * EXPECTED_DECAY));
    this.expectedBytes = Math.min(expected, this.#account.bytesMax);
  }
}
