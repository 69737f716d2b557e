/**
 * Wraps an object store to encrypt (seal) objects when they are written, and to decrypt (open) them when they are read. Objects
 * whose names end in .json stay readable, because they only describe backups, and hold none of the cluster's keys or values.
 * Objects that were stored without encryption can still be read.
 *
 * As in S3, a string `key` is the name of an object. A `SealingKey` is an encryption key.
 */
import {
  Opener,
  parseSealingKeys,
  SEALED_HEAD_BYTES,
  SEALED_MAGIC,
  Sealer,
  type SealingKey,
} from "../archive/sealing.ts";
import { QuorateError } from "../base/errors.ts";
import { decodeLoosely } from "../base/text.ts";
import { readUserBytes } from "../base/user-file.ts";
import type { ObjectInfo, ObjectStore, PutOptions } from "./store.ts";
import { TransferError } from "./transfer/result.ts";

const FLAG = "--encryption-key-file";

export class SealedStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #keyFile: string | null;
  #unencrypted: Set<string> | null = null;

  /**
   * `keyFile` has the format of `parseSealingKeys`, and its first key encrypts. If it is null, nothing is encrypted, and
   * encrypted objects cannot be read.
   */
  constructor(store: ObjectStore, keyFile: string | null) {
    this.#store = store;
    this.#keyFile = keyFile;
    this.#readSealingKeys(); // reports a wrong file at once
  }

  /** Returns a set that collects the objects which are read from now on, and which hold data without encryption. */
  trackUnencrypted(): ReadonlySet<string> {
    return (this.#unencrypted ??= new Set());
  }

  uri(key: string): string {
    return this.#store.uri(key);
  }

  async probe(signal: AbortSignal, prefix?: string): Promise<void> {
    await this.#store.probe(signal, prefix);
  }

  async put(key: string, body: AsyncIterable<Uint8Array>, options: PutOptions): Promise<number> {
    const sealingKey = isExempt(key) ? undefined : this.#readSealingKeys()[0];
    const stored = sealingKey === undefined ? body : seal(body, sealingKey);
    return await this.#store.put(key, stored, options);
  }

  async *get(key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    // The first bytes tell whether the object is encrypted. `head` collects them, and becomes null once that is decided. `opener`
    // stays null for an object without encryption.
    let opener: Opener | null = null;
    let head: Buffer | null = Buffer.alloc(0);
    try {
      for await (const chunk of this.#store.get(key, signal)) {
        let bytes = chunk;
        if (head !== null) {
          head = Buffer.concat([head, chunk]);
          if (head.length < SEALED_HEAD_BYTES) continue;
          bytes = head;
          if (isSealed(head)) {
            opener = new Opener(head, this.#readSealingKeys());
            bytes = head.subarray(SEALED_HEAD_BYTES);
          }
          head = null;
        }
        const opened = opener === null ? bytes : opener.add(bytes);
        if (opened.length > 0) yield opened;
      }
      // The object was shorter than a header. If it begins like an encrypted one, it is truncated, and `Opener` reports that.
      if (head !== null && isSealed(head)) opener = new Opener(head, this.#readSealingKeys());
      if (opener === null && !isExempt(key)) this.#unencrypted?.add(key);
      // What remains is the end of the decrypted data, or all of a short object without encryption.
      const last = opener === null ? head : opener.end();
      if (last !== null && last.length > 0) yield last;
    } catch (thrown) {
      throw thrown instanceof QuorateError ? toTransferError(this.uri(key), thrown) : thrown;
    }
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectInfo | null> {
    return await this.#store.head(key, signal);
  }

  async checkReadable(object: ObjectInfo, signal: AbortSignal): Promise<void> {
    await this.#store.checkReadable?.(object, signal);
  }

  list(prefix: string, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    return this.#store.list(prefix, signal);
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    await this.#store.delete(key, signal);
  }

  close(): void {
    this.#store.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Returns the encryption keys. The file is read each time, so that a new first key takes effect without a restart. */
  #readSealingKeys(): readonly SealingKey[] {
    if (this.#keyFile === null) return [];
    try {
      // The file is decoded loosely, because its comments may be in any encoding. A read error calls the file "it", since the
      // message below already names it.
      return parseSealingKeys(decodeLoosely(readUserBytes(this.#keyFile, "it")));
    } catch (thrown) {
      const reason = thrown instanceof Error ? thrown.message : String(thrown);
      throw new TransferError("Misconfigured", `${FLAG}=${this.#keyFile}: ${reason}`, thrown);
    }
  }
}

function isExempt(key: string): boolean {
  return key.endsWith(".json");
}

function isSealed(head: Buffer): boolean {
  return head.subarray(0, SEALED_MAGIC.length).equals(SEALED_MAGIC);
}

async function* seal(
  body: AsyncIterable<Uint8Array>,
  key: SealingKey,
): AsyncGenerator<Uint8Array, void, undefined> {
  const sealer = new Sealer(key);
  yield sealer.head;
  for await (const chunk of body) {
    const sealed = sealer.add(chunk);
    if (sealed.length > 0) yield sealed;
  }
  yield sealer.end();
}

/** Returns the error for a failed read, with the object's URI in its message. */
function toTransferError(uri: string, thrown: QuorateError): TransferError {
  const isMissingKey = thrown.code === "configuration";
  return new TransferError(
    isMissingKey ? "Misconfigured" : "SnapshotDamaged",
    `${uri}: ${thrown.message}${isMissingKey ? ` (${FLAG})` : ""}`,
    thrown,
  );
}
