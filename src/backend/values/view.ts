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

const BYTES_DEFAULT = 256 * 1024;
/** Two records with a smaller gap between them are read together. */
const GAP_BYTES_MAX = 32 * 1024;

export class ValueView implements BackendView {
  readonly #view: RecordsView;
  readonly #reader: ValueReader;
  readonly #files: readonly ValueFile[];
  readonly #tracker = new ScanTracker();
  #holds: readonly AsyncDisposable[];

  constructor(view: RecordsView, files: readonly ValueFile[], reader: ValueReader) {
    this.#reader = reader;
    this.#view = view;
    this.#files = files;
    this.#holds = files.map((file) => file.hold());
    reader.views.add(this);
  }

  iterate(from: Uint8Array, end: Uint8Array | null, options: IterateOptions = {}): BackendIterator {
    const rows = this.#view.iterate(from, end, options);
    // With `fromTables`, the caller wants summaries. These may be newer than the view's files, so they are not looked up there.
    return options.fromTables === true
      ? rows
      : new ValueIterator(rows, this.#files, options, this.#tracker);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const values = await this.#view.getMany(keys);
    const places = values.map((value, at) =>
      value === undefined ? null : placeOfRow(this.#files, [keys[at] as Uint8Array, value]),
    );
    const whole = await readPlaces(places);
    return values.map((value, at) => whole[at] ?? value);
  }

  readMany(reads: readonly ValueRead[]): Promise<void> {
    const [first] = reads;
    if (first !== undefined) this.#tracker.reach(findIn(this.#files, first.main, first.sub));
    return this.#reader.readMany(reads, this.#files);
  }

  async close(): Promise<void> {
    const holds = this.#holds;
    this.#holds = [];
    this.#tracker.end();
    try {
      await Promise.all([this.#view.close(), ...holds.map((hold) => hold[Symbol.asyncDispose]())]);
    } finally {
      this.#reader.views.delete(this);
    }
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
   * The rows of LevelDB's last read, of which `#taken` have been returned. Short summaries stand for large values, so a call of
   * `next` may reach `bytesMax` before it has taken all rows.
   */
  #ahead: readonly BackendRow[] = [];
  #taken = 0;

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

  async next(rowsMax: number, bytesMax: number = BYTES_DEFAULT): Promise<readonly BackendRow[]> {
    if (this.#taken === this.#ahead.length) {
      this.#ahead = await this.#rows.next(rowsMax, bytesMax);
      this.#taken = 0;
    }
    const readsValues = this.#options.summaries !== true;
    const from = this.#taken;
    const end = Math.min(this.#ahead.length, from + rowsMax);
    const places: (Place | null)[] = [];
    for (let bytes = 0; this.#taken < end && bytes < bytesMax;) {
      const place = placeOfRow(this.#files, this.#ahead[this.#taken++] as BackendRow);
      places.push(place);
      if (readsValues && place !== null) bytes += place.file.index.sizeOf(place.at);
    }
    const rows = this.#ahead.slice(from, this.#taken);
    const first = places.find((place) => place !== null);
    if (!readsValues || first === undefined) return rows;
    this.#tracker.reach(first);
    const whole = await readPlaces(places);
    return rows.map(([key, value], at) => [key, whole[at] ?? value]);
  }

  async close(): Promise<void> {
    await this.#rows.close();
  }
}

function placeOfRow(files: readonly ValueFile[], [recordKey, value]: BackendRow): Place | null {
  const summary = summaryOf(recordKey, value);
  return summary === null ? null : placeOf(files, recordKey, summary);
}

/** Reads the values at these places, and returns them in the same order. Records that are neighbors in a file share a read. */
async function readPlaces(
  places: readonly (Place | null)[],
): Promise<readonly (Uint8Array | undefined)[]> {
  const runs: { file: ValueFile; numbers: number[]; slots: number[] }[] = [];
  for (const [slot, place] of places.entries()) {
    if (place === null) continue;
    const run = runs.at(-1);
    if (run?.file === place.file && continues(run.numbers, place)) {
      run.numbers.push(place.at);
      run.slots.push(slot);
    } else runs.push({ file: place.file, numbers: [place.at], slots: [slot] });
  }
  const values = Array.from<Uint8Array | undefined>({ length: places.length });
  const reads = runs.map(async ({ file, numbers, slots }) => {
    for (const [at, value] of (await file.readValues(numbers)).entries()) {
      values[slots[at] as number] = value;
    }
  });
  await Promise.all(reads);
  return values;
}

/** Whether the record at this place can share a read with the records `numbers` of the same file. */
function continues(numbers: readonly number[], { file: { index, isFaulty }, at }: Place): boolean {
  const gap = index.offsetOf(at) - index.offsetOf((numbers.at(-1) as number) + 1);
  const span = index.offsetOf(at) - index.offsetOf(numbers[0] as number);
  // A faulty file is read without gaps, so that a bad sector in a deleted record does not fail the live ones around it.
  return gap >= 0 && gap <= (isFaulty ? 0 : GAP_BYTES_MAX) && span < CHUNK_BYTES;
}
