/** Checks a snapshot file and copies its records into a new store, for `quorate snapshot restore` and `snapshot extract`. */
import { openStore } from "../../../src/backend/open-store.ts";
import type { ProgressMonitor } from "../../../src/base/progress.ts";
import type { SnapshotFile } from "../../../src/etcd-files/snapshot-file.ts";
import { BOOTSTRAP_INDEX, BOOTSTRAP_TERM } from "../boot/open-member.ts";
import { recordsForFollowing } from "../../../src/etcd-files/following.ts";
import type {
  EtcdFacts,
  EtcdFile,
  EtcdReading,
  ImportedRecord,
} from "../../../src/etcd-files/import.ts";
import type { MemberSource } from "./build-member.ts";
import type { OldCluster } from "./new-cluster.ts";
import { StoreWriter } from "../../replica/storage/store-writer.ts";
import { openSnapshot } from "./open-snapshot.ts";

/** A snapshot that was read to its end. */
export interface CheckedFile {
  readonly file: SnapshotFile;
  readonly digest: Buffer;
  /** What the snapshot says about itself, such as its revision and its last log index. */
  readonly facts: EtcdFacts;
}

export interface FileSourceOptions {
  readonly monitor: ProgressMonitor;
  readonly skipHashCheck: boolean;
  /** If the new cluster is to follow the one that the snapshot comes from, the kind of that cluster (a FollowSource). */
  readonly follow: number | null;
}

/** Opens a snapshot and reads all of it, so that damage is reported before anything is written. The caller closes the file. */
export async function openChecked(
  path: string,
  monitor: ProgressMonitor,
  skipHashCheck: boolean,
): Promise<CheckedFile> {
  const file = await openSnapshot(path, monitor);
  try {
    const digest = await file.checkDigest(monitor, skipHashCheck ? "ignored" : "required");
    return { file, digest, facts: await verify(file, monitor) };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Reads the file once, and checks it meanwhile. If it is damaged, the caller deletes what was written. */
export class FileSource implements MemberSource {
  readonly digest: Buffer;
  readonly #file: SnapshotFile;
  readonly #options: FileSourceOptions;
  #needsCheck: boolean;

  static async open(path: string, options: FileSourceOptions): Promise<FileSource> {
    const file = await openSnapshot(path, options.monitor);
    try {
      const { monitor, skipHashCheck } = options;
      const digest = await (skipHashCheck
        ? file.checkDigest(monitor, "ignored")
        : file.storedDigest());
      return new FileSource(file, digest, options);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  private constructor(file: SnapshotFile, digest: Buffer, options: FileSourceOptions) {
    this.#file = file;
    this.#options = options;
    this.#needsCheck = !options.skipHashCheck;
    this.digest = digest;
  }

  /** Compares the checksum now, because the thread for that loads its script when it starts. */
  async prepareForOtherUser(): Promise<void> {
    if (this.#needsCheck) await this.#file.checkDigest(this.#options.monitor, "required");
    this.#needsCheck = false;
  }

  async fill(path: string): Promise<OldCluster> {
    const { follow, monitor } = this.#options;
    // The store ends just before a new cluster's first entry, so that the log begins as it does without a restore.
    const [index, term] = [BOOTSTRAP_INDEX - 1, BOOTSTRAP_TERM - 1];
    await using store = await openNewStore(path);
    const copy = (database: EtcdFile): Promise<EtcdFacts> =>
      copyRecords(database, store, monitor, (reading) =>
        follow === null ? reading.records() : recordsForFollowing(reading, follow),
      );
    const file = this.#file;
    const { revision } = await (this.#needsCheck
      ? file.useChecking(copy, monitor.signal)
      : file.use(copy));
    await store.finish(index, term);
    return { revision, term, keeps: follow === null ? "memberAlarms" : "following" };
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}

export async function openNewStore(path: string): Promise<StoreWriter> {
  return new StoreWriter(await openStore(path, { isDraft: true }));
}

/** Copies the records that `prepare` returns into the store. By default, those are all records except the snapshot's members. */
export async function copyRecords(
  database: EtcdFile,
  store: StoreWriter,
  monitor: ProgressMonitor,
  prepare: (reading: EtcdReading) => AsyncIterable<readonly ImportedRecord[]> = (reading) =>
    reading.records(),
): Promise<EtcdFacts> {
  using progress = monitor.begin("writing", database.bytes);
  const reading = await database.read(null, /* lendsRecords */ true);
  let doneBytes = 0;
  for await (const records of prepare(reading)) {
    for (const { recordKey, payload } of records) store.add(recordKey, payload);
    if (store.isBatchFull) await store.writeBatch();
    progress.add(reading.bytesRead - doneBytes);
    doneBytes = reading.bytesRead;
  }
  return reading.facts();
}

async function verify(file: SnapshotFile, monitor: ProgressMonitor): Promise<EtcdFacts> {
  return await file.use(async (database) => {
    using progress = monitor.begin("checking", database.bytes);
    const reading = await database.read(null, /* lendsRecords */ true);
    for await (const records of reading.records()) {
      progress.add(records.reduce((sum, { payload }) => sum + payload.length, 0));
    }
    return reading.facts();
  });
}
