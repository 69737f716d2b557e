/**
 * Wraps the store's backend to measure its commits (writes of one batch), flushes, and defragmentations. Each of them may begin
 * only when the disk has room for it. The backend calls a defragmentation `compact`, as LevelDB does.
 */
import type {
  Backend,
  Batch,
  BackendView,
  PackedFields,
  PackedKeys,
  RecordVisitor,
  Values,
} from "../../../src/backend/backend.ts";
import type { Bucket } from "../../../src/backend/buckets.ts";
import type { MemberStats } from "../../base/stats/stats.ts";
import type { DiskSpace } from "./disk-space.ts";

export class TimedBackend implements Backend {
  readonly values: Values;
  readonly #inner: Backend;
  readonly #stats: MemberStats;
  readonly #space: DiskSpace | null;
  /** The open views. A view reads the store as it was at one moment, for example to send a snapshot. */
  readonly #views = new Set<BackendView>();
  /** Resolves when no view is open. Null unless `#waitUntilRewritable` waits for that. */
  #viewsClosed: PromiseWithResolvers<void> | null = null;

  constructor(inner: Backend, stats: MemberStats, space: DiskSpace | null) {
    this.#space = space;
    this.#inner = inner;
    this.values = inner.values;
    this.#stats = stats;
    // Another program can fill the disk after a commit has begun.
    if (space !== null) inner.onDiskFull?.(() => space.roomFor("commit"));
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    return this.#inner.getSync(key);
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#inner.getMany(keys);
  }

  getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]> {
    return this.#inner.getImmutable(keys);
  }

  getFields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]> {
    return this.#inner.getFields(keys, tag);
  }

  view(): BackendView {
    const view = this.#inner.view();
    this.#views.add(view);
    return {
      iterate: (from, end, options) => view.iterate(from, end, options),
      getMany: (keys) => view.getMany(keys),
      readMany: (reads) => view.readMany(reads),
      close: () =>
        view.close().finally(() => {
          this.#views.delete(view);
          if (this.#views.size === 0) this.#viewsClosed?.resolve();
        }),
    };
  }

  async commit(operations: Batch): Promise<void> {
    await this.#space?.roomFor("commit");
    const startedMs = performance.now();
    await this.#inner.commit(operations);
    const tookMs = performance.now() - startedMs;
    this.#stats.storeCommits.observe(tookMs / 1000);
    // `slowCommits` gets every commit, and decides itself which ones are slow.
    this.#stats.slowCommits.observe(tookMs);
  }

  async flush(): Promise<void> {
    await this.#space?.roomFor("flush");
    const startedMs = performance.now();
    await this.#inner.flush();
    this.#stats.storeFlushes.observe((performance.now() - startedMs) / 1000);
  }

  async compact(from: Uint8Array, end: Uint8Array | null): Promise<void> {
    await this.#space?.roomFor("commit");
    const startedMs = performance.now();
    this.#stats.defragmenting++;
    try {
      await this.#inner.compact(from, end, () => this.#waitUntilRewritable());
    } finally {
      this.#stats.defragmenting--;
    }
    this.#stats.defragmentations.observe((performance.now() - startedMs) / 1000);
  }

  async tidy(): Promise<void> {
    // Tidying frees space in value files, and converts an old store. Only the conversion rewrites LevelDB's tables. So once it is
    // complete, tidying need not wait for open views.
    await this.#inner.tidy(async () => {
      await (this.values.isConverted
        ? this.#space?.roomFor("commit")
        : this.#waitUntilRewritable());
    });
  }

  /**
   * Waits until the disk has room and no view is open. An open view keeps deleted records, and keeps the old files beside the new
   * ones, so a rewrite would double the store instead of shrinking it.
   */
  async #waitUntilRewritable(): Promise<void> {
    await this.#space?.roomFor("commit");
    if (this.#views.size === 0) return;
    this.#viewsClosed ??= Promise.withResolvers();
    await this.#viewsClosed.promise;
    this.#viewsClosed = null;
  }

  scan(bucket: Bucket, visit: RecordVisitor, from?: Uint8Array): Promise<void> {
    return this.#inner.scan(bucket, visit, from);
  }

  verify(
    pause: () => Promise<void>,
    onHarmless?: (damage: Error) => void,
  ): AsyncGenerator<number, void> {
    return this.#inner.verify(pause, onHarmless);
  }

  fileBytes(): Promise<number> {
    return this.#inner.fileBytes();
  }

  close(): Promise<void> {
    this.#views.clear();
    return this.#inner.close().finally(() => this.#viewsClosed?.resolve());
  }
}
