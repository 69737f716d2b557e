/** Reads and writes the objects of an archive in an object store. `layout.ts` names them. */
import { basename, dirname } from "node:path/posix";
import { decodeSegment, type Segment } from "../../archive/segment.ts";
import type { BuiltSegment } from "../../archive/segment-builder.ts";
import type { IndexRange } from "../../archive/segment-names.ts";
import { QuorateError } from "../../base/errors.ts";
import {
  type ObjectInfo,
  type ObjectStore,
  StoreError,
  getSmall,
  nullIfNotFound,
} from "../store.ts";
import { TransferError } from "../transfer/result.ts";
import type { Clocks } from "./clocks.ts";
import { type History, readInventory } from "./inventory.ts";
import { proofPrefix, segmentKey } from "./layout.ts";

/** A generous limit: a segment has a few megabytes, or else one larger entry. */
const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024;
const JSON_BYTES_MAX = 64 * 1024;

export interface SegmentFile {
  readonly bytes: Buffer;
  readonly segment: Segment;
}

export class ArchiveStore {
  readonly objects: ObjectStore;
  /** The folder of the archive, which contains its histories. */
  readonly folder: string;

  constructor(objects: ObjectStore, folder: string) {
    this.objects = objects;
    this.folder = folder;
  }

  /** Lists all histories, or only those of one cluster id. */
  async inventory(signal: AbortSignal, clusterId = ""): Promise<readonly History[]> {
    const prefix = `${this.folder}/${clusterId}`;
    return await readInventory(this.objects, this.folder, prefix, signal);
  }

  /**
   * Stores an object unless it exists already. It may exist after a lost reply, or because a second archiver of the same cluster
   * was first. If `clocks` is given, it learns the time of the object store from the upload.
   */
  async create(
    key: string,
    bytes: Uint8Array,
    signal: AbortSignal,
    clocks?: Clocks,
  ): Promise<void> {
    const head = (): Promise<ObjectInfo | null> => this.objects.head(key, signal);
    if ((await head()) !== null) return;
    const put = (): Promise<void> => this.#put(key, bytes, signal);
    if (clocks === undefined) await put();
    else await clocks.observeUpload(put, async () => (await head())?.modifiedMs ?? null);
  }

  /**
   * Stores a segment, and reads it back to check it. Returns true once the object has the segment's entries. Returns false if the
   * object is damaged and a retention policy forbids replacing it. Rejects if it has other entries, or is still damaged after it
   * was replaced.
   */
  async createSegment(
    key: string,
    segment: BuiltSegment,
    signal: AbortSignal,
    clocks: Clocks,
  ): Promise<boolean> {
    // Resolves with true if the object has these entries, false if it has other entries, and null if it is damaged.
    const readBack = (): Promise<boolean | null> =>
      this.hasEntriesOf(key, segment, signal).catch(nullIfDamaged);
    await this.create(key, segment.bytes, signal, clocks);
    let hasOurEntries = await readBack();
    if (hasOurEntries === null) {
      // The object is damaged, so try once to overwrite it.
      try {
        await this.#put(key, segment.bytes, signal);
      } catch (thrown) {
        if (isRetentionError(thrown)) return false;
        throw thrown;
      }
      hasOurEntries = await readBack();
    }
    if (hasOurEntries === true) return true;
    const uri = this.objects.uri(key);
    throw hasOurEntries === null
      ? new TransferError("StoreFailed", `${uri} does not match what was written to it`)
      : new TransferError(
          "StoreConflict",
          `${uri} has the log of another cluster with the same id: give each cluster a folder of its own (--path)`,
        );
  }

  async #put(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    // `ObjectStore.put` replaces an object only if the owner is the same. Here the owner follows from the key (it is the name of
    // the object's folder), so any archiver can replace a damaged object.
    const owner = basename(dirname(key));
    await this.objects.put(key, asOneChunk(bytes), { owner, signal });
  }

  /** Reads the segment with this range of entries. Rejects with "SnapshotDamaged" if it is damaged. */
  async segment(history: string, range: IndexRange, signal: AbortSignal): Promise<Segment> {
    return (await this.segmentFile(segmentKey(history, range), signal)).segment;
  }

  /** Returns the tail with the latest time for the entry `index`, or null if there is none that can be read. */
  async tail({ tails }: History, index: number, signal: AbortSignal): Promise<SegmentFile | null> {
    const lastMs = (file: SegmentFile | null): number => file?.segment.head.lastMs ?? -1;
    let latest: SegmentFile | null = null;
    // There are two candidates: the last tail whose name has this index, and the tail of an earlier release. The latter has no
    // index in its name and is listed with index 0, so only its content shows which entry it is for.
    for (const listedIndex of [index, 0]) {
      const key = tails.findLast((tail) => tail.index === listedIndex)?.key;
      if (key === undefined) continue;
      const file = await this.segmentFile(key, signal).catch(nullIfDamaged).catch(nullIfNotFound);
      if (file?.segment.head.last.index === index && lastMs(file) > lastMs(latest)) latest = file;
    }
    return latest;
  }

  /** Returns the result of the last proof of a history, or null if there is none that can be read. */
  async lastProof(
    history: string,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>> | null> {
    const [found] = await readInventory(this.objects, this.folder, proofPrefix(history), signal);
    const key = found?.proofs.at(-1)?.key;
    return key === undefined ? null : await this.json(key, signal).catch(nullIfDamaged);
  }

  async createJson(
    key: string,
    value: object,
    signal: AbortSignal,
    clocks?: Clocks,
  ): Promise<void> {
    await this.create(key, Buffer.from(`${JSON.stringify(value, null, 2)}\n`), signal, clocks);
  }

  /** Reads a JSON object, or returns null if the key does not exist. Rejects with "SnapshotDamaged" for any other content. */
  async json(key: string, signal: AbortSignal): Promise<Readonly<Record<string, unknown>> | null> {
    const bytes = await getSmall(this.objects, key, JSON_BYTES_MAX, signal).catch(nullIfNotFound);
    if (bytes === null) return null;
    try {
      const parsed: unknown = JSON.parse(bytes.toString());
      if (typeof parsed === "object" && parsed !== null) return parsed as Record<string, unknown>;
    } catch {
      // Invalid JSON gets the same error as any other content.
    }
    throw new TransferError("SnapshotDamaged", `${this.objects.uri(key)} is not a JSON object`);
  }

  /** Reads and decodes a segment or a tail. Rejects with "SnapshotDamaged" if it is damaged. */
  async segmentFile(key: string, signal: AbortSignal): Promise<SegmentFile> {
    const bytes = await getSmall(this.objects, key, SEGMENT_BYTES_MAX, signal);
    return { bytes, segment: this.#decode(key, bytes) };
  }

  /** Whether the object has the entries of this segment. Another archiver may have stored them with other times. */
  async hasEntriesOf(
    key: string,
    { bytes, last }: BuiltSegment,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (await this.#equals(key, bytes, signal)) return true;
    const { segment } = await this.segmentFile(key, signal);
    return segment.head.last.hash.equals(last.hash);
  }

  /** Whether the object has exactly these bytes. It is compared in chunks to save memory, since this runs for every segment. */
  async #equals(key: string, bytes: Buffer, signal: AbortSignal): Promise<boolean> {
    let rest = bytes;
    for await (const chunk of this.objects.get(key, signal)) {
      if (!rest.subarray(0, chunk.length).equals(chunk)) return false;
      rest = rest.subarray(chunk.length);
    }
    return rest.length === 0;
  }

  #decode(key: string, bytes: Buffer): Segment {
    try {
      return decodeSegment(bytes);
    } catch (thrown) {
      const { code, message } = QuorateError.from(thrown);
      const reason = code === "configuration" ? "Misconfigured" : "SnapshotDamaged";
      throw new TransferError(reason, `${this.objects.uri(key)}: ${message}`, thrown);
    }
  }
}

/** Turns the error for a damaged file into null, for callers that can do without the file. Throws any other error again. */
export function nullIfDamaged(thrown: unknown): null {
  if (thrown instanceof TransferError && thrown.reason === "SnapshotDamaged") return null;
  throw thrown;
}

/** Whether the error means that a retention policy forbids changing or deleting the object. */
export function isRetentionError(thrown: unknown): boolean {
  return thrown instanceof StoreError && thrown.kind === "immutable";
}

async function* asOneChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, undefined> {
  yield bytes;
}
