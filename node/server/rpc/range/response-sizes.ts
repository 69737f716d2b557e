/**
 * Sizes the replies to large reads by the memory that is left. A large range waits for the account `responses`. A range stream
 * (KV.RangeStream) does not: as memory gets scarce, it sends smaller messages, and reads fewer rows ahead of its client.
 */
import type { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import type { Accounts } from "../../../base/config/memory.ts";

/** The lowest result of `messageBytesOf`. */
const MESSAGE_BYTES_MIN = 16 * 1024;
/** The lowest result of `replyBytesMaxOf`, so that a small budget only makes reads wait. */
const REPLY_LIMIT_BYTES_MIN = 32 * 1024 * 1024;
/** The highest result of `aheadBytesOf`. */
const AHEAD_BYTES_MAX = 64 * 1024 * 1024;

/** The memory at which a sort, or a transaction with further reads, fails. */
export function replyBytesMaxOf({ responses }: Accounts): number {
  return Math.max(REPLY_LIMIT_BYTES_MIN, 2 * responses.bytesMax);
}

/**
 * The size of the next message of a range stream. Messages shrink as more bytes wait for clients, so that no stream has to stop.
 */
export function messageBytesOf({ unsent }: Accounts, isCongested: boolean): number {
  return Math.max(MESSAGE_BYTES_MIN, isCongested ? 0 : unsent.freeBytes / 32);
}

/** How many bytes of rows a range stream may read ahead at a time. Lists in progress reduce it. */
export function aheadBytesOf(readAhead: ConnectionShare, { responses }: Accounts): number {
  return Math.max(0, Math.min(AHEAD_BYTES_MAX, readAhead.spareBytes - responses.bytes / 4));
}
