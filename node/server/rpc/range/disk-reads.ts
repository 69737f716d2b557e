/**
 * Limits how many bytes are read from disk at a time for short ranges, such as the get of one key. The size of a reply is not
 * known in advance, so each read counts as `expectedBytes`.
 */
import type { Caller } from "../../../../src/base/fair-queue.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { Room } from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";

/** The initial value of `expectedBytes`. It starts high, because the first replies may be large. */
const EXPECTED_BYTES_START = 1024 * 1024;
/** After a large reply, `expectedBytes` shrinks by this factor with each smaller one. */
const EXPECTED_DECAY = 0.9;

export class DiskReads {
  /** The probable size of the next reply that is read from disk: that of the largest recent one. */
  expectedBytes: number = EXPECTED_BYTES_START;
  readonly #account: MemoryAccount;

  constructor(account: MemoryAccount) {
    this.#account = account;
  }

  /** Counts a read, also in the room of its call, until the returned function is called. */
  beginRead(call: Caller, room: Room): () => void {
    const share = new ConnectionShare(this.#account, call);
    const bytes = this.expectedBytes;
    room.reserve(bytes);
    share.add(bytes);
    return () => {
      room.reserve(-bytes);
      share.close();
    };
  }

  /** Updates `expectedBytes` after a reply of this size was read from disk. */
  onRead(bytes: number): void {
    const expected = Math.max(bytes, Math.floor(this.expectedBytes * EXPECTED_DECAY));
    this.expectedBytes = Math.min(expected, this.#account.bytesMax);
  }
}
