/**
 * Finds the tables of a LevelDB store, for code that reads them without LevelDB. The file CURRENT names the manifest. Each record
 * of the manifest is a version edit, which lists the tables that were added and deleted (see doc/impl.md and doc/log_format.md of
 * LevelDB). Applying all edits in order gives the current tables.
 *
 * The manifest is divided into blocks of 32 KiB. A record is stored as one fragment, or as several if it crosses the end of a
 * block. Each fragment has a head, followed by its data.
 */
import { access, open, readFile } from "node:fs/promises";
import { join } from "node:path";

import { copyBytes } from "../../base/bytes.ts";
import { crc32c } from "../../base/checksum.ts";
import { QuorateError } from "../../base/errors.ts";

const BLOCK_BYTES = 32 * 1024;
/** Version edits applied in one iteration of the event loop: well under a millisecond of work. */
const EDITS_PER_ITERATION = 500;
/** The head of a fragment has a masked CRC (4 bytes), the data's length (2), and a type (1). The CRC covers type and data. */
const FRAGMENT_HEAD_BYTES = 7;
const FRAGMENT_LENGTH_OFFSET = 4;
const FRAGMENT_TYPE_OFFSET = 6;
/** The types of fragments: a full record, or the first or last part of one. The parts in between have type 3. */
const FRAGMENT_FULL = 1;
const FRAGMENT_FIRST = 2;
const FRAGMENT_LAST = 4;
const CRC_MASK_DELTA = 0xa282ead8;
/** LevelDB appends a sequence number and a type to each key. */
export const KEY_TAIL_BYTES = 8;

/** Fields of a version edit (see db/version_edit.cc of LevelDB). */
const EditTag = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLog: 9,
} as const;

/** A table that the manifest currently lists. */
export interface LiveTable {
  readonly path: string;
  /** Size of the file. */
  readonly size: number;
  /** The first and the last key in the table. */
  readonly smallest: Uint8Array;
  readonly largest: Uint8Array;
}

/**
 * Tables that do not overlap, in key order. The tables of level 0 may overlap, so each is a layer by itself. Each higher level
 * forms one layer.
 */
export type Layer = readonly LiveTable[];

/**
 * Returns the store's tables, grouped into layers, in the order in which LevelDB searches them for a key. Throws QuorateError
 * "corruption" if the manifest is damaged.
 */
export async function readLayers(directory: string): Promise<readonly Layer[]> {
  return await new ManifestReader(directory).read();
}

/** Reads the manifest of a store in use repeatedly. Each time it reads only the edits that were appended since. */
export class ManifestReader {
  readonly #directory: string;
  #path = "";
  /** The live tables, by level and then by file number. */
  #tablesByLevel = new Map<number, Map<number, LiveTable>>();
  /** Offset after the last complete record. */
  #readUpTo = 0;
  #logNumber = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Like `readLayers`. Calls must not overlap. */
  async read(): Promise<readonly Layer[]> {
    await this.#readEdits();
    return layersOf(this.#tablesByLevel);
  }

  /**
   * Returns the manifest's log number: the writes of all of LevelDB's `*.log` files with a lower number are in tables. Calls must
   * not overlap.
   */
  async logNumber(): Promise<number> {
    await this.#readEdits();
    return this.#logNumber;
  }

  async #readEdits(): Promise<void> {
    const path = await manifestPath(this.#directory);
    if (path !== this.#path) {
      this.#path = path;
      this.#tablesByLevel = new Map();
      this.#readUpTo = 0;
      this.#logNumber = 0;
    }
    // The file is read from the start of the block, because `records` needs to know where the block boundaries are.
    const blockStart = this.#readUpTo - (this.#readUpTo % BLOCK_BYTES);
    const bytes = await readFrom(path, blockStart);
    let edits = 0;
    for (const { record, end } of records(bytes, path, this.#readUpTo - blockStart)) {
      const edit = new Edit(record, path, this.#directory);
      edit.applyTo(this.#tablesByLevel);
      this.#logNumber = edit.logNumber ?? this.#logNumber;
      this.#readUpTo = blockStart + end;
      if (++edits % EDITS_PER_ITERATION === 0)
        await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

function layersOf(
  tablesByLevel: ReadonlyMap<number, ReadonlyMap<number, LiveTable>>,
): readonly Layer[] {
  const layers: Layer[] = [];
  for (const [level, tables] of [...tablesByLevel].toSorted(([a], [b]) => a - b)) {
    const oldestFirst = [...tables].toSorted(([a], [b]) => a - b).map(([, table]) => table);
    if (level === 0) layers.push(...oldestFirst.toReversed().map((table) => [table]));
    else if (tables.size > 0)
      layers.push(oldestFirst.toSorted((a, b) => Buffer.compare(a.smallest, b.smallest)));
  }
  return layers;
}

async function readFrom(path: string, offset: number): Promise<Buffer> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    const bytes = Buffer.allocUnsafeSlow(Math.max(0, size - offset));
    const { bytesRead } = await file.read(bytes, 0, bytes.length, offset);
    return bytes.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/** Returns the path of the manifest in use. Throws QuorateError "corruption" if CURRENT does not name one. */
export async function manifestPath(directory: string): Promise<string> {
  const path = join(directory, "CURRENT");
  const current = await readFile(path, "latin1");
  const manifest = join(directory, current.trimEnd());
  try {
    if (!/^MANIFEST-\d+\n$/.test(current))
      throw new Error("its content is not the name of a manifest");
    await access(manifest);
    return manifest;
  } catch (error) {
    // An error of the disk is not reported as damage, because a damaged store would be replaced.
    if (error instanceof Error && "code" in error && error.code !== "ENOENT") throw error;
    throw new QuorateError("corruption", `${path} is damaged: it names no manifest`, error);
  }
}

/** Whether the last record of the file is complete. */
export async function isManifestWhole(path: string): Promise<boolean> {
  const walk = records(await readFile(path), path);
  for (;;) {
    const step = walk.next();
    if (step.done === true) return step.value;
  }
}

/**
 * Yields the records of a file in LevelDB's log format, each with the offset in `bytes` at which it ends. `bytes` must begin at a
 * block boundary, and reading begins at the offset `from`.
 *
 * The generator's return value says whether `bytes` ends with a complete record. An incomplete one is still being written, and is
 * left out.
 */
function* records(
  bytes: Buffer,
  path: string,
  from = 0,
): Generator<{ readonly record: Buffer; readonly end: number }, boolean> {
  let fragments: Buffer[] = [];
  let at = from;
  let lastRecordEnd = from;
  while (at + FRAGMENT_HEAD_BYTES <= bytes.length) {
    const room = BLOCK_BYTES - (at % BLOCK_BYTES);
    // The rest of a block is padding if it is too short for the head of a fragment.
    if (room < FRAGMENT_HEAD_BYTES) {
      at += room;
      continue;
    }
    const length = bytes.readUInt16LE(at + FRAGMENT_LENGTH_OFFSET);
    const type = bytes[at + FRAGMENT_TYPE_OFFSET] ?? 0;
    const end = at + FRAGMENT_HEAD_BYTES + length;
    if (end > bytes.length) return false;
    const masked = bytes.readUInt32LE(at);
    if (unmask(masked) !== crc32c(bytes.subarray(at + FRAGMENT_TYPE_OFFSET, end))) {
      throw new QuorateError("corruption", `${path}: the record at offset ${at} is damaged`);
    }
    if (type === FRAGMENT_FULL || type === FRAGMENT_FIRST) fragments = [];
    fragments.push(bytes.subarray(at + FRAGMENT_HEAD_BYTES, end));
    at = end;
    if (type !== FRAGMENT_FULL && type !== FRAGMENT_LAST) continue;
    lastRecordEnd = end;
    yield { record: Buffer.concat(fragments), end };
  }
  return lastRecordEnd === bytes.length;
}

/** Undoes the mask that LevelDB applies to the CRCs that it stores (see its util/crc32c.h). */
export function unmask(masked: number): number {
  const rotated = (masked - CRC_MASK_DELTA) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

/** Decodes one version edit, which is a series of fields. Each field is an `EditTag` followed by its values. */
class Edit {
  readonly #bytes: Buffer;
  readonly #path: string;
  readonly #directory: string;
  #at = 0;
  /** Set by `applyTo`; null if the edit has none. */
  logNumber: number | null = null;

  constructor(bytes: Buffer, path: string, directory: string) {
    this.#bytes = bytes;
    this.#path = path;
    this.#directory = directory;
  }

  /** Adds and deletes the edit's tables, and sets `logNumber`. The other fields are read only to get past them. */
  applyTo(tablesByLevel: Map<number, Map<number, LiveTable>>): void {
    while (this.#at < this.#bytes.length) {
      const tag = this.#varint();
      switch (tag) {
        case EditTag.comparator:
          this.#lengthPrefixedBytes();
          break;
        case EditTag.logNumber:
          this.logNumber = this.#varint();
          break;
        case EditTag.nextFile:
        case EditTag.lastSequence:
        case EditTag.previousLog:
          this.#varint();
          break;
        case EditTag.compactPointer:
          this.#varint();
          this.#lengthPrefixedBytes();
          break;
        case EditTag.deletedFile: {
          const level = this.#varint();
          const fileNumber = this.#varint();
          tablesByLevel.get(level)?.delete(fileNumber);
          break;
        }
        case EditTag.newFile:
          this.#addFile(tablesByLevel);
          break;
        default:
          throw this.#damaged(`it has an unknown field ${tag}`);
      }
    }
  }

  #addFile(tablesByLevel: Map<number, Map<number, LiveTable>>): void {
    const level = this.#varint();
    const number = this.#varint();
    const size = this.#varint();
    const smallest = this.#userKey();
    const largest = this.#userKey();
    const path = join(this.#directory, `${String(number).padStart(6, "0")}.ldb`);
    const tables = tablesByLevel.getOrInsert(level, new Map());
    tables.set(number, { path, size, smallest, largest });
  }

  /** Reads a key, and returns it without the tail that LevelDB has appended. */
  #userKey(): Uint8Array {
    const key = this.#lengthPrefixedBytes();
    if (key.length < KEY_TAIL_BYTES) throw this.#damaged("it contains a key that is too short");
    // The key lives as long as its table. Without a copy, it would keep 64 KiB of Node's pool of buffers in memory.
    return copyBytes(key.subarray(0, key.length - KEY_TAIL_BYTES));
  }

  #lengthPrefixedBytes(): Uint8Array {
    const length = this.#varint();
    const from = this.#at;
    this.#at += length;
    if (this.#at > this.#bytes.length) throw this.#damaged("it ends in the middle of a field");
    return this.#bytes.subarray(from, this.#at);
  }

  #varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.#bytes[this.#at++];
      if (byte === undefined || scale > 2 ** 49)
        throw this.#damaged("it contains an invalid number");
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }

  #damaged(found: string): QuorateError {
    return new QuorateError("corruption", `${this.#path} is damaged: ${found}`);
  }
}
