/** The options for opening a WAL, and the result of its recovery. */
import type { QuorateError } from "../base/errors.ts";
import type { Clock, Logger, Random } from "../base/ports.ts";
import type { HardState, Index } from "../raft/types.ts";
import type { LogDevice } from "./log-device.ts";

export interface WalOptions {
  readonly device: LogDevice;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Chooses the salt of a new log: a random number in each batch's header, so that a client's data cannot pass for a batch. */
  readonly random: Random;
  /** Identifies the member and its cluster. Stored at the start of each segment, and compared when the log is opened. */
  readonly metadata: Uint8Array;
  /** Size of a segment file, a multiple of 4096. A short log uses smaller segments. Default 64 MiB. */
  readonly segmentBytes?: number;
  /**
   * Returns the most disk space that a new segment may take now. This leaves room for a store on the same disk. If it is absent,
   * the log may use all free space.
   */
  readonly roomBytes?: () => number | Promise<number>;
  /**
   * Called with true when there is no disk space for another segment. The rest of the current one still accepts writes, so the
   * caller rejects requests that grow the data and accepts those that free space. Called with false when there is space again.
   */
  readonly onFull?: (full: boolean) => void;
  /** The disk failed. Nothing queued will become durable; the caller ends the process. */
  readonly onFailure: (error: QuorateError) => void;
  /** Called after each durable batch with the duration and the size of the write. */
  readonly onWrite?: (seconds: number, bytes: number) => void;
}

export interface WalRecovery {
  readonly hardState: HardState;
  readonly firstIndex: Index;
  readonly lastIndex: Index;
  /** Bytes of an incomplete last batch, which was discarded; 0 if none. */
  readonly tornBytes: number;
  /** There was no log here before. */
  readonly fresh: boolean;
}
