/**
 * Reads the past changes of a key from an archive, for `quorate ctl history`. To find them, it restores parts of the archive into
 * a temporary folder.
 *
 * The archive is kept in an object store, and has these levels:
 * - A history is the log of one cluster. One cluster ID can have several histories, in which the same revision may mean different
 *   data.
 * - A span is a period of a history that can be restored without a gap. Its snapshots are called bases (`span.stretch.bases`).
 * - A stretch is one of those snapshots with the log up to the next snapshot. It is the unit that is restored.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ArchiveStore, nullIfDamaged } from "../../../src/backup/archiver/archive-store.ts";
import { fetchFound, type FetchOptions } from "../../../src/backup/archiver/fetch.ts";
import { findRestore, type Found } from "../../../src/backup/archiver/find-restore.ts";
import { restorableSpans } from "../../../src/backup/archiver/restorable.ts";
import type { CLUSTER_ID, PLACE, STORE } from "../../../src/backup/flags.ts";
import { readManifest } from "../../../src/backup/transfer/backup.ts";
import { archiveIn, openStore } from "../../../src/backup/transfer/options.ts";
import { TransferError, toFailure } from "../../../src/backup/transfer/result.ts";
import type { HistoryPoint, KeyArchive, Stretch } from "../../../src/reports/archived-changes.ts";
import type { Change, ChangeQuery, Changes } from "../../../src/reports/key-changes.ts";
import { printable } from "../../../src/reports/report.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { explainFullDisk } from "../../replica/storage/disk-error.ts";
import { loadConfig } from "../../base/config/config.ts";
import type { CommandIo } from "../base/command-io.ts";
import { KeyReplay } from "./key-replay.ts";
import { LogSource } from "../../server/restore/log-source.ts";
import { monitorOf } from "./output.ts";

type Flags = FlagValues<typeof STORE & typeof PLACE & typeof CLUSTER_ID>;

export class RestoringArchive implements KeyArchive, Disposable {
  readonly clusterId: string | null;
  readonly sinceUnixMs: number;
  readonly #archive: ArchiveStore;
  readonly #objectStore: Disposable;
  readonly #io: CommandIo;

  static async open(flags: Flags, sinceUnixMs: number, io: CommandIo): Promise<RestoringArchive> {
    const store = await openStore(flags);
    return new RestoringArchive(flags, sinceUnixMs, archiveIn(store, flags), store, io);
  }

  private constructor(
    flags: Flags,
    sinceUnixMs: number,
    archive: ArchiveStore,
    store: Disposable,
    io: CommandIo,
  ) {
    this.clusterId = flags["cluster-id"];
    this.sinceUnixMs = sinceUnixMs;
    this.#archive = archive;
    this.#objectStore = store;
    this.#io = io;
  }

  /** Yields the stretches of the cluster's newest history, the newest first. */
  async *stretches(clusterId: string): AsyncGenerator<Stretch, void, undefined> {
    const [archive, { signal }] = [this.#archive, this.#io];
    const histories = await archive.inventory(signal);
    // Only the newest history leads to the cluster's present data.
    const ofCluster = histories.filter((history) => history.clusterId === clusterId);
    const newest = ofCluster.toSorted((a, b) => a.number - b.number).slice(-1);
    const spans = await restorableSpans(archive, newest, signal);
    if (spans.length === 0) throw this.#notArchivedError(clusterId, histories);
    for (const span of spans.toReversed()) {
      // The newest stretch ends where the span ends. Each older one ends at the snapshot of the stretch after it.
      let end = { lastRevision: span.revision, endUnixMs: span.toMs };
      for (const base of span.stretch.bases.toReversed()) {
        const manifest = await readManifest(archive.objects, base.folder, signal).catch(
          nullIfDamaged,
        );
        // Skip a snapshot whose manifest is damaged, or that is newer than the end of the log. The stretch of the snapshot before
        // it then covers its period.
        if (manifest === null || manifest.revision > end.lastRevision) continue;
        const read = (query: ChangeQuery): Promise<Changes | string> =>
          this.#readStretch({ span, base, manifest }, query);
        const isFirst = base === span.stretch.bases[0];
        yield { ...end, snapshotRevision: manifest.revision, lacksPrecedingLog: isFirst, read };
        end = { lastRevision: manifest.revision, endUnixMs: Date.parse(manifest.created) };
      }
    }
  }

  /** Returns the key's last change up to `point`, or null if none is known. */
  async changeAt(clusterId: string, key: Uint8Array, point: HistoryPoint): Promise<Change | null> {
    if (point.kind === "time") {
      // A time is unambiguous, so it is looked up in all histories of the cluster. A revision is looked up only in the newest
      // one.
      const restoreSource = await findRestore({ ...this.#fetchOptions(point), clusterId });
      const query = { key, before: Number.POSITIVE_INFINITY, count: 1 };
      return (await this.#replay(restoreSource, point, query)).changes[0] ?? null;
    }
    const { revision } = point;
    for await (const stretch of this.stretches(clusterId)) {
      // The remaining stretches end even earlier, so the archive does not have this revision.
      if (revision > stretch.lastRevision) break;
      // An earlier revision belongs to an older stretch. But the first snapshot of a span has no log before it, so the revision
      // is looked up in the old versions that the snapshot itself contains.
      if (revision < stretch.snapshotRevision && !stretch.lacksPrecedingLog) continue;
      const result = await stretch.read({ key, before: revision + 1, count: 1 });
      if (typeof result === "string") throw new TransferError("SnapshotDamaged", result);
      // Before `completeFrom`, changes may be missing, so the newest change that was found might not be the right one.
      if (revision >= result.completeFrom) return result.changes[0] ?? null;
    }
    throw new TransferError(
      "NotFound",
      `revision ${revision} is neither in the store nor in ${this.#uri}`,
    );
  }

  [Symbol.dispose](): void {
    this.#objectStore[Symbol.dispose]();
  }

  get #uri(): string {
    return this.#archive.objects.uri(this.#archive.folder);
  }

  /** Reads the key's changes in one stretch. Resolves with a message instead if the stretch is damaged. */
  async #readStretch(restoreSource: Found, query: ChangeQuery): Promise<Changes | string> {
    // Restore up to the last revision that the query asks for. A restore cannot end before its snapshot.
    const revision = Math.max(query.before - 1, restoreSource.manifest.revision);
    try {
      return await this.#replay(restoreSource, { kind: "revision", revision }, query);
    } catch (thrown) {
      const { reason, message } = toFailure(thrown);
      if (reason !== "SnapshotDamaged") throw thrown;
      return `The archive is damaged: ${printable(message)}.`;
    }
  }

  /**
   * Downloads a snapshot and its log, restores them up to `target`, and returns the changes of the key that were seen on the way.
   */
  async #replay(restoreSource: Found, target: HistoryPoint, query: ChangeQuery): Promise<Changes> {
    const folder = await mkdtemp(join(tmpdir(), "quorate-history-"));
    try {
      const { base, log } = await fetchFound(
        restoreSource,
        this.#fetchOptions(target),
        join(folder, "archive"),
      );
      const observer = new KeyReplay(query);
      const source = await LogSource.open(base, {
        folder: log,
        target,
        skipHashCheck: false,
        config: loadConfig([], {}),
        monitor: monitorOf(this.#io),
        observer,
      });
      await source.fill(join(folder, "store")).finally(() => source.close());
      return observer.result;
    } catch (thrown) {
      throw explainFullDisk(thrown, folder);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  #fetchOptions(target: HistoryPoint): FetchOptions {
    const { signal, stderr, isTerminal } = this.#io;
    const log = (line: string): void => {
      if (isTerminal) stderr.write(`${line}\n`);
    };
    return { archive: this.#archive, target, signal, log };
  }

  #notArchivedError(
    clusterId: string,
    all: readonly { readonly clusterId: string }[],
  ): TransferError {
    const others = new Set(all.map((history) => history.clusterId));
    others.delete(clusterId);
    const hint =
      others.size === 0 ? "" : `: specify one of ${[...others].join(", ")} with --cluster-id`;
    return new TransferError(
      "NotFound",
      `${this.#uri} has no snapshot and log of the cluster ${clusterId}${hint}`,
    );
  }
}
