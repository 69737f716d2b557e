/**
 * The checksum of a message between members. Without TLS, only TCP's weak checksum would keep a changed bit out of the data.
 *
 * ```
 * message = tag of the field 2047, 2 bytes | CRC-32 of the rest, 4 bytes LE | the other fields
 * ```
 * A member sends it on every connection that it opens without TLS. The peer answers with a checksum if the request had one.
 * The header of a snapshot and the replies to `Peer.Snapshot` are few, and have one with TLS too.
 */
import { DecodeError } from "../../../src/api/reader.ts";
import { resumeWriter } from "../../../src/api/writer.ts";
import { crc32 } from "../../../src/base/checksum.ts";

/** The tag, and room for the CRC. No message may declare this field. */
const FIELD = Buffer.from([0xfd, 0x7f, 0, 0, 0, 0]);
const CRC_AT = 2;

/** What a member logs if a message fails the check. */
export const DAMAGED_MESSAGE =
  "a message from a peer was damaged in transit: check the network and the memory of both machines";

export class ChecksumError extends DecodeError {}

/** Does not copy what an encoder has just returned. Like that, the result is valid until the next message is encoded. */
export function withChecksum(message: Uint8Array): Uint8Array {
  FIELD.writeUInt32LE(crc32(message), CRC_AT);
  const writer = resumeWriter(message);
  writer.raw(FIELD);
  return writer.finish();
}

export function hasChecksum(message: Uint8Array): boolean {
  return message.length >= FIELD.length && message[0] === FIELD[0] && message[1] === FIELD[1];
}

/** Returns the message. Throws a `ChecksumError` if it has a checksum that does not match. */
export function checked(message: Uint8Array): Uint8Array {
  if (!hasChecksum(message)) return message;
  let expected = 0;
  for (let at = FIELD.length - 1; at >= CRC_AT; at--)
    expected = expected * 256 + (message[at] as number);
  if (crc32(message.subarray(FIELD.length)) === expected) return message;
  throw new ChecksumError(DAMAGED_MESSAGE);
}

/** Checks the messages of one direction of a stream. Once one has had a checksum, a message without one counts as damaged. */
export class StreamChecker {
  #isRequired = false;

  /** Returns the message, or throws a `ChecksumError`. */
  check(message: Uint8Array): Uint8Array {
    if (hasChecksum(message)) this.#isRequired = true;
    else if (this.#isRequired) throw new ChecksumError(DAMAGED_MESSAGE);
    return checked(message);
  }
}
