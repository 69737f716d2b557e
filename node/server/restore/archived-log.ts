/**
 * Reads the archived log that `quorate snapshot restore --log` applies on top of a snapshot. The log is a folder of segments,
 * whose marks tell at which entry a restore to a given time or revision (the target) ends.
 *
 * The needed segments are read twice: `open` verifies them before any entry is used, and `parts` yields their entries.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, statSync } from "node:fs";
import { type FileHandle, open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { type Continuation, SegmentChain } from "../../../src/archive/chain.ts";
import {
  RestorePoint,
  type RestoreTarget,
  type Shortfall,
  untimedText,
} from "../../../src/archive/restore-point.ts";
import { decodeSegment, decodeSegmentHead, type Segment } from "../../../src/archive/segment.ts";
import {
  type IndexRange,
  parseSegmentName,
  pathFromSnapshot,
  TAIL_NAME,
} from "../../../src/archive/segment-names.ts";
import { QuorateError, usageError } from "../../../src/base/errors.ts";
import type { ProgressMonitor } from "../../../src/base/progress.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type { EtcdFacts } from "../../../src/etcd-files/import.ts";

interface SegmentFile extends IndexRange {
  readonly path: string;
  readonly bytes: number;
}

/** The last entry and the last revision of the snapshot. */
type Base = Pick<EtcdFacts, "index" | "term" | "revision">;

export class ArchivedLog {
  readonly #files: readonly SegmentFile[];
  readonly #tail: Continuation | null;
  readonly #base: Base;
  readonly #monitor: ProgressMonitor;
  /** The segments that `openSegments` has opened, by path. */
  readonly #handles = new Map<string, FileHandle>();
  /** The last entry to apply. If the target is a revision, the restore may end earlier, at the entry that reaches it. */
  readonly lastIndex: number;
  /** Whether the revision rose between the marks on either side of the target, which shows that the cluster still took writes. */
  readonly isWrittenLater: boolean;
  /** Identifies the end of the restore. It goes into the restored cluster's IDs, so that different ends give different IDs. */
  readonly digest: Buffer;

  /**
   * Finds and checks the entries that lead from the snapshot `base` to the target. If the log does not reach the target, rejects
   * with a "configuration" error that says what can be restored. Rejects with "corruption" if a needed segment is damaged.
   */
  static async open(
    folder: string,
    base: Base,
    target: RestoreTarget,
    monitor: ProgressMonitor,
  ): Promise<ArchivedLog> {
    if (base.index === 0)
      throw usageError(
        "the snapshot does not record its last log entry: --log requires a snapshot taken by Quorate",
      );
    const allFiles = filesIn(folder);
    const files = allFiles.length === 0 ? [] : filesAfter(allFiles, base, folder);
    const chain = new SegmentChain(base.index, base.term);
    const point = new RestorePoint(target, base.index, base.revision);
    using progress = monitor.begin("checking the log", bytesOf(files));
    const neededFiles: SegmentFile[] = [];
    for (const file of files) {
      // Stop once no later segment can change whether the target is restorable.
      if (point.hasReadEnough) break;
      // Once a mark beyond the target was read, later segments serve only to check that mark's time. The restore does not need
      // their entries, so damage in them is no error.
      const isNeeded = !point.hasPassedTarget;
      try {
        point.add(await readNext(file, chain, point));
      } catch (error) {
        if (isNeeded) throw error;
        break;
      }
      if (isNeeded) neededFiles.push(file);
      progress.add(file.bytes);
    }
    const tail = point.hasPassedTarget ? null : await readTail(join(folder, TAIL_NAME), chain);
    if (tail !== null) point.add(tail);
    const lastRead = chain.position.index;
    const afterGap = allFiles.find(({ first }) => first > lastRead + 1) ?? null;
    const shortfall = point.shortfall(afterGap === null ? "end" : "gap");
    if (shortfall !== null)
      throw usageError(await explain(shortfall, target, point, lastRead, afterGap));
    return new ArchivedLog({ files: neededFiles, tail }, base, target, point, monitor);
  }

  private constructor(
    { files, tail }: { readonly files: readonly SegmentFile[]; readonly tail: Continuation | null },
    base: Base,
    target: RestoreTarget,
    { lastIndex, markBefore, markAfter }: RestorePoint,
    monitor: ProgressMonitor,
  ) {
    this.#files = files;
    this.#tail = tail;
    this.#base = base;
    this.isWrittenLater = (markAfter?.revision ?? 0) > (markBefore?.revision ?? 0);
    this.#monitor = monitor;
    this.lastIndex = lastIndex;
    const end = target.kind === "revision" ? `revision ${target.revision}` : `entry ${lastIndex}`;
    this.digest = createHash("sha256").update(end).digest();
  }

  /** Opens the needed segments, so that `parts` needs no permission to read them. */
  async openSegments(): Promise<void> {
    for (const { path } of this.#files) this.#handles.set(path, await open(path));
  }

  async close(): Promise<void> {
    for (const handle of this.#handles.values()) await handle.close();
  }

  /**
   * Yields the entries and marks after the snapshot, one segment at a time. The last segment may have more entries than are
   * needed.
   */
  async *parts(): AsyncGenerator<Continuation, void, undefined> {
    const chain = new SegmentChain(this.#base.index, this.#base.term);
    using progress = this.#monitor.begin("applying the log", bytesOf(this.#files));
    for (const file of this.#files) {
      yield chain.add(await readSegment(file.path, this.#handles.get(file.path)));
      progress.add(file.bytes);
    }
    if (this.#tail !== null) yield this.#tail;
  }
}

function bytesOf(files: readonly SegmentFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

function filesIn(folder: string): SegmentFile[] {
  let names: readonly string[];
  try {
    names = readdirSync(folder);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "";
    const reason = code === "ENOENT" ? "does not exist" : `cannot be read (${code})`;
    throw new QuorateError("configuration", `--log=${folder} ${reason}`, error);
  }
  const files = names.flatMap((name) => {
    const range = parseSegmentName(name);
    if (range === null) return [];
    const path = join(folder, name);
    return [{ ...range, path, bytes: statSync(path, { throwIfNoEntry: false })?.size ?? 0 }];
  });
  if (files.length === 0 && !names.includes(TAIL_NAME))
    throw usageError(
      `--log=${folder} holds no archived log (*.qlog): fetch one with "quorate archive fetch"`,
    );
  return files.toSorted((a, b) => a.first - b.first);
}

/** Returns the segments that continue the snapshot, in order. Throws if the log does not connect to the snapshot. */
function filesAfter(
  files: readonly SegmentFile[],
  { index }: Base,
  folder: string,
): readonly SegmentFile[] {
  const following = pathFromSnapshot(files, index);
  if (following.length > 0) return following;
  const next = files.find(({ first }) => first > index);
  throw usageError(
    next === undefined
      ? `the log in ${folder} ends with entry ${files.at(-1)?.last ?? 0}, and the snapshot with entry ${index}: use an earlier snapshot, or the log of the same cluster`
      : `the log in ${folder} is missing entries ${index + 1} to ${next.first - 1}, which follow the snapshot: use a newer snapshot`,
  );
}

async function readSegment(path: string, handle?: FileHandle): Promise<Segment> {
  try {
    return decodeSegment(await readFile(handle ?? path));
  } catch (error) {
    throw withPath(path, error);
  }
}

/** Reads the next segment. If it is damaged, the error also says up to which time a restore is still possible. */
async function readNext(
  { path }: SegmentFile,
  chain: SegmentChain,
  { markBefore }: RestorePoint,
): Promise<Continuation> {
  try {
    return chain.add(decodeSegment(await readFile(path)));
  } catch (error) {
    const until =
      markBefore === null ? "" : `; writes up to ${timeText(markBefore.unixMs)} can be restored`;
    throw withPath(path, error, until);
  }
}

function withPath(path: string, error: unknown, more = ""): QuorateError {
  const { code, message } = QuorateError.from(error);
  return new QuorateError(code, `${path}: ${message}${more}`, error);
}

/**
 * Reads the tail. Its marks show how long the cluster stayed idle after the archive's last entry. Returns null if there is no
 * tail, or if the tail is out of date because further entries were archived after it.
 */
async function readTail(path: string, chain: SegmentChain): Promise<Continuation | null> {
  if (!existsSync(path)) return null;
  const bytes = await readFile(path);
  try {
    const isCurrent = decodeSegmentHead(bytes).last.index === chain.position.index;
    return isCurrent ? chain.add(decodeSegment(bytes)) : null;
  } catch (error) {
    throw withPath(path, error);
  }
}

/**
 * Explains why the target cannot be restored. `lastRead` is the index of the last entry that was read. `afterGap` is the first
 * segment after the gap that follows that entry, or null if the log has no such gap.
 */
async function explain(
  shortfall: Shortfall,
  target: RestoreTarget,
  point: RestorePoint,
  lastRead: number,
  afterGap: SegmentFile | null,
): Promise<string> {
  const { markBefore } = point;
  const wanted = describe(target);
  if (shortfall.kind === "untimed")
    return `${wanted} cannot be restored: ${untimedText(shortfall)}`;
  if (shortfall.kind === "beforeSnapshot")
    return `${wanted} is before the end of this snapshot: use an earlier one, or ${restorableFrom(point)}`;
  const end =
    markBefore === null
      ? ""
      : `, at ${timeText(markBefore.unixMs)} and revision ${markBefore.revision}`;
  if (afterGap === null)
    return `${wanted} is after the end of the log${end}: leave it out to restore everything`;
  const firstMs = await readFirstTimeMs(afterGap.path);
  const later = firstMs === 0 ? "" : ` for times after ${timeText(firstMs)}`;
  return `${wanted} cannot be restored from this snapshot, because the entries ${lastRead + 1} to ${afterGap.first - 1} are missing: the log before them ends${end}. Use a newer snapshot${later}`;
}

/** The first time in a segment; 0 if it has none. */
async function readFirstTimeMs(path: string): Promise<number> {
  try {
    return decodeSegmentHead(await readFile(path)).firstMs;
  } catch (error) {
    throw withPath(path, error);
  }
}

function describe(target: RestoreTarget): string {
  switch (target.kind) {
    case "time":
      return `--to-time=${timeText(target.unixMs)}`;
    case "revision":
      return `--to-revision=${target.revision}`;
    case "end":
      return "the end of the log";
  }
}

function restorableFrom({ markAfter }: RestorePoint): string {
  // Rounded up, since the text has no fractions of a second.
  return markAfter === null
    ? "wait until more of the log is archived"
    : `a time from ${timeText(markAfter.unixMs + 999)} on`;
}
