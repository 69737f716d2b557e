/** Writes, deletes and compacts records in a real store beside backups and scrubs, and checks totals and table boundaries. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { EtcdExport } from "../../../src/etcd-files/export.ts";
import { ETCD_BUCKETS } from "../../../src/etcd-files/layout.ts";
import { systemScheduler } from "../../../node/base/runtime/scheduler.ts";
import type { Backend } from "../../../src/backend/backend.ts";
import { Bucket } from "../../../src/backend/buckets.ts";
import { BackendBuffer, type SealedView } from "../../../src/backend/buffer.ts";
import { splitKeys } from "../../../src/backend/migrations/heal.ts";
import { ManifestReader } from "../../../src/backend/level/manifest.ts";
import { openStore } from "../../../src/backend/open-store.ts";
import { verifyRecords } from "../../../src/backend/verify.ts";
import { EMPTY, type Key, toKey } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { Store } from "../../../src/mvcc/store.ts";

/** The range of value sizes in each round. Near 945 bytes, many of LevelDB's blocks end between a delete and its record. */
const SIZES = [
  [935, 955],
  [600, 6_000],
  [20, 500],
  [0, 20],
  [0, 60],
  [90, 110],
  [0, 200],
  [1_000, 200_000],
  [30, 40],
] as const;
const ROUND_RECORDS = 200_000;
const ROUND_BYTES = 24 * 1024 * 1024;
const BATCH_RECORDS = 1_000;
/** The store is opened again after this many rounds, in the other format. */
const OPEN_ROUNDS = 11;
const KEYS = Array.from({ length: 50_000 }, (_, at) => `/soak/${at}`);
const HOT_KEYS = 16;
const BYTES = Buffer.alloc(200_000, "soak");
/** Records outside the history, which are overwritten. */
const ROLES = Array.from({ length: 8 }, (_, at) => Buffer.from(`role-${at}`));

interface Opened {
  readonly backend: Backend;
  readonly buffer: BackendBuffer;
  readonly store: Store;
}

export class Soak {
  readonly counts = {
    rounds: 0,
    written: 0,
    deleted: 0,
    valueBytes: 0,
    backups: 0,
    scrubs: 0,
    tables: 0,
    splitKeys: 0,
  };
  readonly #directory: string;
  readonly #random: Prng;
  readonly #manifest: ManifestReader;
  readonly #tables = new Set<string>();
  readonly #splitKeys = new Set<Key>();

  constructor(directory: string, seed: number) {
    this.#directory = directory;
    this.#random = new Prng(seed);
    this.#manifest = new ManifestReader(directory);
  }

  /** Runs until `records` are written. Wrong totals fail it at once, and a key that was split between tables at the end. */
  async run(records: number, onProgress: () => void = () => {}): Promise<void> {
    while (this.counts.written < records) {
      const backend = await openStore(this.#directory);
      const buffer = BackendBuffer.open(backend);
      const store = await Store.open({
        backend,
        buffer,
        scheduler: systemScheduler,
        compactionPauseMs: 0,
        onFatal: assert.ifError,
      });
      for (let round = 0; round < OPEN_ROUNDS && this.counts.written < records; round++)
        await this.#round({ backend, buffer, store });
      await this.#scrub(backend, await buffer.sealedView());
      this.counts.deleted += store.counts.compactedRecords;
      await store.close();
      await buffer.flush();
      await buffer.close();
      onProgress();
    }
    assert.equal(
      this.counts.splitKeys,
      0,
      "tables end with the key that begins the next one of their level",
    );
  }

  /** The view is older than all writes of the round, and is read while the store reclaims their space. */
  async #round(opened: Opened): Promise<void> {
    const { backend, buffer, store } = opened;
    const stop = new AbortController();
    const observing = this.#observe(buffer, stop.signal);
    try {
      const sealed = await buffer.sealedView();
      const compaction = store.compact(store.revision);
      assert.equal(compaction.kind, "scheduled");
      await Promise.all([this.#write(opened), compaction.done]);
      await buffer.drain();
      const round = this.counts.rounds++;
      await Promise.all([
        this.#read(backend, sealed, round),
        round % 3 === 1 ? backend.compact(EMPTY, null) : backend.tidy(),
      ]);
    } finally {
      stop.abort();
      await observing;
    }
  }

  async #write({ buffer, store }: Opened): Promise<void> {
    const { counts } = this;
    const [least, most] = SIZES[counts.rounds % SIZES.length] ?? SIZES[0];
    const records = Math.min(ROUND_RECORDS, Math.ceil((2 * ROUND_BYTES) / (least + most)));
    for (let at = 1; at <= records; at++) {
      // Most revisions are removed by the next compaction, and a few stay between them for many rounds.
      const key = KEYS[this.#random.between(0, at % 32 === 0 ? KEYS.length : HOT_KEYS)] as Key;
      const value = BYTES.subarray(0, this.#random.between(least, most));
      const txn = store.beginWrite();
      txn.put(key, value, 0n);
      txn.end();
      if (at % 50 === 0) {
        const deletion = store.beginWrite();
        deletion.deleteRange(key, null, 1);
        deletion.end();
      }
      if (counts.rounds % SIZES.length === 0 && at % 50 === 0) this.#changeRole(buffer);
      buffer.seal(buffer.appliedIndex + 1, 1);
      counts.written += at % 50 === 0 ? 2 : 1;
      counts.valueBytes += value.length;
      if (at % BATCH_RECORDS === 0) await buffer.drain();
    }
  }

  #changeRole(buffer: BackendBuffer): void {
    const role = ROLES[this.#random.between(0, ROLES.length)] ?? EMPTY;
    if (this.#random.between(0, 4) === 0) buffer.delete(Bucket.roles, role);
    else buffer.put(Bucket.roles, role, BYTES.subarray(0, this.#random.between(0, 100_000)));
  }

  async #observe(buffer: BackendBuffer, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(50);
      await buffer.getMany(Bucket.roles, ROLES);
      const layers = await this.#manifest.read();
      for (const { path } of layers.flat()) this.#tables.add(path);
      for (const key of splitKeys(layers)) this.#splitKeys.add(toKey(key));
      this.counts.tables = this.#tables.size;
      this.counts.splitKeys = this.#splitKeys.size;
    }
  }

  /** Reading costs as much as writing, so some views stand for a backup whose client has stalled. */
  async #read(backend: Backend, sealed: SealedView, round: number): Promise<void> {
    if (round % 5 === 1) await this.#backUp(sealed);
    else if (round % 5 === 2) await this.#scrub(backend, sealed);
    else await sealed.view.close();
  }

  async #backUp(sealed: SealedView): Promise<void> {
    const exported = await EtcdExport.open(sealed, "3.6.0");
    for (const name of ETCD_BUCKETS) {
      const { count } = await exported.plan(name);
      let found = 0;
      for await (const rows of exported.rows(name)) found += rows.length;
      assert.equal(found, count, `rows of the bucket ${name}`);
    }
    await sealed.view.close();
    this.counts.backups++;
  }

  async #scrub(backend: Backend, sealed: SealedView): Promise<void> {
    await Array.fromAsync(verifyRecords(sealed));
    await sealed.view.close();
    await Array.fromAsync(backend.verify(async () => sleep(1_000)));
    this.counts.scrubs++;
  }
}
