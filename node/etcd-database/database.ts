/** Writes a member's store as an etcd database file, from front to back. */
import { BoltWriter } from "../../src/bbolt/writer.ts";
import type { UnreadRecord } from "../../src/mvcc/change.ts";
import type { EtcdExport } from "./export.ts";
import { ETCD_BUCKETS } from "./layout.ts";

/** The file is produced in pieces of about this size. A piece ends with the B+tree node that makes it reach this size. */
const PIECE_BYTES = 256 * 1024;

export class EtcdDatabase {
  readonly #export: EtcdExport;
  readonly #writer: BoltWriter<UnreadRecord>;

  /** Computes the sizes of all buckets, so that the size of the file is known before anything is written. */
  static async open(from: EtcdExport): Promise<EtcdDatabase> {
    const plans = [];
    for (const name of ETCD_BUCKETS) plans.push(await from.plan(name));
    return new EtcdDatabase(from, new BoltWriter(plans));
  }

  private constructor(from: EtcdExport, writer: BoltWriter<UnreadRecord>) {
    this.#export = from;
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
    while (!writer.finish()) yield await this.#take();
    yield await this.#take();
  }

  /**
   * Returns the next piece of the file. The writer leaves gaps for the records that the store keeps in value files, and those
   * records are read straight into the gaps.
   */
  async #take(): Promise<Buffer> {
    const { bytes, gaps } = this.#writer.take();
    const reads = gaps.map(({ value: { main, sub }, at }) => ({ main, sub, into: bytes, at }));
    if (reads.length > 0) await this.#export.read(reads);
    return bytes;
  }
}
