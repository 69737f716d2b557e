/**
 * Writes a member's store as an etcd database file (bbolt), for the Snapshot RPC and for `quorate revert`. The file is produced
 * from front to back, so that it can be streamed.
 */
import { BoltWriter } from "./bbolt/writer.ts";
import type { UnreadRecord } from "../mvcc/change.ts";
import type { EtcdExport } from "./export.ts";
import { ETCD_BUCKETS } from "./layout.ts";

/** The file is produced in pieces of about this size. A piece ends with the B+tree node that makes it reach this size. */
const PIECE_BYTES = 256 * 1024;

export class EtcdDatabase {
  readonly #export: EtcdExport;
  readonly #writer: BoltWriter<UnreadRecord>;

  /** Computes the sizes of all buckets, so that the size of the file is known before anything is written. */
  static async open(source: EtcdExport): Promise<EtcdDatabase> {
    const plans = [];
    for (const name of ETCD_BUCKETS) plans.push(await source.plan(name));
    return new EtcdDatabase(source, new BoltWriter(plans));
  }

  private constructor(source: EtcdExport, writer: BoltWriter<UnreadRecord>) {
    this.#export = source;
    this.#writer = writer;
  }

  get fileBytes(): number {
    return this.#writer.fileBytes;
  }

  /**
   * The content of the file, in order. A piece is valid until the next one is requested. Can be used once. Rejects with
   * "corruption" if the store is damaged.
   */
  async *pieces(): AsyncGenerator<Buffer> {
    const writer = this.#writer;
    for (const name of ETCD_BUCKETS) {
      writer.begin(name);
      for await (const rows of this.#export.unreadRows(name)) {
        for (const [key, value] of rows) {
          writer.add(key, value);
          if (writer.readyBytes >= PIECE_BYTES) yield await this.#take();
        }
      }
      writer.end();
    }
    // Each call of `finish` writes a part of what follows the buckets, and the last one returns true.
    while (!writer.finish()) yield await this.#take();
    yield await this.#take();
  }

  /**
   * Returns the next piece of the file. The writer leaves gaps for the records that the store keeps in value files, and those
   * records are read straight into the gaps.
   */
  async #take(): Promise<Buffer> {
    const { bytes, gaps } = this.#writer.take();
    // `main` and `sub` are the two parts of the record's revision.
    const reads = gaps.map(({ value: { main, sub }, at }) => ({ main, sub, into: bytes, at }));
    if (reads.length > 0) await this.#export.read(reads);
    return bytes;
  }
}
