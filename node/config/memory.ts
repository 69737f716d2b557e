/** Divides a member's memory limit among the process, its caches and budgets, and its keys. */
import type { MemoryReport } from "../../src/api/boot.ts";
import { CACHE_BYTES } from "../../src/backend/level.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import type { IndexSize } from "../../src/mvcc/index-size.ts";
import type { FlagOf, MemberFlags } from "./flags.ts";

export interface MemoryBudgets {
  readonly proposalBudgetBytes: number;
  readonly storeBufferBytes: number;
  readonly raftCacheBytes: number;
  readonly valueCacheBytes: number;
  /** LevelDB's cache of blocks. */
  readonly blockCacheBytes: number;
  readonly responseBudgetBytes: number;
  readonly watchStreamBytes: number;
  /** Replies that wait on one connection, before its further reads wait. */
  readonly connectionBacklogBytes: number;
  /** Incomplete requests of all clients, for gRPC and for the HTTP API each. */
  readonly incompleteRequestBytes: number;
}

const MIB = 1024 * 1024;
/** Node.js with its threads, young objects and the buffers of a fixed size, in a member that is in use. */
const PROCESS_BYTES = 128 * MIB;
/** V8 collects unused buffers only when they have grown by so much, whatever the limit. */
const GARBAGE_BYTES = 64 * MIB;
/** The part of the heap for young objects, code, and requests. */
const HEAP_OTHER_BYTES = 72 * MIB;
/** V8 may give up before the heap is full, if collections free little. */
const HEAP_SHARE = 0.8;
/** Under a smaller limit the budgets shrink no further: they would throttle clients, and save next to nothing. */
const SHARED_BYTES_MIN = 64 * MIB;

/**
 * A budget that no flag sets gets a share of what the limit leaves beside the process, and at most its default. All have their
 * defaults below 4 GiB, from where on the operator changes a limit without a restart. `limitBytes` is null if there is no limit.
 */
export function readMemoryBudgets(flags: MemberFlags, limitBytes: number | null): MemoryBudgets {
  const sharedBytes = Math.max(SHARED_BYTES_MIN, (limitBytes ?? Infinity) - PROCESS_BYTES);
  const share = (parts: number, most: number, needed: number = 0): number =>
    Math.min(most, Math.max(needed, Math.floor(sharedBytes / parts)));
  const budget = (name: FlagOf<number>, parts: number, needed: number = 0): number =>
    flags.isSet(name) ? flags[name] : share(parts, flags[name], needed);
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
    // Clients are slowed down at a quarter, which has to hold the largest request.
    incompleteRequestBytes: share(2, defaultLimits.heldBytesMax, 4 * requestBytes),
  };
}

/** `limitBytes` is the limit of this moment, which may differ from the one that the budgets were sized for. */
export function buildMemoryReport(
  budgets: MemoryBudgets,
  keys: IndexSize,
  limitBytes: number | null,
  heapLimitBytes: number,
): MemoryReport {
  const caches = budgets.raftCacheBytes + budgets.valueCacheBytes + budgets.blockCacheBytes;
  const load = budgets.proposalBudgetBytes + budgets.storeBufferBytes + budgets.responseBudgetBytes;
  const byLimit = Math.max(
    0,
    (limitBytes ?? Infinity) - PROCESS_BYTES - GARBAGE_BYTES - caches - load,
  );
  // Further keys are expected to have the same share in the heap as the present ones.
  const heapRoom = Math.max(0, heapLimitBytes - HEAP_OTHER_BYTES) * HEAP_SHARE;
  const byHeap = Math.floor(heapRoom * (keys.heapBytes > 0 ? keys.bytes / keys.heapBytes : 1));
  const report = { keysBytes: keys.bytes, limitBytes, keysBytesMax: Math.min(byLimit, byHeap) };
  return byHeap < byLimit ? { ...report, heapLimitBytes } : report;
}
