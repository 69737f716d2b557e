/**
 * Stores snapshots in an archive, so that no restore has to replay much of the log. The code calls such a snapshot a base, and
 * the folder with one cluster's snapshots and log a history. Also deletes what is older than the window, the period that must
 * stay restorable.
 *
 * The archiver's `upkeep.ts` asks `isDue`, and then calls `make`. Each parameter `monotonicMs` is the current time by the
 * monotonic clock.
 */
import { randomBytes } from "node:crypto";
import { encodeManifest, type Manifest, manifestKey } from "../layout.ts";
import { coldErrorOf, lookUp } from "../store.ts";
import type { Lineage } from "../succession.ts";
import { readManifest, storeSnapshot, verifyUpload } from "../transfer/backup.ts";
import { TransferError } from "../transfer/result.ts";
import { type SourceOptions, copySource } from "../transfer/source.ts";
import { hex16 } from "../../archive/segment-names.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import { cleanArchive } from "./cleanup.ts";
import { SKEW_MS_MAX } from "./clocks.ts";
import type { History } from "./inventory.ts";
import { baseFolder } from "./layout.ts";

/** A new snapshot is due after this many entries, which take some minutes to replay. */
const REPLAY_ENTRIES_MAX = 5_000_000;

export interface BasesOptions {
  readonly archive: ArchiveStore;
  /** Name of the cluster. */
  readonly cluster: string;
  readonly source: Omit<SourceOptions, "signal">;
  /** The time between two snapshots. */
  readonly everyMs: number;
  readonly windowMs: number;
  readonly lineage: Lineage;
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  readonly log: (line: string) => void;
}

interface LastSnapshot {
  /** The keys of its manifest and its data. */
  readonly keys: readonly string[];
  /** The index of the last log entry that the snapshot contains. */
  readonly index: number;
  /** When the snapshot was created, in milliseconds since 1970. */
  readonly createdUnixMs: number;
  /** The same moment by the monotonic clock. */
  readonly createdMonotonicMs: number;
}

export class Bases {
  readonly #options: BasesOptions;
  /** The newest snapshot that the archived log continues without a gap. While this is null, a new snapshot is due. */
  #last: LastSnapshot | null = null;
  /** How often a new snapshot was made due. If that happens while a snapshot is being stored, yet another one is due. */
  #snapshotRequests = 0;

  constructor(options: BasesOptions) {
    this.#options = options;
  }

  /**
   * Called when archiving starts or resumes. The archived log has no gap from `firstIndex` on, so it continues any snapshot that
   * ends at `firstIndex - 1` or later. Looks for the newest such snapshot in `history`. Without one, a new snapshot is due.
   */
  async open(history: History | null, firstIndex: number, monotonicMs: number): Promise<void> {
    const { archive, signal, now } = this.#options;
    this.requestSnapshot();
    const base = history?.bases.findLast((each) => each.isComplete && each.index >= firstIndex - 1);
    if (base === undefined) return;
    const manifest = await readManifest(archive.objects, base.folder, signal).catch(nullIfDamaged);
    if (manifest === null) return;
    const createdUnixMs = Date.parse(manifest.created);
    const ageMs = now() - createdUnixMs;
    const keys = keysOf(base.folder, manifest);
    // A snapshot that is dated in the future is ignored, because its age is unknown.
    if (ageMs >= -SKEW_MS_MAX)
      this.#last = {
        keys,
        index: base.index,
        createdUnixMs,
        createdMonotonicMs: monotonicMs - ageMs,
      };
  }

  /** Returns why a restore cannot read the newest snapshot: a file is gone, or in a cold tier. Returns null if it can. */
  async findLoss(): Promise<string | null> {
    const { archive, signal } = this.#options;
    for (const key of this.#last?.keys ?? []) {
      const found = await lookUp(archive.objects, key, signal);
      if (found === null) return `${archive.objects.uri(key)} no longer exists`;
      const coldError = await coldErrorOf(archive.objects, found, signal);
      if (coldError !== null) return coldError.message;
    }
    return null;
  }

  /** Whether a new snapshot is due, after the log was stored up to `index`. */
  isDue(index: number, monotonicMs: number): boolean {
    if (this.#last === null) return true;
    return (
      index - this.#last.index >= REPLAY_ENTRIES_MAX ||
      monotonicMs - this.#last.createdMonotonicMs >= this.#options.everyMs
    );
  }

  /** Makes a new snapshot due. The stored snapshots stay in the archive. */
  requestSnapshot(): void {
    this.#last = null;
    this.#snapshotRequests++;
  }

  /** Makes a new snapshot due if the last one was created at or before `unixMs`. Returns whether it did. */
  requestSnapshotIfOlder(unixMs: number): boolean {
    if (this.#last === null || this.#last.createdUnixMs > unixMs) return false;
    this.requestSnapshot();
    return true;
  }

  /** Stores a snapshot of the cluster, and reads it back. Resolves with the index of the snapshot's last entry. */
  async make(historyFolder: string, clusterId: bigint, monotonicMs: number): Promise<number> {
    const { archive, cluster, signal, now, log } = this.#options;
    const store = archive.objects;
    const createdUnixMs = now();
    const requestsAtStart = this.#snapshotRequests;
    const options = { ...this.#options.source, signal };
    const { index, folder, manifest } = await copySource(options, log, async (source) => {
      if (source.clusterId !== clusterId.toString(16))
        throw new TransferError("ClusterUnavailable", "the cluster was replaced by another one");
      const { index } = await source.position();
      if (index === 0)
        throw new TransferError(
          "Misconfigured",
          `${source.member.name} does not report which log entries its snapshot includes: upgrade it`,
        );
      const uid = randomBytes(4).toString("hex");
      const folder = baseFolder(historyFolder, index, uid);
      const manifest = await storeSnapshot(source, folder, {
        store,
        backup: { namespace: "", name: hex16(index), uid },
        cluster,
        serverVersion: null,
        compression: "Gzip",
        signal,
        now,
        log,
      });
      return { index, folder, manifest };
    });
    const expected = { sha256: manifest.storedSha256, plainSha256: manifest.sha256 };
    await verifyUpload(store, `${folder}/${manifest.file}`, expected, signal, log);
    await archive.create(manifestKey(folder), encodeManifest(manifest), signal);
    const isAnotherDue = this.#snapshotRequests !== requestsAtStart;
    const keys = keysOf(folder, manifest);
    if (!isAnotherDue) this.#last = { keys, index, createdUnixMs, createdMonotonicMs: monotonicMs };
    return index;
  }

  /** Deletes the objects that are not needed to restore this cluster to any time in the window. Returns how many it deleted. */
  async clean(clusterId: string): Promise<number> {
    return await cleanArchive(this.#options, clusterId);
  }
}

function keysOf(folder: string, { file }: Manifest): readonly string[] {
  return [manifestKey(folder), `${folder}/${file}`];
}
