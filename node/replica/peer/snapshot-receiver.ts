/**
 * Writes a snapshot from a peer into a new store, which the member installs once it is complete and on disk. The snapshot arrives
 * as a header, chunks of data, and a last chunk. The receiver acknowledges the offset that it has reached, so that the sender can
 * limit its speed, and can resume on a new stream if the old one breaks.
 */
import { checkRecord } from "../../../src/backend/record.ts";
import { isLarge } from "../../../src/backend/values/summary.ts";
import { giveBuffer, takeBuffer } from "../../../src/base/buffer-pool.ts";
import { crc32 } from "../../../src/base/checksum.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { ByteProgress } from "../../../src/base/progress.ts";
import { decodeSnapshotChunk, snapshotReply } from "../../../src/api/gen/peer.ts";
import type { SnapshotChunk, SnapshotHeader, SnapshotReply } from "../../../src/api/gen/peer.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import { BatchWriter } from "../../../src/backend/batch-writer.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import { checked } from "./checksum.ts";
import { ProgressDeadline } from "./progress-deadline.ts";
import { RowUnpacker, SNAPSHOT_FORMAT } from "./snapshot-format.ts";
import { INSTALL_SECONDS_MAX } from "./snapshot-sender.ts";

/** What the receiver needs from its member. */
export interface SnapshotTarget {
  readonly copy?: CopyProgress | undefined;
  /** Why the member rejects the snapshot; empty if it accepts it. */
  refusal(header: SnapshotHeader): string;
  /** Creates an empty store for the snapshot. */
  open(header: SnapshotHeader): Promise<{ readonly backend: Backend; readonly path: string }>;
  /** Hands over the complete store, which is on disk. Rejects if the member cannot use it. */
  complete(header: SnapshotHeader, path: string, backend: Backend): Promise<void>;
  /** Removes an incomplete store. */
  abandon(path: string, backend: Backend): Promise<void>;
}

/** The stream on which the receiver replies to the sender. */
export interface SnapshotAnswers {
  reply(reply: SnapshotReply): void;
  end(): void;
}

interface NewStore {
  readonly backend: Backend;
  readonly path: string;
  readonly batches: BatchWriter;
}

/** The receiver acknowledges each time that it has handled this many more bytes. */
const ACKNOWLEDGE_BYTES = 512 * 1024;

/** Receives one snapshot. Gives it up if the sender makes no progress. */
export class SnapshotReceiver {
  #replyStream: SnapshotAnswers;
  readonly #target: SnapshotTarget;
  readonly #logger: Logger;
  readonly #unpacker = new RowUnpacker();
  readonly #deadline = new ProgressDeadline(({ message }) => this.abort(message));
  #header: SnapshotHeader | null = null;
  #store: NewStore | null = null;
  /** The messages that hold the rows of the batch that is collected, and of the one that is written. */
  #collectedMessages: Buffer[] = [];
  #writtenMessages: Buffer[] = [];
  /** How many bytes of the snapshot's data have been handled. The next chunk must begin here. */
  #offset = 0;
  #acknowledgedOffset = 0;
  /** The chain of steps that handle the chunks one after the other. Resolves when all chunks that have arrived are handled. */
  #stepChain: Promise<void>;
  /** The unfinished steps of the chain. While there are any, the transfer waits for this member, not for the sender. */
  #pendingStepCount = 0;
  /**
   * The new stream of a resumed transfer, until it is told at which offset to continue; null at other times. That offset is
   * known only when all chunks of the previous stream are handled.
   */
  #streamAwaitingOffset: SnapshotAnswers | null = null;
  readonly #progress = new ByteProgress(0, performance.now());
  #isComplete = false;
  #ended = false;

  /** Writes nothing until `earlierCleanup` resolves, because an earlier transfer may still have to delete its store. */
  constructor(
    answers: SnapshotAnswers,
    target: SnapshotTarget,
    logger: Logger,
    earlierCleanup: Promise<void> = Promise.resolve(),
  ) {
    this.#replyStream = answers;
    this.#target = target;
    this.#logger = logger;
    this.#stepChain = earlierCleanup;
    this.#deadline.start();
  }

  /** Whether the whole snapshot has arrived, so that the sender is no longer needed. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Whether the snapshot was handed over or given up. */
  get hasEnded(): boolean {
    return this.#ended;
  }

  onMessage(message: Uint8Array): void {
    // The message is only borrowed, and is handled later, so it is copied.
    const bytes = takeBuffer(message.length).subarray(0, message.length);
    bytes.set(message);
    this.#enqueue(async () => {
      const chunk = decodeSnapshotChunk(checked(bytes));
      // The buffer returns to the pool later, unless it holds the header, which is kept.
      if (chunk.header === null) this.#collectedMessages.push(bytes);
      await this.#handleChunk(chunk);
    });
  }

  /** Continues on another stream, and tells the sender at which offset to continue. */
  resume(answers: SnapshotAnswers): void {
    this.#replyStream.end();
    this.#replyStream = answers;
    this.#streamAwaitingOffset = this.#isComplete ? null : answers;
    // If all data has arrived, the offset is final, so reply at once. A new step would wait until the snapshot is installed.
    if (this.#isComplete) this.#acknowledge("received");
    this.#enqueue(async () => {
      // The previous stream's chunks are now handled. Reply, unless that was done above, or yet another stream has taken over.
      if (this.#ended || this.#streamAwaitingOffset !== answers) return;
      this.#streamAwaitingOffset = null;
      this.#logger.info({ offset: this.#offset }, "resuming snapshot from peer");
      this.#acknowledge("received");
    });
  }

  /** Gives up the transfer, unless it is complete. */
  abort(reason: string): void {
    if (this.#isComplete) return;
    this.#refuse(reason);
    this.#enqueue(() => this.#abandon());
  }

  /** Resolves once everything that has arrived is handled. */
  async settled(): Promise<void> {
    await this.#stepChain;
  }

  /** Runs `step` after all earlier steps, and gives up the transfer if it fails. The deadline runs only while no step is left. */
  #enqueue(step: () => Promise<void>): void {
    this.#pendingStepCount++;
    this.#deadline.stop();
    this.#stepChain = this.#stepChain
      .then(step)
      .catch((error: unknown) => {
        this.#refuse(QuorateError.from(error).message);
        return this.#abandon();
      })
      .finally(() => {
        if (--this.#pendingStepCount === 0 && !this.#ended) this.#deadline.start();
      });
  }

  async #handleChunk(chunk: SnapshotChunk): Promise<void> {
    if (this.#ended) return;
    if (chunk.header !== null) await this.#begin(chunk.header);
    else if (chunk.last) await this.#finish(chunk);
    else await this.#append(chunk);
  }

  async #begin(header: SnapshotHeader): Promise<void> {
    if (this.#header !== null)
      throw new QuorateError("corruption", "the snapshot from a peer has a second header");
    const refusal =
      header.format === SNAPSHOT_FORMAT
        ? this.#target.refusal(header)
        : `the snapshot has format ${header.format}, this release reads format ${SNAPSHOT_FORMAT}`;
    if (refusal !== "") throw new QuorateError("failedPrecondition", refusal);
    this.#header = header;
    this.#target.copy?.onSnapshotBegun(performance.now());
    this.#progress.totalBytes = header.size;
    const { backend, path } = await this.#target.open(header);
    this.#store = { backend, path, batches: new BatchWriter(backend) };
    this.#logger.info({ index: header.mark?.index ?? 0 }, "receiving snapshot from peer");
  }

  async #append(chunk: SnapshotChunk): Promise<void> {
    const store = this.#store;
    if (store === null)
      throw new QuorateError("corruption", "the snapshot from a peer does not begin with a header");
    if (chunk.offset !== this.#offset || crc32(chunk.data) !== chunk.checksum) {
      throw new QuorateError(
        "corruption",
        `the snapshot from a peer is damaged at byte ${this.#offset}`,
      );
    }
    this.#offset += chunk.data.length;
    for (const [key, value] of this.#unpacker.add(chunk.data)) {
      // Opening the store does not read its value files, so this is the only check of what the peer's disk has returned.
      if (isLarge(key, value)) checkRecord(key, value);
      store.batches.put(key, value);
    }
    if (store.batches.isFull) {
      await store.batches.write();
      for (const message of this.#writtenMessages) giveBuffer(message);
      [this.#writtenMessages, this.#collectedMessages] = [this.#collectedMessages, []];
    }
    const nowMs = performance.now();
    this.#target.copy?.onSnapshotAdvanced(nowMs);
    if (this.#progress.add(chunk.data.length, nowMs))
      this.#logger.info({ progress: this.#progress.text(nowMs) }, "still receiving snapshot");
    if (this.#offset - this.#acknowledgedOffset >= ACKNOWLEDGE_BYTES) this.#acknowledge("received");
  }

  async #finish(chunk: SnapshotChunk): Promise<void> {
    const store = this.#store;
    const header = this.#header;
    if (store === null || header === null)
      throw new QuorateError("corruption", "the snapshot from a peer has no header");
    // A chunk with data is not the last one, whatever a flipped bit says.
    const leftBytes = chunk.data.length + this.#unpacker.unfinishedBytes;
    if (chunk.offset !== this.#offset || leftBytes !== 0) {
      throw new QuorateError(
        "corruption",
        "the snapshot from a peer is damaged: its checksum does not match",
      );
    }
    this.#isComplete = true;
    this.#target.copy?.onSnapshotAdvanced(performance.now(), INSTALL_SECONDS_MAX * 1000);
    await store.batches.finish();
    await this.#target.complete(header, store.path, store.backend);
    this.#target.copy?.onSnapshotEnded(performance.now(), true);
    this.#store = null;
    this.#acknowledge("handedOver");
    this.#ended = true;
    this.#replyStream.end();
  }

  /** Tells the sender the current offset, and whether the member has taken over the new store. */
  #acknowledge(stage: "received" | "handedOver"): void {
    const isHandedOver = stage === "handedOver";
    // A resumed stream takes its first reply as the offset at which to continue, so it must not get the acknowledgments of the
    // previous stream's chunks. Only the reply that says that the snapshot is handed over is always sent.
    const isPremature = this.#streamAwaitingOffset !== null && !isHandedOver;
    if (this.#ended || isPremature) return;
    this.#acknowledgedOffset = this.#offset;
    this.#replyStream.reply(
      snapshotReply({ offset: this.#offset, complete: isHandedOver, skipsDigest: true }),
    );
  }

  #refuse(reason: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#logger.warn({ reason }, "rejected snapshot from peer");
    this.#replyStream.reply(snapshotReply({ refusal: reason }));
    this.#replyStream.end();
  }

  async #abandon(): Promise<void> {
    const store = this.#store;
    this.#store = null;
    if (store === null) return;
    this.#target.copy?.onSnapshotEnded(performance.now(), false);
    await this.#target.abandon(store.path, store.backend);
  }
}
