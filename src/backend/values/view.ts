/**
 * A consistent view of the store, which combines a snapshot of LevelDB with the value files of the same moment. For a record in a
 * value file, LevelDB returns a short summary, and the view reads the whole record from its place in the file.
 */
import type {
  BackendIterator,
  BackendRow,
  BackendView,
  IterateOptions,
  RecordsView,
  ValueRead,
} from "../backend.ts";
import { CHUNK_BYTES, type ValueFile } from "./file.ts";
import type { FileScan } from "./file-scan.ts";
import { findIn, type Place, placeOf } from "./files.ts";
import type { ValueReader } from "./reader.ts";
import { summaryOf } from "./summary.ts";

const NEXT_BYTES_DEFAULT = 256 * 1024;
/** Two records with a smaller gap between them are read together. */
const GAP_BYTES_MAX = 32 * 1024;

export class ValueView implements BackendView {
  readonly #levelDbView: RecordsView;
  readonly #reader: ValueReader;
  readonly #files: readonly ValueFile[];
  readonly #tracker = new ScanTracker();
  /** Keep the files open until the view is closed, even if they are deleted meanwhile. */
  #fileHolds: readonly AsyncDisposable[];

  constructor(view: RecordsView, files: readonly ValueFile[], reader: ValueReader) {
    this.#reader = reader;
    this.#levelDbView = view;
    this.#files = files;
    this.#fileHolds = files.map((file) => file.hold());
  }

  iterate(from: Uint8Array, end: Uint8Array | null, options: IterateOptions = {}): BackendIterator {
    const rows = this.#levelDbView.iterate(from, end, options);
    // `fromTables` reads LevelDB's table files directly, bypassing its snapshot, and is used only to read summaries. Such a
    // summary may be newer than the view's value files, so it must not be looked up in them.
    return options.fromTables === true
      ? rows
      : new ValueIterator(rows, this.#files, options, this.#tracker);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const values = await this.#levelDbView.getMany(keys);
    const places = values.map((value, at) =>
      value === undefined ? null : placeOfRow(this.#files, [keys[at] as Uint8Array, value]),
    );
    const fileValues = await readPlaces(places);
    return values.map((value, at) => fileValues[at] ?? value);
  }

  readMany(reads: readonly ValueRead[]): Promise<void> {
    const [first] = reads;
    if (first !== undefined) this.#tracker.reach(findIn(this.#files, first.main, first.sub));
    return this.#reader.readMany(reads, this.#files);
  }

  async close(): Promise<void> {
    const holds = this.#fileHolds;
    this.#fileHolds = [];
    this.#tracker.end();
    await Promise.all([
      this.#levelDbView.close(),
      ...holds.map((hold) => hold[Symbol.asyncDispose]()),
    ]);
  }
}

/**
 * Keeps a `FileScan`, which manages the page cache during a long read, on the file that a view is reading. A view is read in the
 * order of revisions, so it reads one file at a time.
 */
class ScanTracker {
  #file: ValueFile | null = null;
  #scan: FileScan | null = null;

  /** Advances the scan to `place`. Call it with the first record of each read. */
  reach(place: Place | null): void {
    if (place === null) return;
    const { file, at } = place;
    if (file !== this.#file) this.end();
    this.#file = file;
    (this.#scan ??= file.beginScan()).reach(file.index.offsetOf(at));
  }

  end(): void {
    this.#scan?.[Symbol.dispose]();
    this.#scan = null;
  }
}

class ValueIterator implements BackendIterator {
  readonly #rows: BackendIterator;
  readonly #files: readonly ValueFile[];
  readonly #options: IterateOptions;
  readonly #tracker: ScanTracker;
  /**
   * The rows of the last read from LevelDB, which may take several calls of `next` to return. For example, 100 summaries fit
   * easily into a `bytesMax` of 256 KiB, but if each stands for a value of 64 KiB, one call returns only four of them.
   */
  #fetchedRows: readonly BackendRow[] = [];
  #returnedCount = 0;

  constructor(
    rows: BackendIterator,
    files: readonly ValueFile[],
    options: IterateOptions,
    tracker: ScanTracker,
  ) {
    this.#tracker = tracker;
    this.#rows = rows;
    this.#files = files;
    this.#options = options;
  }

  async next(
    rowsMax: number,
    bytesMax: number = NEXT_BYTES_DEFAULT,
  ): Promise<readonly BackendRow[]> {
    if (this.#returnedCount === this.#fetchedRows.length) {
      this.#fetchedRows = await this.#rows.next(rowsMax, bytesMax);
      this.#returnedCount = 0;
    }
    const readsValues = this.#options.summaries !== true;
    const from = this.#returnedCount;
    const end = Math.min(this.#fetchedRows.length, from + rowsMax);
    const places: (Place | null)[] = [];
    for (let bytes = 0; this.#returnedCount < end && bytes < bytesMax;) {
      const place = placeOfRow(this.#files, this.#fetchedRows[this.#returnedCount++] as BackendRow);
      places.push(place);
      if (readsValues && place !== null) bytes += place.file.index.sizeOf(place.at);
    }
    const rows = this.#fetchedRows.slice(from, this.#returnedCount);
    const first = places.find((place) => place !== null);
    if (!readsValues || first === undefined) return rows;
    this.#tracker.reach(first);
    const fileValues = await readPlaces(places);
    return rows.map(([key, value], at) => [key, fileValues[at] ?? value]);
  }

  async close(): Promise<void> {
    await this.#rows.close();
  }
}

/** Returns where a value file has the row's record, or null if the row is a whole record and not a summary. */
function placeOfRow(files: readonly ValueFile[], [recordKey, value]: BackendRow): Place | null {
  const summary = summaryOf(recordKey, value);
  return summary === null ? null : placeOf(files, recordKey, summary);
}

/** Records that are close together in one file, and are fetched with a single read. */
interface SharedRead {
  readonly file: ValueFile;
  /** The records' numbers in the file's index. */
  readonly recordNumbers: number[];
  /** For each record, the position of its value in the result of `readPlaces`. */
  readonly slots: number[];
}

/** Reads the values at these places, and returns them in the same order. The value for a null place is undefined. */
async function readPlaces(
  places: readonly (Place | null)[],
): Promise<readonly (Uint8Array | undefined)[]> {
  const sharedReads: SharedRead[] = [];
  for (const [slot, place] of places.entries()) {
    if (place === null) continue;
    const last = sharedReads.at(-1);
    if (last?.file === place.file && canShareRead(last.recordNumbers, place)) {
      last.recordNumbers.push(place.at);
      last.slots.push(slot);
    } else sharedReads.push({ file: place.file, recordNumbers: [place.at], slots: [slot] });
  }
  const values = Array.from<Uint8Array | undefined>({ length: places.length });
  const reads = sharedReads.map(async ({ file, recordNumbers, slots }) => {
    for (const [at, value] of (await file.readValues(recordNumbers)).entries()) {
      values[slots[at] as number] = value;
    }
  });
  await Promise.all(reads);
  return values;
}

/** Whether the record at this place can share a read with the records `numbers` of the same file. */
function canShareRead(
  numbers: readonly number[],
  { file: { index, isFaulty }, at }: Place,
): boolean {
  // The last record of the read ends where the one after it begins. A negative gap means that this record is out of order.
  const gap = index.offsetOf(at) - index.offsetOf((numbers.at(-1) as number) + 1);
  const span = index.offsetOf(at) - index.offsetOf(numbers[0] as number);
  // A faulty file is read without gaps, so that a bad sector in a deleted record does not fail the live ones around it.
  return gap >= 0 && gap <= (isFaulty ? 0 : GAP_BYTES_MAX) && span < CHUNK_BYTES;
}
