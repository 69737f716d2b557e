/**
 * The file `authors`, which stores the user who made each revision, so that a member can tell who changed a key. It holds the two
 * lists of author-spans.ts: the names of the authors, and the spans. Each save appends a frame with what is new in both lists.
 *
 * The file is advisory: most appends are not synced, and it is read up to the first damage. Older releases neither update nor
 * delete it, so it may be older than the store, or even belong to another history. Each frame therefore names the last entry that
 * was applied. The frames are used only up to the last one that the log confirms (see `isConfirmed`).
 *
 * ```
 * 8 bytes   "QAUTHOR1": a file that begins otherwise, or with another cluster, counts as empty
 * 8 bytes   cluster id, big-endian as all numbers
 * 8 bytes   ID seed
 * then any number of frames:
 * offset  0  4 bytes  CRC-32 of the rest of the frame
 *         4  4 bytes  size of the frame
 *         8  8 bytes  index of the last entry that was applied, as a double
 *        16  8 bytes  its term, as a double
 *        24  4 bytes  position of the frame's first span in the list of spans. Earlier frames' spans from there on are dropped
 *        28  4 bytes  size of the names
 *        32           names to add to the list of names, as a JSON array in UTF-8
 *                     spans, as in author-spans.ts
 * ```
 */
import { type FileHandle, open, readFile } from "node:fs/promises";
import { crc32 } from "../../src/base/checksum.ts";
import { codeOf } from "../../src/base/errors.ts";
import { replaceFile } from "../../src/process/replace-file.ts";
import type { Index } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import { AuthorSpans, SPAN_BYTES } from "./author-spans.ts";
import type { Identity } from "../replica/storage/data-dir.ts";
import type { DiskSpace } from "../replica/storage/disk-space.ts";

const MAGIC = Buffer.from("QAUTHOR1", "latin1");
const CRC_BYTES = 4;
/** The offsets of the fields in a frame's head. */
const SIZE_AT = 4;
const INDEX_AT = 8;
const TERM_AT = 16;
const FIRST_SPAN_AT = 24;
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
  readonly identity: Pick<Identity, "clusterId" | "idSeed">;
  readonly space: Pick<DiskSpace, "fits">;
}

export class AuthorFile {
  readonly #path: string;
  readonly #space: AuthorFileOptions["space"];
  readonly #header: Buffer;
  /**
   * How many spans, names, and frames the file holds. Null if the file must be rewritten, so that nothing is ever appended to a
   * damaged file.
   */
  #saved: { spans: number; names: number; frames: number } | null = null;

  constructor({ path, identity, space }: AuthorFileOptions) {
    this.#path = path;
    this.#space = space;
    this.#header = Buffer.alloc(MAGIC.length + 16, MAGIC);
    this.#header.writeBigUInt64BE(identity.clusterId, MAGIC.length);
    this.#header.writeBigUInt64BE(identity.idSeed, MAGIC.length + 8);
  }

  /** Returns the spans up to `revision`, and never rejects. `isWhole` is false if the file exists, but some of it was ignored. */
  async load(
    log: ConfirmingLog,
    revision: number,
  ): Promise<{ spans: AuthorSpans; isWhole: boolean }> {
    let bytes: Buffer;
    try {
      bytes = await readFile(this.#path);
    } catch (error) {
      return { spans: new AuthorSpans(), isWhole: codeOf(error) === "ENOENT" };
    }
    const hasOurHeader = bytes.subarray(0, this.#header.length).equals(this.#header);
    const intact = hasOurHeader ? intactFramesOf(bytes.subarray(this.#header.length)) : [];
    const lastConfirmed = intact.findLastIndex((frame) => isConfirmed(frame, log));
    const frames = intact.slice(0, lastConfirmed + 1);
    const spans = new AuthorSpans();
    const isRestored = frames.every((frame) => restoreFrame(spans, frame));
    if (!isRestored) return { spans: new AuthorSpans(), isWhole: false };
    spans.cutAfter(revision);
    const headerBytes = hasOurHeader ? this.#header.length : 0;
    const usedBytes = frames.reduce((sum, { length }) => sum + length, headerBytes);
    // Cut off whatever was not used. If unconfirmed frames stayed, a log that was restored from an older copy could later reach
    // their terms with other entries, and confirm them by mistake. `#saved` stays null, so the next save rewrites the file.
    if (usedBytes < bytes.length) await this.#truncate(usedBytes).catch(() => {});
    else if (hasOurHeader)
      this.#saved = { spans: spans.count, names: spans.names.length, frames: frames.length };
    return { spans, isWhole: usedBytes === bytes.length };
  }

  /** Spans were dropped, so the next save must rewrite the file. May be called during a save. */
  invalidate(): void {
    this.#saved = null;
  }

  /**
   * Appends a frame with the new spans, or rewrites the file with all spans. An append is synced only if `syncs` is true. Calls
   * must not overlap.
   */
  async save(spans: AuthorSpans, applied: Applied, syncs: boolean): Promise<void> {
    // What the file keeps in front of the new frame. Null for a rewrite, which starts from an empty file.
    const kept = this.#saved !== null && this.#saved.frames < FRAMES_MAX ? this.#saved : null;
    // A rewrite makes a second copy, which could take the room that the store needs. Appends go on even if the disk is nearly
    // full: they are small, and the file needs a recent frame for the log to confirm it.
    if (kept === null && !this.#space.fits(spans.count * SPAN_BYTES))
      throw new Error("the disk is nearly full");
    // The frame repeats the last span that was saved, because that span may have become longer.
    const firstSpan = Math.max(0, (kept?.spans ?? 0) - 1);
    const firstName = kept?.names ?? 0;
    const frame = encodeFrame(spans, applied, firstSpan, firstName);
    const frames = (kept?.frames ?? 0) + 1;
    this.#saved = { spans: spans.count, names: spans.names.length, frames };
    try {
      await (kept === null ? this.#rewrite(frame) : this.#append(frame, syncs));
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
  spans: AuthorSpans,
  applied: Applied,
  firstSpan: number,
  firstName: number,
): Buffer {
  const names = Buffer.from(JSON.stringify(spans.names.slice(firstName)));
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES), names, spans.bytesFrom(firstSpan)]);
  frame.writeUInt32BE(frame.length, SIZE_AT);
  frame.writeDoubleBE(applied.appliedIndex, INDEX_AT);
  frame.writeDoubleBE(applied.appliedTerm, TERM_AT);
  frame.writeUInt32BE(firstSpan, FIRST_SPAN_AT);
  frame.writeUInt32BE(names.length, NAMES_SIZE_AT);
  frame.writeUInt32BE(crc32(frame.subarray(CRC_BYTES)));
  return frame;
}

/** Returns the frames before the first damaged one. */
function intactFramesOf(bytes: Buffer): Buffer[] {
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
 * Whether the frame and the log belong to the same history. That is so if they share a term, because a term has only one leader.
 * The frame's term is compared with the log's term at one of these places:
 * - At the frame's index, if the log covers that index.
 * - Just before the log's first entry, if the log starts later.
 * - At the log's last entry, if the log ends earlier.
 */
function isConfirmed(frame: Buffer, log: ConfirmingLog): boolean {
  const index = frame.readDoubleBE(INDEX_AT);
  const nearest = Math.min(Math.max(index, log.firstIndex() - 1), log.lastIndex());
  return log.term(nearest as Index) === frame.readDoubleBE(TERM_AT);
}

/** Adds the frame's names and spans to `spans`. Returns false if they are malformed, or do not fit the earlier frames. */
function restoreFrame(spans: AuthorSpans, frame: Buffer): boolean {
  const spansAt = HEAD_BYTES + frame.readUInt32BE(NAMES_SIZE_AT);
  const names = parseNames(frame.toString("utf8", HEAD_BYTES, spansAt));
  return (
    names !== null &&
    spans.restore(frame.readUInt32BE(FIRST_SPAN_AT), names, frame.subarray(spansAt))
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
