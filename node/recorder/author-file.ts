/**
 * The file `authors`, which stores the user who made each revision. It holds the runs of author-runs.ts: ranges of revisions with
 * the same author. Each save appends a frame with the new runs.
 *
 * The file is advisory: most appends are not synced, and it is read up to the first damage. Older releases neither update nor
 * delete it, so it may be older than the store, or even belong to another history. Each frame therefore names the last entry that
 * was applied. The frames are used only up to the last one that the log confirms (see `isConfirmed`).
 *
 * ```
 * 8 bytes   "QAUTHOR1": a file that begins otherwise, or with another cluster, counts as empty
 * 8 bytes   cluster id, big-endian as all numbers
 * 8 bytes   incarnation
 * then any number of frames:
 * offset  0  4 bytes  CRC-32 of the rest of the frame
 *         4  4 bytes  size of the frame
 *         8  8 bytes  index of the last entry that was applied, as a double
 *        16  8 bytes  its term, as a double
 *        24  4 bytes  index of the frame's first run in the list. Earlier frames' runs from that index on are discarded
 *        28  4 bytes  size of the names
 *        32           names to add to the list, as a JSON array in UTF-8
 *                     runs, as in author-runs.ts
 * ```
 */
import { type FileHandle, open, readFile } from "node:fs/promises";
import { crc32 } from "../../src/base/checksum.ts";
import { codeOf } from "../../src/base/errors.ts";
import { replaceFile } from "../../src/process/replace-file.ts";
import type { Index } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import { AuthorRuns, RUN_BYTES } from "./author-runs.ts";
import type { Identity } from "../storage/data-dir.ts";
import type { DiskSpace } from "../storage/disk-space.ts";

const MAGIC = Buffer.from("QAUTHOR1", "latin1");
const CRC_BYTES = 4;
/** The offsets of the fields in a frame's head. */
const SIZE_AT = 4;
const INDEX_AT = 8;
const TERM_AT = 16;
const FIRST_RUN_AT = 24;
const NAMES_SIZE_AT = 28;
const HEAD_BYTES = 32;
/** The file is rewritten once the heads of its frames take about 1 MiB. */
const FRAMES_MAX = 20_000;

export type ConfirmingLog = Pick<Wal, "firstIndex" | "lastIndex" | "term">;

export interface Applied {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
}

export interface AuthorFileOptions {
  readonly path: string;
  readonly identity: Pick<Identity, "clusterId" | "incarnation">;
  readonly space: Pick<DiskSpace, "fits">;
}

export class AuthorFile {
  readonly #path: string;
  readonly #space: AuthorFileOptions["space"];
  readonly #header: Buffer;
  /** How much the file holds. Null if the file must be rewritten, so that nothing is ever appended to a damaged file. */
  #saved: { runs: number; names: number; frames: number } | null = null;

  constructor({ path, identity, space }: AuthorFileOptions) {
    this.#path = path;
    this.#space = space;
    this.#header = Buffer.alloc(MAGIC.length + 16, MAGIC);
    this.#header.writeBigUInt64BE(identity.clusterId, MAGIC.length);
    this.#header.writeBigUInt64BE(identity.incarnation, MAGIC.length + 8);
  }

  /** Returns the runs up to `revision`, and never rejects. `isWhole` is false if the file exists, but some of it was ignored. */
  async load(
    log: ConfirmingLog,
    revision: number,
  ): Promise<{ runs: AuthorRuns; isWhole: boolean }> {
    let bytes: Buffer;
    try {
      bytes = await readFile(this.#path);
    } catch (error) {
      return { runs: new AuthorRuns(), isWhole: codeOf(error) === "ENOENT" };
    }
    const isOurs = bytes.subarray(0, this.#header.length).equals(this.#header);
    const intact = isOurs ? framesOf(bytes.subarray(this.#header.length)) : [];
    const lastConfirmed = intact.findLastIndex((frame) => isConfirmed(frame, log));
    const frames = intact.slice(0, lastConfirmed + 1);
    const runs = new AuthorRuns();
    const isRestored = frames.every((frame) => restore(runs, frame));
    if (!isRestored) return { runs: new AuthorRuns(), isWhole: false };
    runs.cutAfter(revision);
    const headerBytes = isOurs ? this.#header.length : 0;
    const usedBytes = frames.reduce((sum, { length }) => sum + length, headerBytes);
    // Cut off the unconfirmed frames. Otherwise a log that was restored from an older copy could later reach their terms with
    // other entries, and confirm them by mistake.
    if (usedBytes < bytes.length) await this.#truncate(usedBytes).catch(() => {});
    else if (isOurs)
      this.#saved = { runs: runs.count, names: runs.names.length, frames: frames.length };
    return { runs, isWhole: usedBytes === bytes.length };
  }

  /** Runs were dropped, so the next save must rewrite the file. May be called during a save. */
  invalidate(): void {
    this.#saved = null;
  }

  /** Appends a frame with the new runs, or rewrites the file with all runs. Calls must not overlap. */
  async save(runs: AuthorRuns, applied: Applied, syncs: boolean): Promise<void> {
    // What the file holds before this frame. Null for a rewrite, which starts from an empty file.
    const before = this.#saved !== null && this.#saved.frames < FRAMES_MAX ? this.#saved : null;
    // Only a rewrite needs free space, because a second copy could take the room that the store needs. Appends are small, and
    // keep the file confirmed on a full disk.
    if (before === null && !this.#space.fits(runs.count * RUN_BYTES))
      throw new Error("the disk is nearly full");
    // The frame repeats the last run that was saved, because that run may have become longer.
    const firstRun = Math.max(0, (before?.runs ?? 0) - 1);
    const firstName = before?.names ?? 0;
    const frame = encodeFrame(runs, applied, firstRun, firstName);
    const frames = (before?.frames ?? 0) + 1;
    this.#saved = { runs: runs.count, names: runs.names.length, frames };
    try {
      await (before === null ? this.#rewrite(frame) : this.#append(frame, syncs));
    } catch (error) {
      this.#saved = null;
      throw error;
    }
  }

  async #truncate(bytes: number): Promise<void> {
    await using file = await open(this.#path, "r+");
    await file.truncate(bytes);
  }

  async #rewrite(frame: Buffer): Promise<void> {
    const write = async (file: FileHandle): Promise<void> => {
      await file.writeFile(this.#header);
      await file.writeFile(frame);
    };
    await replaceFile(this.#path, write, { isAdvisory: true });
  }

  async #append(frame: Buffer, syncs: boolean): Promise<void> {
    await using file = await open(this.#path, "a", 0o600);
    await file.writeFile(frame);
    if (syncs) await file.datasync();
  }
}

function encodeFrame(
  runs: AuthorRuns,
  applied: Applied,
  firstRun: number,
  firstName: number,
): Buffer {
  const names = Buffer.from(JSON.stringify(runs.names.slice(firstName)));
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES), names, runs.bytesFrom(firstRun)]);
  frame.writeUInt32BE(frame.length, SIZE_AT);
  frame.writeDoubleBE(applied.appliedIndex, INDEX_AT);
  frame.writeDoubleBE(applied.appliedTerm, TERM_AT);
  frame.writeUInt32BE(firstRun, FIRST_RUN_AT);
  frame.writeUInt32BE(names.length, NAMES_SIZE_AT);
  frame.writeUInt32BE(crc32(frame.subarray(CRC_BYTES)));
  return frame;
}

/** Returns the frames before the first damaged one. */
function framesOf(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at + HEAD_BYTES <= bytes.length;) {
    const frame = bytes.subarray(at, at + bytes.readUInt32BE(at + SIZE_AT));
    if (frame.length < HEAD_BYTES || crc32(frame.subarray(CRC_BYTES)) !== frame.readUInt32BE())
      break;
    frames.push(frame);
    at += frame.length;
  }
  return frames;
}

/**
 * Whether the log has the frame's term at the frame's index. If the log starts after that index or ends before it, the term at
 * that end of the log is compared. A term has only one leader, so a frame and a log that share a term have the same history.
 */
function isConfirmed(frame: Buffer, log: ConfirmingLog): boolean {
  const index = frame.readDoubleBE(INDEX_AT);
  const nearest = Math.min(Math.max(index, log.firstIndex() - 1), log.lastIndex());
  return log.term(nearest as Index) === frame.readDoubleBE(TERM_AT);
}

function restore(runs: AuthorRuns, frame: Buffer): boolean {
  const runsAt = HEAD_BYTES + frame.readUInt32BE(NAMES_SIZE_AT);
  const names = parseNames(frame.toString("utf8", HEAD_BYTES, runsAt));
  return (
    names !== null && runs.restore(frame.readUInt32BE(FIRST_RUN_AT), names, frame.subarray(runsAt))
  );
}

function parseNames(text: string): readonly string[] | null {
  try {
    const names: unknown = JSON.parse(text);
    return Array.isArray(names) && names.every((name) => typeof name === "string") ? names : null;
  } catch {
    return null;
  }
}
