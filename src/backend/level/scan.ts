/**
 * Reads records from LevelDB's table files without LevelDB. A member reads very many records when it starts and when it compacts
 * old revisions. LevelDB's iterator would allocate two Buffers for each, which costs more than the rest of the work.
 *
 * A key can have records in several layers, of which only the newest is valid. LevelDB keeps merging tables in the background, so
 * a table may be deleted before the scan reaches it.
 */
import { codeOf } from "../../base/errors.ts";
import type { RecordVisitor } from "../backend.ts";
import type { Bucket } from "../buckets.ts";
import { type Layer, readLayers } from "./manifest.ts";
import { LayerReader } from "./table.ts";

/**
 * Visits the records of `bucket` in key order, starting at the record key `from`. Nothing may have been written since the store
 * was opened. Returns null if all were visited. If LevelDB has replaced a table meanwhile, returns the key at which the caller
 * must continue through LevelDB. Throws "corruption" with the name of the file.
 */
export async function scanTables(
  directory: string,
  bucket: Bucket,
  from: Uint8Array,
  visit: RecordVisitor,
): Promise<Uint8Array | null> {
  const scan = new TableScan(directory, from, Uint8Array.of(bucket + 1), visit);
  const neverPause = (): boolean => false;
  try {
    return (await scan.run(neverPause)) === "replaced" ? scan.resumeKey : null;
  } finally {
    await scan.close();
  }
}

/** Visits the valid records with keys in [from, end), in key order, by reading all layers side by side. */
export class TableScan {
  readonly #directory: string;
  readonly #from: Uint8Array;
  readonly #end: Uint8Array;
  readonly #visit: RecordVisitor;
  /** The layers that have a current record in the range. */
  readonly #activeLayers: LayerReader[] = [];
  /** All layers, in the order in which LevelDB searches them for a key; null until they are opened. */
  #allLayers: readonly LayerReader[] | null = null;
  /** The key of the last record, visited or deleted. Further records with this key are older. */
  #lastKey = Buffer.alloc(256);
  #lastKeyLength = 0;
  /** Views of `#lastKey`, indexed by length, so that `visit` needs no new view for each key. */
  #keyViews: Uint8Array[] = [];
  /** The layer with the newest record of `#lastKey`. */
  #lastLayer: LayerReader | null = null;
  /**
   * Called with each key for which LevelDB's `Get` would find an outdated record first. That is a fault in stores of an earlier
   * release, which `migrations/heal.ts` repairs. The key is valid only during the call.
   */
  onShadowed: ((key: Uint8Array) => void) | null = null;

  /** The key that `visit` gets is valid only during the call. The value is never overwritten. */
  constructor(directory: string, from: Uint8Array, end: Uint8Array, visit: RecordVisitor) {
    this.#directory = directory;
    this.#from = from;
    this.#end = end;
    this.#visit = visit;
  }

  /** Whether the scan has passed at least one key. */
  get hasPassedAnyKey(): boolean {
    return this.#lastKeyLength > 0;
  }

  /** The key from which another scan can continue this one: the lowest key that was not visited yet. */
  get resumeKey(): Uint8Array {
    if (!this.hasPassedAnyKey) return this.#from;
    return Buffer.concat([this.#lastKey.subarray(0, this.#lastKeyLength), Uint8Array.of(0)]);
  }

  /**
   * Visits records until `isEnough` returns true, and then returns "paused": a later call continues the scan. Returns "replaced"
   * if a merge has deleted a table that the scan still needs, and the scan cannot continue. It also does if `areTablesValid`
   * returns false right after the tables were listed, or after that has failed.
   */
  async run(
    isEnough: () => boolean,
    areTablesValid: () => boolean = () => true,
  ): Promise<"paused" | "ended" | "replaced"> {
    const layers = this.#activeLayers;
    try {
      if (this.#allLayers === null) {
        const listed = await readLayers(this.#directory);
        if (!areTablesValid()) return "replaced";
        await this.#open(listed);
      }
      for (;;) {
        const [first, second = null] = layers.sort(byKey);
        if (first === undefined) return "ended";
        if (isEnough()) return "paused";
        const hasMore = await this.#visitUntil(first, second, isEnough);
        if (!hasMore) layers.shift();
      }
    } catch (error) {
      const isListOutdated = this.#allLayers === null && !areTablesValid();
      if (codeOf(error) === "ENOENT" || isListOutdated) return "replaced";
      throw error;
    }
  }

  async close(): Promise<void> {
    for (const layer of this.#allLayers ?? []) await layer.close();
  }

  async #open(layers: readonly Layer[]): Promise<void> {
    this.#allLayers = layers.map((tables) => new LayerReader(tables, this.#from));
    for (const layer of this.#allLayers)
      if (await this.#advanceInRange(layer)) this.#activeLayers.push(layer);
  }

  /**
   * Visits the records of `layer` until `other` has the lower key or `isEnough` returns true. Also stops when it has to load
   * further blocks. Returns false if `layer` has no more records in the range.
   */
  async #visitUntil(
    layer: LayerReader,
    other: LayerReader | null,
    isEnough: () => boolean,
  ): Promise<boolean> {
    do {
      this.#visitIfNewest(layer);
      if (!layer.advance()) return await this.#advanceInRange(layer);
      if (!isBelow(layer, this.#end)) return false;
    } while ((other === null || byKey(layer, other) < 0) && !isEnough());
    return true;
  }

  /** Moves `layer` to its next record in the range; false if there is none. */
  async #advanceInRange(layer: LayerReader): Promise<boolean> {
    // `advance` moves within the blocks in memory, and `load` reads the next ones. Records below `#from` are skipped.
    do {
      while (layer.advance()) if (!isBelow(layer, this.#from)) return isBelow(layer, this.#end);
    } while (await layer.load());
    return false;
  }

  #visitIfNewest(layer: LayerReader): void {
    const { key, keyLength } = layer;
    if (keyLength === this.#lastKeyLength && isSame(key, this.#lastKey, keyLength))
      return this.#reportIfShadowed(layer);
    this.#lastLayer = layer;
    if (keyLength > this.#lastKey.length) {
      this.#lastKey = Buffer.alloc(2 * keyLength);
      this.#keyViews = [];
    }
    for (let at = 0; at < keyLength; at++) this.#lastKey[at] = key[at] as number;
    this.#lastKeyLength = keyLength;
    if (layer.deleted) return;
    const view = (this.#keyViews[keyLength] ??= this.#lastKey.subarray(0, keyLength));
    this.#visit(view, layer.bytes.subarray(layer.valueFrom, layer.valueEnd));
  }

  /** Calls `onShadowed` if LevelDB searches `layer`, which has an older record of the key, before the one with the newest. */
  #reportIfShadowed(layer: LayerReader): void {
    if (this.onShadowed === null || this.#allLayers === null || this.#lastLayer === null) return;
    if (this.#allLayers.indexOf(layer) < this.#allLayers.indexOf(this.#lastLayer))
      this.onShadowed(layer.key.subarray(0, layer.keyLength));
  }
}

function isBelow(layer: LayerReader, key: Uint8Array): boolean {
  const length = Math.min(layer.keyLength, key.length);
  for (let at = 0; at < length; at++) {
    const order = (layer.key[at] as number) - (key[at] as number);
    if (order !== 0) return order < 0;
  }
  return layer.keyLength < key.length;
}

/** Orders by key, and equal keys from new to old. For such short keys a loop is faster than `Buffer.compare`. */
function byKey(a: LayerReader, b: LayerReader): number {
  const length = Math.min(a.keyLength, b.keyLength);
  for (let at = 0; at < length; at++) {
    const order = (a.key[at] as number) - (b.key[at] as number);
    if (order !== 0) return order;
  }
  return a.keyLength - b.keyLength || b.sequence - a.sequence;
}

/** Compares from the end, because consecutive revisions differ there. */
function isSame(a: Uint8Array, b: Uint8Array, length: number): boolean {
  for (let at = length - 1; at >= 0; at--) if (a[at] !== b[at]) return false;
  return true;
}
