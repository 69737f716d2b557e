/** Reads the log of a stopped member without changing it, for the offline commands and for the checks before a start. */
import { closeSync, fstatSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../../src/base/errors.ts";
import type { LogDevice } from "../../../src/wal/log-device.ts";
import type { Entry, Index, Term } from "../../../src/raft/types.ts";
import { readRange } from "../../../src/wal/reader.ts";
import { recover, type Recovered } from "../../../src/wal/recover.ts";
import type { Identity } from "./data-dir.ts";

/** The beginning of every log file: the cluster id and the member id. */
export function logMetadata({ clusterId, memberId }: Identity): Buffer {
  const metadata = Buffer.alloc(16);
  metadata.writeBigUInt64BE(clusterId, 0);
  metadata.writeBigUInt64BE(memberId, 8);
  return metadata;
}

/**
 * Reads the log as a starting member does: if files are missing in the middle, the log begins after the last such gap. Throws
 * "logCorruption", naming file and offset, or "configuration" if the log does not belong to `identity`. If `identity` is null,
 * the log may belong to any member.
 */
export function recoverReadOnly(device: ReadOnlyDevice, identity: Identity | null): Recovered {
  return recover(device, identity === null ? null : logMetadata(identity));
}

/** The entries of a stopped member's log. */
export class ReadOnlyLog {
  readonly #device: ReadOnlyDevice;
  readonly #recovered: Recovered;

  /** Throws as `recoverReadOnly` does. */
  constructor(directory: string, identity: Identity) {
    this.#device = new ReadOnlyDevice(directory);
    this.#recovered = recoverReadOnly(this.#device, identity);
  }

  /** The highest term that the member has seen. */
  get highestTerm(): Term {
    return this.#recovered.hardState.term;
  }

  firstIndex(): Index {
    return this.#recovered.map.first;
  }

  lastIndex(): Index {
    return this.#recovered.map.last;
  }

  term(index: Index): Term | null {
    return this.#recovered.map.term(index);
  }

  entries(from: Index, end: Index, bytesMax: number): readonly Entry[] | null {
    const { map, salt } = this.#recovered;
    // The salt is a random number that all writes to a log share. It is null if the log has never been written to.
    return salt === null ? null : readRange(this.#device, map, salt, { from, end, bytesMax });
  }
}

/** Gives the WAL's code access to the files of a directory. Every read blocks, and every attempt to write fails. */
export class ReadOnlyDevice implements LogDevice {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  list(): readonly string[] {
    const entries = readdirSync(this.#directory, { withFileTypes: true });
    const files = entries.filter((entry) => entry.isFile() && !entry.name.endsWith(".tmp"));
    return files.map(({ name }) => name).toSorted();
  }

  sizeOf(name: string): number {
    return statSync(join(this.#directory, name)).size;
  }

  readNow(name: string, offset: number, length: number): Uint8Array {
    return this.read(name, offset, length);
  }

  async load(name: string, offset: number, length: number): Promise<Uint8Array> {
    return await Promise.resolve(this.read(name, offset, length));
  }

  read(name: string, offset: number, length: number): Uint8Array {
    const file = openSync(join(this.#directory, name), "r");
    try {
      const bytes = Buffer.allocUnsafeSlow(length);
      if (readSync(file, bytes, 0, length, offset) === length) return bytes;
      const { size } = fstatSync(file);
      throw new QuorateError("storage", `${name} has ${size} bytes, fewer than ${offset + length}`);
    } finally {
      closeSync(file);
    }
  }

  create(): Promise<void> {
    return Promise.reject(readOnlyError());
  }

  remove(): Promise<void> {
    return Promise.reject(readOnlyError());
  }

  write(): Promise<void> {
    return Promise.reject(readOnlyError());
  }

  buffer(): Uint8Array {
    throw readOnlyError();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function readOnlyError(): QuorateError {
  return new QuorateError("internal", "the log is open for reading only");
}
