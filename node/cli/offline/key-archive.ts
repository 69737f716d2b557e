/** Reads the history of a key from an archive. Each period that is read is first restored into a temporary folder. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { storedMember } from "../../../src/api/gen/command.ts";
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
import { loadConfig } from "../../config/config.ts";
import type { CommandIo } from "../base/command-io.ts";
import { KeyReplay } from "./key-replay.ts";
import { LogSource } from "./log-source.ts";

type Flags = FlagValues<typeof STORE & typeof PLACE & typeof CLUSTER_ID> & {
  readonly since: number;
};

export class RestoringArchive implements KeyArchive, Disposable {
  readonly clusterId: string | null;
  readonly sinceUnixMs: number;
  readonly #archive: ArchiveStore;
  readonly #store: Disposable;
  readonly #io: CommandIo;

  static async open(flags: Flags, io: CommandIo): Promise<RestoringArchive> {
    const store = await openStore(flags);
    return new RestoringArchive(flags, archiveIn(store, flags), store, io);
  }

  private constructor(flags: Flags, archive: ArchiveStore, store: Disposable, io: CommandIo) {
    this.clusterId = flags["cluster-id"];
    this.sinceUnixMs = flags.since;
    this.#archive = archive;
    this.#store = store;
    this.#io = io;
  }

  async *stretches(clusterId: string): AsyncGenerator<Stretch, void, undefined> {
    const [archive, { signal }] = [this.#archive, this.#io];
    const all = await archive.inventory(signal);
    // An archive can hold several histories of one cluster. Only the newest one leads to the cluster's present data.
    const own = all.filter((history) => history.clusterId === clusterId);
    const newest = own.toSorted((a, b) => a.number - b.number).slice(-1);
    const spans = await restorableSpans(archive, newest, signal);
    if (spans.length === 0) throw this.#notArchived(clusterId, all);
    for (const span of spans.toReversed()) {
      let end = { lastRevision: span.revision, endUnixMs: span.toMs };
      for (const base of span.run.bases.toReversed()) {
        const manifest = await readManifest(archive.objects, base.folder, signal).catch(
          nullIfDamaged,
        );
        if (manifest === null || manifest.revision > end.lastRevision) continue;
        const read = (query: ChangeQuery): Promise<Changes | string> =>
          this.#read({ span, base, manifest }, query);
        const isFirst = base === span.run.bases[0];
        yield { ...end, snapshotRevision: manifest.revision, isFirst, read };
        end = { lastRevision: manifest.revision, endUnixMs: Date.parse(manifest.created) };
      }
    }
  }

  async changeAt(clusterId: string, key: Uint8Array, point: HistoryPoint): Promise<Change | null> {
    if (point.kind === "time") {
      // A time may be looked up in an earlier history of the cluster too. A revision may not, because it may mean other data
      // there.
      const found = await findRestore({ ...this.#wanted(point), clusterId });
      const query = { key, before: Number.POSITIVE_INFINITY, count: 1 };
      return (await this.#replay(found, point, query)).changes[0] ?? null;
    }
    const { revision } = point;
    for await (const stretch of this.stretches(clusterId)) {
      if (revision > stretch.lastRevision) break;
      if (revision < stretch.snapshotRevision && !stretch.isFirst) continue;
      const read = await stretch.read({ key, before: revision + 1, count: 1 });
      if (typeof read === "string") throw new TransferError("SnapshotDamaged", read);
      if (revision >= read.completeFrom) return read.changes[0] ?? null;
    }
    throw new TransferError(
      "NotFound",
      `revision ${revision} is neither in the store nor in ${this.#uri}`,
    );
  }

  [Symbol.dispose](): void {
    this.#store[Symbol.dispose]();
  }

  get #uri(): string {
    return this.#archive.objects.uri(this.#archive.folder);
  }

  async #read(found: Found, query: ChangeQuery): Promise<Changes | string> {
    const revision = Math.max(query.before - 1, found.manifest.revision);
    try {
      return await this.#replay(found, { kind: "revision", revision }, query);
    } catch (thrown) {
      const { reason, message } = toFailure(thrown);
      if (reason !== "SnapshotDamaged") throw thrown;
      return `The archive is damaged: ${printable(message)}.`;
    }
  }

  async #replay(found: Found, target: HistoryPoint, query: ChangeQuery): Promise<Changes> {
    const folder = await mkdtemp(join(tmpdir(), "quorate-history-"));
    try {
      const { base, log } = await fetchFound(found, this.#wanted(target), join(folder, "archive"));
      const observer = new KeyReplay(query);
      const source = await LogSource.open(base, {
        folder: log,
        target,
        skipHashCheck: false,
        config: loadConfig([], {}),
        io: this.#io,
        observer,
      });
      await source
        .fill(join(folder, "store"), [storedMember({ id: 1n })], 0)
        .finally(() => source.close());
      return observer.result;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  #wanted(target: HistoryPoint): FetchOptions {
    const { signal, stderr, isTerminal } = this.#io;
    const log = (line: string): void => void (isTerminal && stderr.write(`${line}\n`));
    return { archive: this.#archive, target, signal, log };
  }

  #notArchived(clusterId: string, all: readonly { readonly clusterId: string }[]): TransferError {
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
