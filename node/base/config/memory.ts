/**
 * Divides a member's memory limit among the process, its budgets, and its keys. A budget is the most memory that one cache or
 * queue may use.
 */
import type { MemoryReport } from "../../../src/api/boot.ts";
import { type AccountName, ACCOUNTS, type BudgetSizes } from "../../../src/api/memory-budgets.ts";
import { CACHE_BYTES } from "../../../src/backend/level.ts";
import { AccountsByKind, MemoryAccount } from "../../../src/base/memory-account.ts";
import { defaultLimits } from "../../../src/grpc/limits.ts";
import type { IndexSize } from "../../../src/mvcc/index-size.ts";
import type { FlagOf, MemberFlags } from "./flags.ts";

export interface MemoryBudgets extends BudgetSizes {
  /** LevelDB's cache of blocks. */
  readonly blockCacheBytes: number;
  readonly watchStreamBytes: number;
  /** When this many bytes of replies are queued on one connection, further read requests on that connection wait. */
  readonly connectionBacklogBytes: number;
}

export type Accounts = {
  readonly [Name in AccountName]: Name extends "replySlots" ? AccountsByKind : MemoryAccount;
};

const MIB = 1024 * 1024;
/**
 * The memory that a busy member needs regardless of its data: Node.js, its threads, young objects, and buffers of a fixed size.
 */
const PROCESS_BYTES = 128 * MIB;
/** V8 collects unused buffers only after they have grown by this many bytes, whatever the memory limit is. */
const GARBAGE_BYTES = 64 * MIB;
/** A kept value is in memory as the record that was read, as a copy of its value, and as the new record. */
const KEPT_VALUE_COPIES = 3;
/** The part of the heap for young objects, code, and requests. */
const HEAP_OTHER_BYTES = 72 * MIB;
/** The share of the heap that can be relied on. V8 may abort before the heap is full, if collections free little. */
const HEAP_SHARE = 0.8;
/**
 * The budgets share at least this much memory, however small the limit. Smaller budgets would throttle clients and save little.
 */
const BUDGETS_BYTES_MIN = 64 * MIB;

/**
 * Sizes the memory budgets. A budget that no flag sets gets a share of the memory that remains after `PROCESS_BYTES`, but at most
 * its default. `limitBytes` is null if there is no limit.
 *
 * Budgets are sized only when the member starts. All of them reach their defaults below 4 GiB, so any limit of 4 GiB or more
 * gives the same budgets. The operator can therefore change between such limits without a restart.
 */
export function readMemoryBudgets(flags: MemberFlags, limitBytes: number | null): MemoryBudgets {
  const sharedBytes = Math.max(BUDGETS_BYTES_MIN, (limitBytes ?? Infinity) - PROCESS_BYTES);
  // For example, `share(16, …)` is a sixteenth of `sharedBytes`, within the given bounds.
  const share = (divisor: number, maxBytes: number, minBytes: number = 0): number =>
    Math.min(maxBytes, Math.max(minBytes, Math.floor(sharedBytes / divisor)));
  // If the flag is not set, `flags[name]` is its default, which caps the share.
  const budget = (name: FlagOf<number>, divisor: number, minBytes: number = 0): number =>
    flags.isSet(name) ? flags[name] : share(divisor, flags[name], minBytes);
  const requestBytes = flags["max-request-bytes"];
  return {
    proposalBudgetBytes: budget("proposal-budget-bytes", 16, requestBytes),
    storeBufferBytes: budget("store-buffer-bytes", 16),
    raftCacheBytes: budget("raft-cache-bytes", 64),
    valueCacheBytes: budget("value-cache-bytes", 64),
    blockCacheBytes: share(32, CACHE_BYTES),
    responseBudgetBytes: budget("response-budget-bytes", 8),
    watchStreamBytes: budget("watch-stream-bytes", 1024),
    connectionBacklogBytes: share(64, defaultLimits.backpressureBytes),
    // Clients are slowed down once a quarter of this budget is used, so that quarter has to hold the largest request.
    incompleteRequestBytes: share(2, defaultLimits.heldBytesMax, 4 * requestBytes),
  };
}

/** Opens an account for each row of `ACCOUNTS`. A client that holds up others is evicted after `patienceMs`. */
export function openAccounts(sizes: BudgetSizes, patienceMs: number): Accounts {
  const accounts = Object.entries(ACCOUNTS).map(([name, { bytesOf, slowedAtShare = Infinity }]) => {
    const bytes = bytesOf(sizes);
    const open = (): MemoryAccount => new MemoryAccount(bytes, patienceMs, bytes * slowedAtShare);
    return [name, name === "replySlots" ? new AccountsByKind(open) : open()];
  });
  return Object.fromEntries(accounts) as Accounts;
}

/** The most that one transaction can keep with `ignore_value` within `memoryBytes`. */
export function keptValueBytesMax(memoryBytes: number): number {
  return Math.floor((memoryBytes - PROCESS_BYTES) / KEPT_VALUE_COPIES);
}

/**
 * Reports how much memory the keys use, and how much they may use. `limitBytes` is the current memory limit, which may differ
 * from the limit that the budgets were sized for.
 */
export function buildMemoryReport(
  budgets: MemoryBudgets,
  keys: IndexSize,
  limitBytes: number | null,
  heapLimitBytes: number,
): MemoryReport {
  // Two things bound the keys: what the memory limit leaves after everything else (`byLimit`), and V8's heap limit (`byHeap`).
  // The report includes the heap limit only if that is the tighter bound.
  const cacheBytes = budgets.raftCacheBytes + budgets.valueCacheBytes + budgets.blockCacheBytes;
  const queueBytes =
    budgets.proposalBudgetBytes + budgets.storeBufferBytes + budgets.responseBudgetBytes;
  const room = Math.max(
    0,
    (limitBytes ?? Infinity) - PROCESS_BYTES - GARBAGE_BYTES - cacheBytes - queueBytes,
  );
  // The keys must also leave room for their own delete. It fills the store's buffer, and holds up the writes that make garbage.
  const roomWithDelete = room + budgets.storeBufferBytes + GARBAGE_BYTES;
  const keysShare = keys.bytes > 0 ? keys.bytes / (keys.bytes + keys.toDelete.bytes) : 1;
  const byLimit = Math.min(room, Math.floor(roomWithDelete * keysShare));
  // Only a part of the keys' memory is in the heap. The estimate assumes that this share stays the same as keys are added.
  const heapRoom = Math.max(0, heapLimitBytes - HEAP_OTHER_BYTES) * HEAP_SHARE;
  const keyBytesPerHeapByte =
    keys.heapBytes > 0 ? keys.bytes / (keys.heapBytes + keys.toDelete.heapBytes) : 1;
  const byHeap = Math.floor(heapRoom * keyBytesPerHeapByte);
  const report = { keysBytes: keys.bytes, limitBytes, keysBytesMax: Math.min(byLimit, byHeap) };
  return byHeap < byLimit ? { ...report, heapLimitBytes } : report;
}
