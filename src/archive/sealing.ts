/**
 * Seals (encrypts) the files of archives and backups before they leave the machine, and opens (decrypts) them. Each file has a
 * random key of its own, which is encrypted with one of the keys in the administrator's key file. The format may change only by
 * adding a version. All integers are big-endian.
 *
 *     0 u32 magic       "QSEA"
 *     4 u32 version     1
 *     8  8 bytes        id of the administrator's key: the beginning of an HMAC with it
 *    16 12 bytes        nonce
 *    28 32 bytes        the file's key, encrypted with the administrator's; the bytes before are authenticated too
 *    60 16 bytes        tag
 *    76     blocks of 64 KiB, the last one shorter or as long, each encrypted with the file's key and followed by its tag
 *
 * The cipher is AES-256-GCM. The nonce of a block is a u32, which is 1 for the last block and 0 for the others, followed by the
 * block's number as a u64. Moving a block or cutting off the end of the file is therefore detected.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  randomBytes,
  timingSafeEqual,
} from "node:crypto";
import { QuorateError } from "../base/errors.ts";

/** A key of 32 bytes, known by its id. */
export interface SealingKey {
  readonly id: Buffer;
  readonly bytes: Buffer;
}

/** The first four bytes of a file that was sealed. */
export const SEALED_MAGIC: Buffer = Buffer.from("QSEA");
export const SEALED_HEAD_BYTES = 76;

const VERSION = 1;
const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const ID_BYTES = 8;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const BLOCK_BYTES = 64 * 1024;
const ID_AT = 8;
const NONCE_AT = 16;
const KEY_AT = 28;
const TAG_AT = 60;

/**
 * Parses a key file, which has one key per line, in base64 or hexadecimal. Empty lines and lines that begin with # are skipped.
 * Throws "configuration" with the number of a bad line, never with its content.
 */
export function parseSealingKeys(text: string): readonly SealingKey[] {
  const keys = text.split("\n").flatMap((line, at) => {
    const trimmed = line.trim();
    return trimmed === "" || trimmed.startsWith("#") ? [] : [parseKey(trimmed, at + 1)];
  });
  if (keys.length > 0) return keys;
  throw new QuorateError(
    "configuration",
    "there is no key in it: create one with openssl rand -base64 32",
  );
}

/** Seals (encrypts) a file piece by piece. */
export class Sealer {
  readonly #fileKey = randomBytes(KEY_BYTES);
  #blockNumber = 0;
  #pendingBytes: Buffer = Buffer.alloc(0);
  /** The beginning of the file. */
  readonly head: Buffer;

  constructor({ id, bytes }: SealingKey) {
    const head = Buffer.alloc(SEALED_HEAD_BYTES);
    head.set(SEALED_MAGIC);
    head.writeUInt32BE(VERSION, 4);
    head.set(id, ID_AT);
    head.set(randomBytes(NONCE_BYTES), NONCE_AT);
    const cipher = createCipheriv(CIPHER, bytes, head.subarray(NONCE_AT, KEY_AT));
    cipher.setAAD(head.subarray(0, KEY_AT));
    head.set(Buffer.concat([cipher.update(this.#fileKey), cipher.final()]), KEY_AT);
    head.set(cipher.getAuthTag(), TAG_AT);
    this.head = head;
  }

  /** Adds bytes, and returns the encrypted blocks that are now complete. */
  add(bytes: Uint8Array): Buffer {
    const all = Buffer.concat([this.#pendingBytes, bytes]);
    const sealed: Buffer[] = [];
    let at = 0;
    // A full block is held back until another byte follows, because the last block gets a different nonce.
    for (; all.length - at > BLOCK_BYTES; at += BLOCK_BYTES)
      sealed.push(...this.#sealBlock(all.subarray(at, at + BLOCK_BYTES), "earlier"));
    this.#pendingBytes = all.subarray(at);
    return Buffer.concat(sealed);
  }

  /** Returns the last block. */
  end(): Buffer {
    return Buffer.concat(this.#sealBlock(this.#pendingBytes, "last"));
  }

  #sealBlock(bytes: Uint8Array, place: "earlier" | "last"): readonly Buffer[] {
    const cipher = createCipheriv(CIPHER, this.#fileKey, nonceOf(this.#blockNumber++, place));
    return [cipher.update(bytes), cipher.final(), cipher.getAuthTag()];
  }
}

/** Opens a sealed file piece by piece. Every method throws "corruption" if the file was changed or cut off. */
export class Opener {
  readonly #fileKey: Buffer;
  #blockNumber = 0;
  #pendingBytes: Buffer = Buffer.alloc(0);

  /** `head` is the first `SEALED_HEAD_BYTES` of the file. If `keys` lacks the needed key, throws "configuration" with its id. */
  constructor(head: Buffer, keys: readonly SealingKey[]) {
    if (head.length < SEALED_HEAD_BYTES) throw modifiedError();
    const version = head.readUInt32BE(4);
    if (version !== VERSION)
      throw new QuorateError(
        "configuration",
        `it is encrypted with format version ${version}, but this release reads version ${VERSION}`,
      );
    const id = head.subarray(ID_AT, NONCE_AT);
    const key = keys.find((each) => timingSafeEqual(each.id, id));
    if (key === undefined)
      throw new QuorateError(
        "configuration",
        `it is encrypted with the key ${id.toString("hex")}, which is not in the key file: add that key to the file on a new line`,
      );
    const nonce = head.subarray(NONCE_AT, KEY_AT);
    const sealed = head.subarray(KEY_AT, SEALED_HEAD_BYTES);
    this.#fileKey = open(key.bytes, nonce, sealed, head.subarray(0, KEY_AT));
  }

  /** Adds bytes, and returns the content of the blocks that could now be checked and decrypted. */
  add(bytes: Uint8Array): Buffer {
    const all = Buffer.concat([this.#pendingBytes, bytes]);
    const opened: Buffer[] = [];
    const size = BLOCK_BYTES + TAG_BYTES;
    let at = 0;
    for (; all.length - at > size; at += size) {
      const nonce = nonceOf(this.#blockNumber++, "earlier");
      opened.push(open(this.#fileKey, nonce, all.subarray(at, at + size)));
    }
    this.#pendingBytes = all.subarray(at);
    return Buffer.concat(opened);
  }

  /** Returns the last block. */
  end(): Buffer {
    return open(this.#fileKey, nonceOf(this.#blockNumber, "last"), this.#pendingBytes);
  }
}

/** Decrypts `sealed`, which ends with its tag. The tag also authenticates `associatedData`, which is not encrypted. */
function open(
  key: Buffer,
  nonce: Buffer,
  sealed: Buffer,
  associatedData: Buffer | null = null,
): Buffer {
  if (sealed.length < TAG_BYTES) throw modifiedError();
  const end = sealed.length - TAG_BYTES;
  const decipher = createDecipheriv(CIPHER, key, nonce);
  if (associatedData !== null) decipher.setAAD(associatedData);
  decipher.setAuthTag(sealed.subarray(end));
  try {
    return Buffer.concat([decipher.update(sealed.subarray(0, end)), decipher.final()]);
  } catch (error) {
    throw modifiedError(error);
  }
}

function modifiedError(cause?: unknown): QuorateError {
  return new QuorateError(
    "corruption",
    "it was modified or truncated after it was encrypted",
    cause,
  );
}

function nonceOf(blockNumber: number, place: "earlier" | "last"): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32BE(place === "last" ? 1 : 0, 0);
  nonce.writeBigUInt64BE(BigInt(blockNumber), 4);
  return nonce;
}

function parseKey(encoded: string, lineNumber: number): SealingKey {
  // PowerShell's `>>` appends UTF-16 to any file. The key may be in use, so the advice to create another would be wrong.
  if (/\P{ASCII}/u.test(encoded))
    throw new QuorateError(
      "configuration",
      `line ${lineNumber} has characters that no key has: save the whole file as UTF-8`,
    );
  const isHex = /^[0-9a-fA-F]{64}$/.test(encoded);
  const isBase64 = /^[A-Za-z0-9+/]{43}=?$/.test(encoded);
  if (!isHex && !isBase64)
    throw new QuorateError(
      "configuration",
      `line ${lineNumber} is not a key of 32 bytes, in base64 or hexadecimal: create one with openssl rand -base64 32`,
    );
  const bytes = Buffer.from(encoded, isHex ? "hex" : "base64");
  const id = createHmac("sha256", bytes).update("QSEA key id").digest().subarray(0, ID_BYTES);
  return { id, bytes };
}
