/**
 * Decompresses a value that kube-apiserver has compressed (KEP-6264), so that reports can read the object in it. Such a value is
 * a frame: "\0k8s", a byte for the algorithm, a CRC-32C of all other bytes, and the body. A deflated body begins with the size of
 * the uncompressed object, as a varint.
 */
import { inflateRawSync } from "node:zlib";
import { crc32c } from "../../base/checksum.ts";

const MAGIC = "\0k8s";
const ALGORITHM_AT = 4;
const CHECKSUM_AT = 5;
const BODY_AT = 9;
const [STORED, DEFLATED] = [0, 1];
/** The varint with the size has at most this many bytes. Each holds seven bits, which limits an object to 2 MiB. */
const VARINT_BYTES_MAX = 3;

/**
 * Returns the content of a compressed frame, or the value itself if it is not such a frame. Returns null for a frame that is
 * damaged, or that has an unknown algorithm.
 */
export function uncompressed(value: Uint8Array): Buffer | null {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  if (bytes.length < BODY_AT || bytes.toString("latin1", 0, MAGIC.length) !== MAGIC) return bytes;
  const body = bytes.subarray(BODY_AT);
  const checksum = crc32c(body, crc32c(bytes.subarray(0, CHECKSUM_AT)));
  if (checksum !== bytes.readUInt32LE(CHECKSUM_AT)) return null;
  const algorithm = bytes[ALGORITHM_AT];
  if (algorithm === STORED) return body;
  return algorithm === DEFLATED ? inflated(body) : null;
}

function inflated(body: Buffer): Buffer | null {
  // The last byte of the varint is the first one below 0x80. Without such a byte, `varintBytes` and `size` are 0.
  const varintBytes = body.subarray(0, VARINT_BYTES_MAX).findIndex((byte) => byte < 0x80) + 1;
  // Each byte holds seven bits of the size, the lowest ones first.
  const size = body
    .subarray(0, varintBytes)
    .reduceRight((sum, byte) => sum * 0x80 + (byte & 0x7f), 0);
  if (size === 0) return null;
  try {
    const object = inflateRawSync(body.subarray(varintBytes), { maxOutputLength: size });
    return object.length === size ? object : null;
  } catch {
    return null;
  }
}
