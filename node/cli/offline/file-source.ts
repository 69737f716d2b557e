/** Checks a snapshot file and copies its records into a new store, for `quorate snapshot restore` and `snapshot extract`. */
import { openStore } from "../../../src/backend/open-store.ts";
import { BOOTSTRAP_INDEX, BOOTSTRAP_TERM } from "../../boot/open-member.ts";
import { recordsForFollowing } from "../../etcd-database/following.ts";
import type { EtcdFacts, EtcdReading, ImportedRecord } from "../../etcd-database/import.ts";
import type { CommandIo } from "../base/command-io.ts";
import type { MemberSource } from "./build-member.ts";
import type { OldCluster } from "./new-cluster.ts";
import { Progress } from "./output.ts";
import { SnapshotFile } from "./snapshot-file.ts";
import { StoreWriter } from "../../storage/store-writer.ts";

/** A snapshot that was read to its end. */
export interface CheckedFile {
  readonly file: SnapshotFile;
  readonly digest: Buffer;
  /** What the snapshot says about itself, such as its revision and its last log index. */
  readonly facts: EtcdFacts;
}

/** Opens a snapshot and reads all of it, so that damage is reported before anything is written. The caller closes the file. */
export async function openChecked(
  path: string,
  io: CommandIo,
  skipHashCheck: boolean,
): Promise<CheckedFile> {
  const file = await SnapshotFile.open(path);
  try {
    const digest = await file.checkDigest(io, skipHashCheck ? "ignored" : "required");
    return { file, digest, facts: await verify(file, io) };
  } catch (error) {
    await file.close();
    throw error;
  }
}

export class FileSource implements MemberSource {
  readonly digest: Buffer;
  readonly #file: SnapshotFile;
  readonly #revision: number;
  readonly #io: CommandIo;
  readonly #followSource: number | null;

  /**
   * Opens and checks the snapshot. If the new cluster is to follow the cluster that the snapshot comes from, `follow` is the kind
   * of that cluster (a FollowSource). Otherwise `follow` is null.
   */
  static async open(
    path: string,
    io: CommandIo,
    skipHashCheck: boolean,
    follow: number | null = null,
  ): Promise<FileSource> {
    return new FileSource(await openChecked(path, io, skipHashCheck), io, follow);
  }

  private constructor({ file, digest, facts }: CheckedFile, io: CommandIo, follow: number | null) {
    this.#file = file;
    this.#revision = facts.revision;
    this.#followSource = follow;
    this.#io = io;
    this.digest = digest;
  }

  async fill(path: string): Promise<OldCluster> {
    const follow = this.#followSource;
    // The store ends just before a new cluster's first entry, so that the log begins as it does without a restore.
    const [index, term] = [BOOTSTRAP_INDEX - 1, BOOTSTRAP_TERM - 1];
    const backend = await openStore(path);
    try {
      const store = new StoreWriter(backend);
      await copyRecords(this.#file, store, this.#io, (reading) =>
        follow === null ? reading.records() : recordsForFollowing(reading, follow),
      );
      await store.finish(index, term);
    } finally {
      await backend.close();
    }
    return {
      revision: this.#revision,
      term,
      keeps: follow === null ? "memberAlarms" : "following",
    };
  }

  async close(): Promise<void> {
    await this.#file.close();
  }
}

/** Copies the records that `prepare` returns into the store. By default, those are all records except the snapshot's members. */
export async function copyRecords(
  file: SnapshotFile,
  store: StoreWriter,
  io: CommandIo,
  prepare: (reading: EtcdReading) => AsyncIterable<readonly ImportedRecord[]> = (reading) =>
    reading.records(),
): Promise<void> {
  using progress = new Progress(io, "writing", file.database.bytes);
  await file.use(async (database) => {
    for await (const records of prepare(await database.read())) {
      for (const { recordKey, payload } of records) {
        store.add(recordKey, payload);
        progress.add(payload.length);
      }
      await store.writeBatchIfFull();
    }
  });
}

async function verify(file: SnapshotFile, io: CommandIo): Promise<EtcdFacts> {
  return await file.use(async (database) => {
    using progress = new Progress(io, "checking", database.bytes);
    const reading = await database.read();
    for await (const records of reading.records()) {
      progress.add(records.reduce((sum, { payload }) => sum + payload.length, 0));
    }
    return reading.facts();
  });
}
