/** How a member divides its memory limit among the process, its caches and budgets, and its keys. */
import type { MemoryReport } from "../../src/api/boot.ts";
import { CACHE_BYTES } from "../../src/backend/level.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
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
  keysBytes: number,
  limitBytes: number | null,
): MemoryReport {
  const caches = budgets.raftCacheBytes + budgets.valueCacheBytes + budgets.blockCacheBytes;
  const load = budgets.proposalBudgetBytes + budgets.storeBufferBytes + budgets.responseBudgetBytes;
  const keysBytesMax =
    limitBytes === null
      ? null
      : Math.max(0, limitBytes - PROCESS_BYTES - GARBAGE_BYTES - caches - load);
  return { keysBytes, limitBytes, keysBytesMax };
}
