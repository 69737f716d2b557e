/**
 * Reads the log when it is opened. Batches have consecutive sequence numbers. A separate vote file has a second copy of the term
 * and the vote. See format.ts.
 *
 * Only one write is in flight at a time, so a crash can damage only the last batch, which is then called torn. An invalid batch
 * is discarded as torn if no valid one follows, and reported as corruption otherwise.
 */
import { equalBytes } from "../base/bytes.ts";
import { QuorateError } from "../base/errors.ts";
import type { HardState, Index, MemberId, Term } from "../raft/types.ts";
import { readSummary, readMetadata, tornSize } from "./decode.ts";
import { BLOCK, FLAG_OPENS, generationOf, HEADER_SIZE, roundUpToBlock } from "./format.ts";
import { VOTE_FILE, VOTE_FILE_SIZE, VOTE_SIZE } from "./format.ts";
import type { LogDevice } from "./log-device.ts";
import { LogMap } from "./log-map.ts";
import type { ParsedBatch } from "./reader.ts";
import { corruptionAt, SegmentReader } from "./reader.ts";
import type { VoteRecord } from "./vote.ts";
import { decodeVote, voteOffset } from "./vote.ts";

/** A segment without a batch. */
export interface EmptySegment {
  readonly name: string;
  readonly generation: number;
  readonly size: number;
}

/** Where the newest batch lies. */
export interface LastBatch {
  readonly name: string;
  readonly offset: number;
  readonly size: number;
  readonly crc: number;
}

/**
 * A gap in the log: batches are missing before a segment, so the log begins with that segment. A gap is harmless if the store has
 * all entries before the log, which the caller must check in any case.
 *
 * A gap appears if a running member's directory is copied twice to the same place, without deleting old files. For example, the
 * first pass copies the segments 1 to 3. By the second pass, the member has only 6 and 7. The copy then has 1, 2, 3, 6, and 7,
 * and its log begins with 6.
 */
export interface Gap {
  /** The segments before the gap, oldest first. */
  readonly before: readonly string[];
  /** The error to report if the store lacks the entries before the log. */
  readonly error: QuorateError;
}

export interface Recovered {
  readonly map: LogMap;
  readonly hardState: HardState;
  /**
   * The random number that all batches of this log share, so that a client's data cannot be mistaken for a batch. Null if there
   * is neither a batch nor a vote record.
   */
  readonly salt: number | null;
  /** Sequence number of the next batch. */
  readonly sequence: number;
  /** Null if there is no batch. */
  readonly last: LastBatch | null;
  /** Preallocated segments, in the order of their use. */
  readonly empty: readonly EmptySegment[];
  /** The newest valid record of the vote file; null if there is none. */
  readonly vote: VoteRecord | null;
  readonly tornBytes: number;
  readonly gap: Gap | null;
}

/** How much of a segment is read from the disk at once. */
const WINDOW_BYTES = 4 * 1024 * 1024;

/**
 * Reads all segments once. `metadata` identifies the cluster and the member to which the log must belong; null accepts any log.
 * Throws "logCorruption" with file and offset, or "configuration" if the log has other metadata.
 */
export function recover(device: LogDevice, metadata: Uint8Array | null): Recovered {
  const vote = readVote(device);
  const { scan, gap } = scanLog(device, metadata, vote?.salt ?? null);
  const end = scan.endPlace();
  // A vote record says that all batches below its sequence number were durable, so it reveals a log that has lost its end.
  if (vote !== null && vote.sequence > scan.sequence) {
    const missing = `batches ${scan.sequence} to ${vote.sequence - 1}, once durable, are missing`;
    throw corruptionAt(end.name, end.offset, missing);
  }
  return {
    map: scan.map,
    hardState: newerHardState(scan.hardState, vote),
    salt: scan.salt,
    sequence: scan.sequence,
    last: scan.last,
    empty: scan.empty,
    vote,
    tornBytes: scan.tornBytes,
    gap,
  };
}

/** Scans all segments. If that finds corruption and the log has a gap, scans again from the segment after the last gap. */
function scanLog(
  device: LogDevice,
  metadata: Uint8Array | null,
  salt: number | null,
): { readonly scan: Scan; readonly gap: Gap | null } {
  const readers = device.list().flatMap((name) => {
    const generation = generationOf(name);
    return generation === null ? [] : [new SegmentReader(device, name, generation, WINDOW_BYTES)];
  });
  const scanOf = (some: readonly SegmentReader[]): Scan => new Scan(metadata, salt).run(some);
  const followsGap = (reader: SegmentReader, at: number): boolean => {
    const previous = readers[at - 1];
    const firstBatch = reader.batch(0, salt);
    if (previous === undefined || firstBatch === null) return false;
    const isFileMissing = previous.generation + 1 < reader.generation;
    if (isFileMissing) return true;
    // A gap also arises if the previous segment was copied before it was full. It then ends early, but has no damaged batch.
    const { sequence: nextSequence, tornBytes } = scanOf([previous]);
    return tornBytes === 0 && nextSequence < firstBatch.head.sequence;
  };
  try {
    return { scan: scanOf(readers), gap: null };
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "logCorruption") throw error;
    const afterGapAt = readers.findLastIndex(followsGap);
    if (afterGapAt < 0) throw error;
    const before = readers.slice(0, afterGapAt).map(({ name }) => name);
    return { scan: scanOf(readers.slice(afterGapAt)), gap: { before, error } };
  }
}

function readVote(device: LogDevice): VoteRecord | null {
  if (!device.list().includes(VOTE_FILE)) return null;
  if (device.sizeOf(VOTE_FILE) !== VOTE_FILE_SIZE) {
    throw corruptionAt(
      VOTE_FILE,
      0,
      `${device.sizeOf(VOTE_FILE)} bytes long, not ${VOTE_FILE_SIZE}`,
    );
  }
  // The file has two slots that are written in turn, one for the even and one for the odd values of `counter`.
  const [even, odd] = [0, 1].map((slot) =>
    decodeVote(device.read(VOTE_FILE, voteOffset(slot), VOTE_SIZE), slot),
  );
  if (even === null || even === undefined) return odd ?? null;
  if (odd === null || odd === undefined) return even;
  return even.counter > odd.counter ? even : odd;
}

/** The newer of the two copies of term and vote. The vote file is written before the batch with the same change. */
function newerHardState(logged: HardState, file: VoteRecord | null): HardState {
  if (file === null || file.term < logged.term) return logged;
  const { term, commit } = logged;
  if (file.term > term) return { term: file.term, vote: file.vote, commit };
  // Within one term, a copy with a vote is newer than a copy without one (0).
  if (file.vote === logged.vote || file.vote === 0n) return logged;
  if (logged.vote === 0n) return { term, vote: file.vote, commit };
  const what = `votes for ${file.vote} in term ${term}, the log for ${logged.vote}`;
  throw corruptionAt(VOTE_FILE, voteOffset(file.counter), what);
}

/** One pass over the segments, which checks that each batch follows from the one before. The public fields are its result. */
class Scan {
  readonly #metadata: Uint8Array | null;
  readonly map: LogMap = new LogMap();
  hardState: HardState = { term: 0 as Term, vote: 0n as MemberId, commit: 0 as Index };
  salt: number | null;
  sequence = 1;
  last: LastBatch | null = null;
  empty: EmptySegment[] = [];
  tornBytes = 0;

  constructor(metadata: Uint8Array | null, salt: number | null) {
    this.#metadata = metadata;
    this.salt = salt;
  }

  run(readers: readonly SegmentReader[]): this {
    // The generations must be consecutive.
    for (const [at, { name, generation }] of readers.entries()) {
      const previous = readers[at - 1]?.generation ?? generation - 1;
      if (generation === previous + 1) continue;
      throw corruptionAt(name, 0, `the log file before it is missing, the last is ${previous}`);
    }
    // The log ends before the first segment that does not begin with a batch.
    let at = 0;
    for (; at < readers.length; at++) {
      const reader = readers[at];
      if (reader === undefined || !this.#scanSegment(reader)) break;
    }
    const emptyReaders = readers.slice(at);
    this.empty = emptyReaders.map(({ name, generation, size }) => ({ name, generation, size }));
    this.#checkEnd(readers[at - 1] ?? null, emptyReaders);
    return this;
  }

  /** Reads the batches of a segment. Returns false if there is none at its start. */
  #scanSegment(reader: SegmentReader): boolean {
    let offset = 0;
    for (;;) {
      const batch = reader.batch(offset, this.salt);
      if (batch === null) return offset > 0;
      this.#addBatch(reader, offset, batch);
      offset += roundUpToBlock(batch.head.size);
    }
  }

  /** Checks that the batch continues the log, and makes it the last one. */
  #addBatch(reader: SegmentReader, offset: number, { head, bytes }: ParsedBatch): void {
    if (this.last !== null) {
      if (head.sequence !== this.sequence) {
        const { name, offset: end } = this.endPlace();
        const what = `bad batch: ${reader.name} offset ${offset} holds batch ${head.sequence}`;
        throw corruptionAt(name, end, `${what}, batch ${this.sequence} is missing`);
      }
      if (head.previousCrc !== this.last.crc) {
        throw corruptionAt(reader.name, offset, "does not follow from the batch before it");
      }
    }
    const opensSegment = (head.flags & FLAG_OPENS) !== 0;
    const isAtStart = offset === 0;
    if (opensSegment !== isAtStart) {
      throw corruptionAt(reader.name, offset, "a batch that opens a segment is not at its start");
    }
    const found = readMetadata(bytes, head);
    if (found !== null && this.#metadata !== null && !equalBytes(found, this.#metadata)) {
      throw new QuorateError(
        "configuration",
        `log file ${reader.name} was written by another member or cluster`,
      );
    }
    this.map.add(reader.generation, reader.size, offset, readSummary(bytes, head));
    this.salt = head.salt;
    this.sequence = head.sequence + 1;
    this.hardState = head.hardState;
    this.last = { name: reader.name, offset, size: roundUpToBlock(head.size), crc: head.crc };
  }

  /** Where the next batch would have been written. */
  endPlace(): { readonly name: string; readonly offset: number } {
    if (this.last !== null) {
      return { name: this.last.name, offset: this.last.offset + this.last.size };
    }
    return { name: this.empty[0]?.name ?? VOTE_FILE, offset: 0 };
  }

  /**
   * Checks that no valid batch follows the end of the log, and counts `tornBytes`. A torn batch lies either after the last batch
   * of `tail`, or at the start of the next segment. `tail` is the last segment with a batch, null if there is none.
   * `emptyReaders` are the segments after it, which should have no batch.
   */
  #checkEnd(tail: SegmentReader | null, emptyReaders: readonly SegmentReader[]): void {
    const { name, offset } = this.endPlace();
    if (tail !== null) {
      const later = this.#findLaterBatch(tail, offset + BLOCK);
      if (later !== null)
        throw corruptionAt(name, offset, `bad batch, good ones follow at ${later}`);
      this.tornBytes += this.#tornBytesAt(tail, offset);
    }
    const [next, ...further] = emptyReaders;
    if (next === undefined) return;
    const later = this.#findLaterBatch(next, BLOCK);
    if (later !== null) throw corruptionAt(next.name, 0, `bad batch, good ones follow at ${later}`);
    this.tornBytes += this.#tornBytesAt(next, 0);
    for (const reader of further) {
      if (reader.batch(0, this.salt) === null) continue;
      throw corruptionAt(next.name, 0, `bad batch, good ones follow in ${reader.name}`);
    }
  }

  /** Offset of the first valid batch from `offset` on that is newer than the log's last one; null if there is none. */
  #findLaterBatch(reader: SegmentReader, offset: number): number | null {
    for (let at = offset; at + BLOCK <= reader.size; at += BLOCK) {
      const batch = reader.batch(at, this.salt);
      if (batch !== null && batch.head.sequence >= this.sequence) return at;
    }
    return null;
  }

  #tornBytesAt(reader: SegmentReader, offset: number): number {
    if (offset + BLOCK > reader.size) return 0;
    const bytes = reader.bytes(offset, HEADER_SIZE);
    return tornSize(bytes, reader.locationAt(offset, this.salt), this.sequence);
  }
}
