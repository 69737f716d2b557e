/**
 * Encodes the WAL's vote file. The header of each batch in the WAL has Raft's term and vote, and this file has a second copy, so
 * that they survive damage to either one. The file has two slots that are written in turn. See format.ts for the layout.
 */
import { crc32 } from "../base/checksum.ts";
import type { MemberId, Term } from "../raft/types.ts";
import { BLOCK, getU64, putU64, VERSION, VOTE_MAGIC, VOTE_SIZE } from "./format.ts";

export interface VoteRecord {
  /** The random number that identifies the log. Its batches have the same one. */
  readonly salt: number;
  /** Counts the writes; the slot is its lowest bit. */
  readonly counter: number;
  /** All batches with a lower sequence number were durable when this was written. */
  readonly sequence: number;
  readonly term: Term;
  readonly vote: MemberId;
}

export function voteOffset(counter: number): number {
  return (counter % 2) * BLOCK;
}

/** One block: the record, then zeros. */
export function encodeVote(record: VoteRecord): Uint8Array {
  const bytes = new Uint8Array(BLOCK);
  const view = new DataView(bytes.buffer);
  view.setUint32(4, VOTE_MAGIC, true);
  view.setUint16(8, VERSION, true);
  view.setUint32(12, record.counter % 2, true);
  putU64(view, 16, record.salt);
  putU64(view, 24, record.counter);
  putU64(view, 32, record.sequence);
  putU64(view, 40, record.term);
  view.setBigUint64(48, record.vote, true);
  view.setUint32(0, crc32(bytes.subarray(4, VOTE_SIZE)), true);
  return bytes;
}

/** The record in this slot; null if it is invalid. */
export function decodeVote(bytes: Uint8Array, slot: number): VoteRecord | null {
  if (bytes.length < VOTE_SIZE) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(4, true) !== VOTE_MAGIC) return null;
  if (view.getUint32(12, true) !== slot) return null;
  if (crc32(bytes.subarray(4, VOTE_SIZE)) !== view.getUint32(0, true)) return null;
  return {
    salt: getU64(view, 16),
    counter: getU64(view, 24),
    sequence: getU64(view, 32),
    term: getU64(view, 40) as Term,
    vote: view.getBigUint64(48, true) as MemberId,
  };
}

/** Whether each slot is valid or was never written. `file` is the content of the whole file. */
export function areVotesValid(file: Uint8Array): boolean {
  return [0, 1].every((slot) => {
    const bytes = slotOf(file, slot);
    if (decodeVote(bytes, slot) !== null) return true;
    return bytes.length === VOTE_SIZE && bytes.every((byte) => byte === 0);
  });
}

/** Returns the newer of the two records. Returns null if a slot is damaged, because that slot may have had the newer one. */
export function certainVote(file: Uint8Array): VoteRecord | null {
  if (!areVotesValid(file)) return null;
  const even = decodeVote(slotOf(file, 0), 0);
  const odd = decodeVote(slotOf(file, 1), 1);
  if (even === null) return odd;
  if (odd === null) return even;
  return even.counter > odd.counter ? even : odd;
}

function slotOf(file: Uint8Array, slot: number): Uint8Array {
  return file.subarray(voteOffset(slot), voteOffset(slot) + VOTE_SIZE);
}
