/**
 * Sends a snapshot of the store to one peer, no faster than the peer can write it to disk. The peer acknowledges the offset that
 * it has written, and the sender keeps each chunk until then. If the stream breaks, the sender opens another one, and repeats the
 * chunks that the peer lacks.
 *
 * A chunk is one message. Each stream begins with a chunk that has the header. Chunks with rows of the store follow, and the last
 * chunk has no data. The peer's last reply says `complete`.
 *
 * `SnapshotSender` implements the protocol on any stream. With `send-snapshot.ts`, the leader opens the streams to a
 * member that is far behind. A member that rebuilds damaged data opens the stream itself (`rpc/peers/rebuild-service.ts`).
 */
import { encodeSnapshotChunk, snapshotChunk } from "../../../src/api/gen/peer.ts";
import type { SnapshotChunk, SnapshotHeader, SnapshotReply } from "../../../src/api/gen/peer.ts";
import type { BackendRow, BackendView } from "../../../src/backend/backend.ts";
import { giveBuffer, takeBuffer } from "../../../src/base/buffer-pool.ts";
import { crc32 } from "../../../src/base/checksum.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { ControlGroup } from "../../base/runtime/control-group.ts";
import { withChecksum } from "./checksum.ts";
import { NO_PROGRESS_SECONDS, ProgressDeadline } from "./progress-deadline.ts";
import { packedBytesOf, packRows } from "./snapshot-format.ts";
import { TransferPace } from "./transfer-pace.ts";

/** The size limit of one read of the store. `TransferPace` limits the number of rows. */
const READ_BYTES = 128 * 1024;
/** The data of one chunk, which takes about a millisecond to send. With its other fields, the chunk fits into 256 KiB. */
const CHUNK_BYTES = 255 * 1024;
/** The most bytes that may be sent, but not yet acknowledged by the peer. */
const IN_FLIGHT_BYTES_MAX = 4 * 1024 * 1024;
/** How long to wait for the last reply. The peer first installs the snapshot, for which it reads all keys. */
export const INSTALL_SECONDS_MAX = 600;

/** Writes a chunk to a stream that this member opened, or to one that the peer opened. `chunk` is valid until the peer has it. */
export type SnapshotPipe = (chunk: Buffer) => void;

/** A chunk that the peer may not have. `offset` is its position in the snapshot. */
interface Unacknowledged {
  readonly offset: number;
  readonly bytes: Buffer;
}

/** Sends one snapshot. Gives it up if the receiver makes no progress. */
export class SnapshotSender {
  readonly #header: SnapshotHeader;
  readonly #lastReplySeconds: number;
  readonly #deadline = new ProgressDeadline((error) => this.fail(error));
  readonly #controlGroup = new ControlGroup();
  /** Slows the transfer down by how long this thread has waited for a processor, so that clients still get their share. */
  readonly #pace = new TransferPace(() => this.#controlGroup.runQueueMs());
  #pipe: SnapshotPipe = () => {};
  #unacknowledged: Unacknowledged[] = [];
  /** The position of the next chunk in the snapshot, in bytes. */
  #nextOffset = 0;
  #acknowledgedOffset = 0;
  /** Chunks before this offset may still be queued in a broken stream, so their buffers must not return to the pool. */
  #reusableFromOffset = 0;
  /** Whether the peer has replied, and so has a transfer that another stream can resume. */
  #isResumable = false;
  /** True from the break of a stream until the peer has said where the next stream continues. */
  #isBroken = false;
  #hasSentAll = false;
  /** Whether the peer has reported that it has the whole snapshot on disk. */
  #isComplete = false;
  #failure: Error | null = null;
  /** Resolved and replaced by `#wake`, so that `#waitUntil` checks its condition again. */
  #progress = Promise.withResolvers<void>();

  /** `lastReplySeconds`: how long the peer may take once everything was sent. */
  constructor(header: SnapshotHeader, lastReplySeconds: number = NO_PROGRESS_SECONDS) {
    this.#header = header;
    this.#lastReplySeconds = lastReplySeconds;
  }

  /** Begins a stream: the first one before `run`, and another one after each break. */
  attach(pipe: SnapshotPipe): void {
    this.#pipe = pipe;
    const header = { ...this.#header, resumes: this.#isBroken, maySkipDigest: true };
    // The chunks' CRCs do not cover the header.
    pipe(Buffer.from(withChecksum(encodeSnapshotChunk(snapshotChunk({ header })))));
  }

  /** Resolves with the bytes sent, once the peer has all of them on disk. */
  async run(view: BackendView): Promise<number> {
    // For a record in a value file, this returns only a summary. `packRows` reads the whole record later.
    const rows = view.iterate(Buffer.alloc(0), null, { summaries: true, isLong: true });
    let reading = rows.next(this.#pace.rows, READ_BYTES);
    try {
      for (;;) {
        const slice = await reading;
        if (slice.length === 0) break;
        reading = rows.next(this.#pace.rows, READ_BYTES);
        reading.catch(() => {}); // thrown when it is awaited
        for (const chunkRows of splitForChunks(slice)) await this.#sendRows(chunkRows, view);
      }
      this.#send(snapshotChunk({ offset: this.#nextOffset, last: true }));
      this.#hasSentAll = true;
      await this.#waitUntil(() => this.#isComplete);
      return this.#nextOffset;
    } finally {
      await Promise.allSettled([reading]);
      await rows.close();
    }
  }

  onReply(reply: SnapshotReply): void {
    if (reply.refusal !== "") {
      this.fail(
        new QuorateError("unavailable", `the peer rejected the snapshot: ${reply.refusal}`),
      );
      return;
    }
    this.#acknowledgedOffset = Math.max(this.#acknowledgedOffset, reply.offset);
    this.#dropChunksBefore(reply.offset);
    this.#isResumable = true;
    this.#isComplete ||= reply.complete;
    // The first reply on a new stream says where to continue, so repeat the chunks that are still unacknowledged.
    if (this.#isBroken && !this.#isComplete)
      for (const { bytes } of this.#unacknowledged) this.#pipe(bytes);
    this.#isBroken = false;
    this.#wake();
  }

  /** Called when the stream has ended. Returns whether another one can continue the transfer, which otherwise fails. */
  onBroken(error: Error): boolean {
    // After the peer's last reply, there is nothing to resume. `run` then ignores the failure.
    if (!this.#isResumable || this.#isComplete) this.fail(error);
    // Waking restarts the deadline. Do that only at the first break, because further attempts that fail are no progress.
    else if (!this.#isBroken) this.#wake();
    this.#isBroken = true;
    this.#reusableFromOffset = this.#nextOffset;
    return this.#failure === null;
  }

  fail(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  /** Forgets the chunks that the peer has acknowledged, and returns their buffers to the pool where that is safe. */
  #dropChunksBefore(end: number): void {
    for (const { offset, bytes } of this.#unacknowledged)
      if (offset < end && offset >= this.#reusableFromOffset) giveBuffer(bytes);
    this.#unacknowledged = this.#unacknowledged.filter(({ offset }) => offset >= end);
  }

  async #sendRows(rows: readonly BackendRow[], view: BackendView): Promise<void> {
    const data = await packRows(rows, (reads) => view.readMany(reads));
    this.#send(snapshotChunk({ offset: this.#nextOffset, data, checksum: crc32(data) }));
    this.#nextOffset += data.length;
    giveBuffer(data);
    await this.#pace.pause();
    await this.#waitUntil(() => this.#nextOffset - this.#acknowledgedOffset <= IN_FLIGHT_BYTES_MAX);
  }

  #send(chunk: SnapshotChunk): void {
    const bytes = encode(chunk);
    this.#unacknowledged.push({ offset: chunk.offset, bytes });
    if (!this.#isBroken) this.#pipe(bytes);
  }

  /** Waits until `holds` returns true. Rejects if the transfer fails, or if the peer makes no progress in time. */
  async #waitUntil(holds: () => boolean): Promise<void> {
    while (!holds()) {
      if (this.#failure !== null) throw this.#failure;
      const awaitsLastReply = this.#hasSentAll && !this.#isBroken;
      this.#deadline.start(awaitsLastReply ? this.#lastReplySeconds : NO_PROGRESS_SECONDS);
      await this.#progress.promise;
      this.#deadline.stop();
    }
    // A failure counts even if there was no need to wait, unless the peer already has the whole snapshot.
    if (this.#failure !== null && !this.#isComplete) throw this.#failure;
  }

  #wake(): void {
    const progress = this.#progress;
    this.#progress = Promise.withResolvers<void>();
    progress.resolve();
  }
}

/** Splits rows into groups of at most `CHUNK_BYTES`, one for each chunk. A larger row gets a chunk of its own. */
function* splitForChunks(slice: readonly BackendRow[]): Generator<readonly BackendRow[]> {
  let [from, bytes] = [0, 0];
  for (const [at, row] of slice.entries()) {
    const rowBytes = packedBytesOf(row);
    if (at > from && bytes + rowBytes > CHUNK_BYTES) {
      yield slice.slice(from, at);
      [from, bytes] = [at, 0];
    }
    bytes += rowBytes;
  }
  yield slice.slice(from);
}

/** Encodes a chunk into a pooled buffer. New memory for each chunk would make V8 collect all garbage several times a second. */
function encode(chunk: SnapshotChunk): Buffer {
  const encoded = encodeSnapshotChunk(chunk);
  const bytes = takeBuffer(encoded.length).subarray(0, encoded.length);
  bytes.set(encoded);
  return bytes;
}
