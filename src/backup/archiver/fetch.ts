/**
 * Finds the files that a restore needs in an archive, and copies them to a folder for `quorate snapshot restore`. Those are a
 * snapshot (the base), and the log after it up to the target, which is the time or revision to restore.
 */
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { RestorePoint, untimedText } from "../../archive/restore-point.ts";
import { type Continuation, SegmentChain } from "../../archive/chain.ts";
import { pathFromSnapshot, segmentName, TAIL_NAME } from "../../archive/segment-names.ts";
import { QuorateError } from "../../base/errors.ts";
import { downloadSnapshot, withVolumeFullError } from "../transfer/download.ts";
import { TransferError } from "../transfer/result.ts";
import { createFetchFolder } from "../transfer/stored-snapshot.ts";
import { type VerifiedSnapshot, retryIfDamaged, verifySnapshot } from "../transfer/verify.ts";
import { type SegmentFile, nullIfDamaged } from "./archive-store.ts";
import { type Found, type Wanted, findRestore, notRestorableError } from "./find-restore.ts";
import { segmentKey } from "./layout.ts";

export interface Fetched {
  /** The snapshot with which a restore begins. */
  readonly base: string;
  /** The folder with the log after it. */
  readonly log: string;
  /** The total size of the snapshot, uncompressed, and of the log, compressed. */
  readonly bytes: number;
  /** The cluster whose data this is. */
  readonly clusterId: string;
}

/** The number of parallel requests, since the log consists of many small objects. */
const PARALLEL = 16;

export interface FetchOptions extends Wanted {
  /** Prints a line of progress. */
  readonly log: (line: string) => void;
  /** Called with the size of the snapshot before anything is written. */
  readonly checkSpace?: (bytes: number) => Promise<void>;
}

/** Copies the snapshot and the log for `target` to a folder, which must be empty or missing. */
export async function fetchArchive(options: FetchOptions, folder: string): Promise<Fetched> {
  return await fetchFound(await findRestore(options), options, folder);
}

/** Like `fetchArchive`, from a snapshot that the caller has chosen. */
export async function fetchFound(
  found: Found,
  options: FetchOptions,
  folder: string,
): Promise<Fetched> {
  const { archive, signal, log, checkSpace } = options;
  const { base, manifest } = found;
  await createFetchFolder(folder);
  try {
    const file = join(folder, "base.db");
    log(`fetching ${archive.objects.uri(base.folder)}`);
    await checkSpace?.(manifest.sizeBytes);
    const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
    const key = `${base.folder}/${manifest.file}`;
    let bytes = await retryIfDamaged(
      () => downloadSnapshot(archive.objects, key, expected, file, signal),
      log,
    );
    const logFolder = join(folder, "log");
    await mkdir(logFolder, { mode: 0o700 });
    for await (const logFile of logAfter(found, options)) {
      const path = join(logFolder, logFile.name);
      await withVolumeFullError(path, () => writeFile(path, logFile.bytes, { mode: 0o600 }));
      bytes += logFile.bytes.length;
    }
    return { base: file, log: logFolder, bytes, clusterId: found.span.history.clusterId };
  } catch (thrown) {
    for (const name of await readdir(folder))
      await rm(join(folder, name), { recursive: true, force: true });
    throw thrown;
  }
}

/** Reads everything that a restore needs, and keeps nothing. Rejects with "SnapshotDamaged" or "NotFound". */
export async function checkRestore(
  options: FetchOptions,
): Promise<VerifiedSnapshot & { readonly uri: string }> {
  const { archive, signal, log } = options;
  const found = await findRestore(options);
  const { base, manifest } = found;
  const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
  const key = `${base.folder}/${manifest.file}`;
  const verified = await retryIfDamaged(
    () => verifySnapshot(archive.objects, key, expected, signal),
    log,
  );
  // Reading the log also checks it, so the files can be discarded.
  for await (const _ of logAfter(found, options));
  return { ...verified, uri: archive.objects.uri(key) };
}

/** A segment or the tail. */
interface LogFile {
  readonly name: string;
  readonly bytes: Buffer;
}

/**
 * Yields the log after the snapshot, in order, as far as the target needs it. Rejects with "NotFound" if the log does not reach
 * the target.
 *
 * Two kinds of segments have no entry that the restore applies. They are read only for their marks, so they may be damaged:
 * - A segment whose last entry is also the snapshot's last entry. If it is damaged, it is skipped.
 * - A segment after the target. If it is damaged, the reading ends there.
 */
async function* logAfter(
  found: Found,
  options: FetchOptions,
): AsyncGenerator<LogFile, void, undefined> {
  const { span, base, manifest } = found;
  const { archive, target, signal, log } = options;
  // The index ranges of the segments to read.
  const ranges = pathFromSnapshot(span.stretch.segments, base.index);
  const chain = new SegmentChain(base.index, manifest.term ?? 0);
  // `point` looks for the target in the segments that are added to it:
  // - `hasPassedTarget`: the log is beyond the target, so the restore applies no entry of a later segment.
  // - `hasReadEnough`: no later segment can cast doubt on the times around the target either. That may take a little more log.
  const point = new RestorePoint(target, base.index, manifest.revision);
  for (let at = 0; at < ranges.length && !point.hasReadEnough; at += PARALLEL) {
    const downloads = ranges.slice(at, at + PARALLEL).map((range) => {
      const key = segmentKey(span.history.folder, range);
      const reading = retryIfDamaged(() => archive.segmentFile(key, signal), log);
      reading.catch(() => {}); // thrown when it is awaited, if the segment is needed
      return { range, key, reading };
    });
    for (const { range, key, reading } of downloads) {
      if (point.hasReadEnough) break;
      const isOnlyForMarks = range.last <= base.index || point.hasPassedTarget;
      const file = await (isOnlyForMarks ? reading.catch(nullIfDamaged) : reading);
      if (file === null && point.hasPassedTarget) return checkReached(point, options);
      if (file === null) continue;
      point.add(addToChain(chain, file, archive.objects.uri(key)));
      yield { name: segmentName(range), bytes: file.bytes };
    }
  }
  // If no segment has passed the target, it may lie in the idle time that the tail records.
  const tail = point.hasPassedTarget
    ? null
    : await archive.tail(span.history, span.stretch.last, signal);
  if (tail !== null) {
    point.add(addToChain(chain, tail, archive.objects.uri(span.history.folder)));
    yield { name: TAIL_NAME, bytes: tail.bytes };
  }
  checkReached(point, options);
}

/** Adds a segment to the chain, and returns what is new in it. Throws "SnapshotDamaged" if it does not continue the chain. */
function addToChain(chain: SegmentChain, { segment }: SegmentFile, uri: string): Continuation {
  try {
    return chain.add(segment);
  } catch (thrown) {
    throw new TransferError(
      "SnapshotDamaged",
      `${uri}: ${QuorateError.from(thrown).message}`,
      thrown,
    );
  }
}

/** Throws "NotFound" if the log that was read cannot restore the target. */
function checkReached(point: RestorePoint, wanted: Wanted): void {
  // Only a part of the log without missing entries was read.
  const shortfall = point.shortfall("end");
  if (shortfall === null) return;
  if (shortfall.kind === "untimed") throw notRestorableError(wanted, untimedText(shortfall));
  if (shortfall.kind === "afterEnd") throw notRestorableError(wanted, "its log ends before that");
  throw notRestorableError(wanted, "no snapshot before that can be read");
}
