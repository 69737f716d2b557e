/**
 * Declares every budget of a member's memory. The member's accounts, the metrics `quorate_budget_…`, their alert, and
 * docs/reference/memory.md are derived from this table.
 *
 * Two kinds of call have separate accounts only if one could otherwise block the other.
 */

/** The sizes that flags set, or that follow from the memory limit (node/base/config/memory.ts). */
export interface BudgetSizes {
  readonly proposalBudgetBytes: number;
  readonly responseBudgetBytes: number;
  readonly incompleteRequestBytes: number;
  readonly storeBufferBytes: number;
  readonly raftCacheBytes: number;
  readonly valueCacheBytes: number;
}

export interface Budget {
  /** The label `budget` of the metrics. */
  readonly label: string;
  readonly holds: string;
  readonly bytesOf: (sizes: BudgetSizes) => number;
  /** `bytesOf` in words. */
  readonly size: string;
  readonly whenFull: string;
  /** The share of the budget from which flow control slows clients down. */
  readonly slowedAtShare?: number;
  /** Set if ordinary work fills the budget, so that it needs no alert. */
  readonly isOftenFull?: true;
}

export type AccountName =
  | "requests"
  | "calls"
  | "lockWaiters"
  | "replySlots"
  | "responses"
  | "readAhead"
  | "unsent"
  | "diskReads"
  | "peerRequests"
  | "peerUnsent";

const MIB = 1024 * 1024;
/** The size of each account of `replySlots`. */
export const SLOTS_BYTES: number = MIB;

/** The budgets that a `MemoryAccount` serves, in the order in which a call uses them. */
export const ACCOUNTS: Readonly<Record<AccountName, Budget>> = {
  requests: {
    label: "requests",
    holds:
      "requests that are arriving, or that wait for their turn. A large one reserves its whole size",
    bytesOf: (sizes) => sizes.incompleteRequestBytes,
    size: "half of the memory beyond 128 MiB, up to 256 MiB",
    whenFull:
      "Flow control slows clients down at a quarter, and large uploads wait for room in one half. The whole is the last limit: a connection with more than one request in it is rejected first",
    slowedAtShare: 1 / 4,
  },
  calls: {
    label: "proposals",
    holds: "unary calls, from their turn until their response is sent",
    bytesOf: (sizes) => sizes.proposalBudgetBytes,
    size: "`--proposal-budget-bytes`",
    whenFull:
      "Calls wait. Each method of each connection may always have 32 KiB. Writes also wait while an eighth is on its way through the log",
  },
  lockWaiters: {
    label: "lock-waiters",
    holds: "calls of `Lock` and `Campaign`, which wait for other clients, with 8 KiB each",
    bytesOf: (sizes) => Math.max(8 * sizes.proposalBudgetBytes, 96 * MIB),
    size: "eight times `--proposal-budget-bytes`, and at least 96 MiB",
    whenFull: "This is a last limit, at which calls get `etcdserver: too many requests`",
  },
  replySlots: {
    label: "reply-slots",
    holds:
      "estimates of the replies that grow with the state or come from the leader, such as reports and lists of leases, while they are built",
    bytesOf: () => SLOTS_BYTES,
    size: "1 MiB for each method and size of reply. The metrics show the fullest",
    whenFull: "Such calls wait",
    isOftenFull: true,
  },
  diskReads: {
    label: "disk-reads",
    holds: "short reads that wait for the disk",
    // Data that is read from disk together arrives together, and blocks the event loop while it is copied.
    bytesOf: () => 8 * MIB,
    size: "8 MiB",
    whenFull: "Such reads wait",
    isOftenFull: true,
  },
  responses: {
    label: "responses",
    holds: "responses of over 128 KiB, until their last part is sent",
    bytesOf: (sizes) => sizes.responseBudgetBytes,
    size: "`--response-budget-bytes`",
    whenFull:
      "Large responses wait. Before that, they keep fewer values in memory, and read the others while they are sent",
  },
  readAhead: {
    label: "read-ahead",
    holds:
      "rows of streamed lists, and events of large revisions, that are ready before their clients can take them",
    bytesOf: (sizes) => sizes.responseBudgetBytes,
    size: "`--response-budget-bytes`",
    whenFull: "They are read when they are sent",
    isOftenFull: true,
  },
  unsent: {
    label: "unsent",
    holds: "the bytes that are queued for clients",
    // One connection gets a third, which must hold several of the largest responses.
    bytesOf: (sizes) => Math.max(sizes.responseBudgetBytes, 32 * MIB),
    size: "`--response-budget-bytes`, and at least 32 MiB",
    whenFull:
      "Reads wait, and watchers fall behind. Small events still pass. Watchers also fall behind while their own stream has `--watch-stream-bytes`",
  },
  peerRequests: {
    label: "peer-requests",
    holds: "messages that are arriving at the peer port",
    bytesOf: () => 256 * MIB,
    size: "256 MiB",
    whenFull: "This is a last limit, at which their calls fail",
  },
  peerUnsent: {
    label: "peer-unsent",
    holds: "the responses that are queued for peers, such as those to forwarded calls",
    bytesOf: () => 256 * MIB,
    size: "256 MiB",
    whenFull: "Forwarded reads wait, and forwarded watchers fall behind",
  },
};

export type StoreBudgetName = "storeBuffer" | "raftCache" | "valueCache";

/** The budgets of the store and the log, which count their own bytes. */
export const STORE_BUDGETS: Readonly<Record<StoreBudgetName, Budget>> = {
  storeBuffer: {
    label: "store-buffer",
    holds: "applied writes that the store has not written yet",
    bytesOf: (sizes) => sizes.storeBufferBytes,
    size: "`--store-buffer-bytes`",
    whenFull: "Writes wait",
  },
  raftCache: {
    label: "raft-cache",
    holds: "recent log entries",
    bytesOf: (sizes) => sizes.raftCacheBytes,
    size: "`--raft-cache-bytes`",
    whenFull: "Older entries are read from disk",
    isOftenFull: true,
  },
  valueCache: {
    label: "value-cache",
    holds: "recently used values",
    bytesOf: (sizes) => sizes.valueCacheBytes,
    size: "`--value-cache-bytes`",
    whenFull: "Other values are read from disk",
    isOftenFull: true,
  },
};

export const BUDGETS: readonly Budget[] = [
  ...Object.values(ACCOUNTS),
  ...Object.values(STORE_BUDGETS),
];
