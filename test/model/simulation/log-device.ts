/**
 * A disk in memory for the WAL. A crash may do what it does to a real disk: any of the 512-byte sectors of the write in flight
 * may be written, or its bytes up to any point; an interrupted creation or removal has happened or not. Completed operations
 * stay.
 */
import { assert, assertDefined } from "../../../src/base/assert.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Random } from "../../../src/base/ports.ts";
import type { LogDevice } from "../../../src/wal/log-device.ts";

const SECTOR = 512;

/** The durable files. */
export class LogDisk {
  readonly files: Map<string, Uint8Array> = new Map();
  /** Size of the disk: creating a file that does not fit is rejected. */
  roomBytes: number = Infinity;
  /** All changes since the start, in order, for tests that check their number or order. */
  readonly operations: string[] = [];

  /** An independent copy. */
  clone(): LogDisk {
    const copy = new LogDisk();
    for (const [name, bytes] of this.files) copy.files.set(name, bytes.slice());
    copy.roomBytes = this.roomBytes;
    return copy;
  }

  get usedBytes(): number {
    let sum = 0;
    for (const { length } of this.files.values()) sum += length;
    return sum;
  }
}

interface Operation {
  readonly what: string;
  /** Makes it durable. Throws if it cannot be done. */
  readonly land: () => void;
  /** Called if a crash interrupts the operation. */
  readonly tear: (random: Random) => void;
}

export interface MemoryLogDeviceOptions {
  readonly disk: LogDisk;
  /** Completes an operation later; by default in the next microtask. A simulator passes the scheduling of its clock. */
  readonly schedule?: (run: () => void) => void;
  /** Called when each operation begins. May throw, so that it fails, or call `crash`. */
  readonly onOperation?: (what: string) => void;
}

/** The disk as one process uses it. After `crash` no operation completes any more; open another device over the same disk. */
export class MemoryLogDevice implements LogDevice {
  readonly #disk: LogDisk;
  readonly #schedule: (run: () => void) => void;
  readonly #onOperation: (what: string) => void;
  readonly #underWay = new Set<Operation>();
  #writing = false;
  #dead = false;

  constructor(options: MemoryLogDeviceOptions) {
    this.#disk = options.disk;
    this.#schedule = options.schedule ?? queueMicrotask;
    this.#onOperation = options.onOperation ?? (() => {});
  }

  /** Simulates a power failure: `random` decides what is left of each operation in progress. */
  crash(random: Random): void {
    if (this.#dead) return;
    this.#dead = true;
    for (const operation of this.#underWay) operation.tear(random);
    this.#underWay.clear();
  }

  get dead(): boolean {
    return this.#dead;
  }

  list(): readonly string[] {
    return [...this.#disk.files.keys()].toSorted();
  }

  sizeOf(name: string): number {
    return this.#file(name).length;
  }

  read(name: string, offset: number, length: number): Uint8Array {
    const file = this.#file(name);
    if (offset + length > file.length) throw new QuorateError("storage", `${name} ends before`);
    return file.slice(offset, offset + length);
  }

  /** This disk has no page cache. */
  readNow(): null {
    return null;
  }

  async load(name: string, offset: number, length: number): Promise<Uint8Array> {
    const bytes = this.read(name, offset, length);
    await new Promise<void>((resolve) => this.#schedule(resolve));
    return bytes;
  }

  buffer(size: number): Uint8Array {
    return new Uint8Array(size);
  }

  create(name: string, size: number, recycled: string | null): Promise<void> {
    const land = (): void => {
      const { files } = this.#disk;
      assert(!files.has(name), "a file is created once");
      if (recycled === null) {
        if (this.#disk.usedBytes + size > this.#disk.roomBytes) {
          throw new QuorateError("resourceExhausted", `create ${name}: no room`);
        }
        files.set(name, new Uint8Array(size));
        return;
      }
      const bytes = this.#file(recycled);
      assert(bytes.length === size, "a recycled file keeps its size");
      files.delete(recycled);
      files.set(name, bytes);
    };
    const what = recycled === null ? `create ${name}` : `rename ${recycled} ${name}`;
    return this.#perform({ what, land, tear: (random) => eitherWay(random, land) });
  }

  remove(name: string): Promise<void> {
    const land = (): void => {
      this.#file(name);
      this.#disk.files.delete(name);
    };
    const tear = (random: Random): void => eitherWay(random, land);
    return this.#perform({ what: `remove ${name}`, land, tear });
  }

  write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    assert(!this.#writing, "one write is in flight");
    assert(offset + bytes.length <= this.sizeOf(name), "a write stays within its file");
    this.#writing = true;
    const land = (): void => {
      this.#writing = false;
      this.#file(name).set(bytes, offset);
    };
    const tear = (random: Random): void => tearWrite(this.#file(name), offset, bytes, random);
    return this.#perform({ what: `write ${name} ${offset} ${bytes.length}`, land, tear });
  }

  async close(): Promise<void> {
    if (!this.#dead) assert(this.#underWay.size === 0, "nothing is under way at close");
    this.#dead = true;
  }

  #file(name: string): Uint8Array {
    return assertDefined(this.#disk.files.get(name), `${name} is on the disk`);
  }

  #perform(operation: Operation): Promise<void> {
    if (this.#dead) return new Promise(() => {});
    this.#underWay.add(operation);
    this.#disk.operations.push(operation.what);
    return new Promise((resolve, reject) => {
      try {
        this.#onOperation(operation.what);
      } catch (error) {
        this.#underWay.delete(operation);
        reject(error);
        return;
      }
      this.#schedule(() => {
        if (!this.#underWay.delete(operation)) return;
        try {
          operation.land();
          resolve();
        } catch (error) {
          reject(error);
        }
      });
    });
  }
}

function eitherWay(random: Random, land: () => void): void {
  if (random.next() < 0.5) return;
  try {
    land();
  } catch {
    // The operation would have failed, so nothing has changed.
  }
}

/** Writes nothing, everything, a prefix, or some sectors. */
function tearWrite(file: Uint8Array, offset: number, bytes: Uint8Array, random: Random): void {
  const choice = random.next();
  if (choice < 0.2) return;
  if (choice < 0.4) {
    file.set(bytes, offset);
    return;
  }
  if (choice < 0.7) {
    file.set(bytes.subarray(0, random.between(0, bytes.length + 1)), offset);
    return;
  }
  for (let at = 0; at < bytes.length; at += SECTOR) {
    if (random.next() < 0.5) file.set(bytes.subarray(at, at + SECTOR), offset + at);
  }
}
