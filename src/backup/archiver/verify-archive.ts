/** Implements `archive verify`, which reads a whole archive, checks every byte, and checks that nothing is missing. */
import { SegmentChain } from "../../archive/chain.ts";
import { pathAfter } from "../../archive/segment-names.ts";
import { readManifest } from "../transfer/backup.ts";
import { type ArchiveVerifyResult, TransferError } from "../transfer/result.ts";
import { retryIfDamaged, verifySnapshot } from "../transfer/verify.ts";
import type { ArchiveStore } from "./archive-store.ts";
import { type History, type StoredBase, type StoredSegment, stretchesOf } from "./inventory.ts";
import { segmentKey } from "./layout.ts";
import { restorableSpans } from "./restorable.ts";
import { gapsBetween } from "./state.ts";

/** The most problems that an error message lists. */
const PROBLEMS_MAX = 10;

/**
 * Verifies the archive. If files are damaged, it reads all others first, and then rejects with "SnapshotDamaged" and their names.
 * Rejects with "NotFound" if nothing is stored.
 */
export async function verifyArchive(
  archive: ArchiveStore,
  signal: AbortSignal,
  log: (line: string) => void,
): Promise<Omit<ArchiveVerifyResult, "seconds">> {
  const histories = await archive.inventory(signal);
  const problems: string[] = [];
  let [segments, bases, bytes] = [0, 0, 0];
  // Resolves to whether the file that `work` verifies is intact.
  const recordIfDamaged = async (work: () => Promise<void>): Promise<boolean> => {
    try {
      await retryIfDamaged(work, log);
      return true;
    } catch (thrown) {
      if (!(thrown instanceof TransferError && thrown.reason === "SnapshotDamaged")) throw thrown;
      log(thrown.message);
      problems.push(thrown.message);
      return false;
    }
  };
  for (const history of histories) {
    log(`reading ${archive.objects.uri(history.folder)}`);
    for (const base of history.bases.filter(({ isComplete }) => isComplete)) {
      await recordIfDamaged(() => verifyBase(archive, base, signal));
      bases++;
    }
    // The chain checks that each segment of a stretch continues the one before.
    for (const { first, segments: stretchSegments } of stretchesOf(history)) {
      let chain = new SegmentChain(first - 1, 0);
      // Two archivers may have stored the same entries. `pathAfter` leaves out segments that only repeat others, as in a restore.
      for (const range of pathAfter(stretchSegments, first - 1)) {
        const isIntact = await recordIfDamaged(() =>
          verifyNextSegment(archive, history, range, chain, signal),
        );
        // Start a new chain after a damaged segment, so that the later segments are still checked. The term 0 means unknown.
        if (!isIntact) chain = new SegmentChain(range.last, 0);
        segments++;
        bytes += range.bytes;
      }
    }
  }
  if (problems.length > 0) {
    const more = problems.length - PROBLEMS_MAX;
    const text = [...problems.slice(0, PROBLEMS_MAX), ...(more > 0 ? [`and ${more} more`] : [])];
    throw new TransferError("SnapshotDamaged", text.join("; "));
  }
  if (bases + segments === 0)
    throw new TransferError(
      "NotFound",
      `there is no archive in ${archive.objects.uri(archive.folder)}: check --cluster and --path`,
    );
  const gaps = gapsBetween(await restorableSpans(archive, histories, signal));
  return { kind: "archiveVerify", segments, bases, bytes, gaps };
}

async function verifyBase(
  archive: ArchiveStore,
  { folder }: StoredBase,
  signal: AbortSignal,
): Promise<void> {
  const manifest = await readManifest(archive.objects, folder, signal);
  if (manifest === null) return; // deleted meanwhile
  const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
  await verifySnapshot(archive.objects, `${folder}/${manifest.file}`, expected, signal);
}

async function verifyNextSegment(
  archive: ArchiveStore,
  { folder }: History,
  range: StoredSegment,
  chain: SegmentChain,
  signal: AbortSignal,
): Promise<void> {
  const segment = await archive.segment(folder, range, signal);
  try {
    chain.add(segment);
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    const uri = archive.objects.uri(segmentKey(folder, range));
    throw new TransferError("SnapshotDamaged", `${uri}: ${reason}`, thrown);
  }
}
