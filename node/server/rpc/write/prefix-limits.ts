/**
 * Keeps one runaway client from filling the quota. Once a prefix has reached its limit, a put can neither create a key under it,
 * nor enlarge one by more than `GROWTH_BYTES_MAX`. The member that receives a write checks the limit before it proposes the
 * write. So members need not have the same limits, and writes in flight can exceed a limit.
 *
 * admit.ts first calls the quick check `mayReject`. If that is true, it lets `rejects` decide.
 */
import type { PutRequest, RequestOp, TxnRequest } from "../../../../src/api/gen/kv.ts";
import { type Key, fromKey, toKey } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { runWithPauses } from "../../../../src/base/generators.ts";
import type { PrefixSize } from "../../../../src/mvcc/prefix-size.ts";
import type { Store } from "../../../../src/mvcc/store.ts";
import { printable } from "../../../../src/reports/report.ts";
import type { Write } from "../../../../src/state-machine/command.ts";
import { type Branch, Executor, putsOf } from "../../../../src/state-machine/txn.ts";
import type { PrefixLimit } from "../../../base/config/prefix-limits.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";

/**
 * How much a put may enlarge an existing key under a full prefix. A kubelet deletes a pod only after it has written the final
 * status, which can have 12 KiB of termination messages.
 */
const GROWTH_BYTES_MAX = 16 * 1024;
/** The pause between two warnings about the same prefix. A flood of short-lived keys crosses the limit again and again. */
const WARNING_PAUSE_MS = 60_000;

export interface LimitState extends PrefixLimit {
  /** The size of the current versions under the prefix. After a start, it is too low until they have been counted. */
  readonly usedBytes: number;
}

/** Ends the compares of a transaction, because a snapshot has replaced the store. */
class StoreReplaced extends Error {}

interface TrackedLimit extends PrefixLimit {
  readonly size: PrefixSize;
  isCounting: boolean;
  warnedAtMs: number;
}

export class PrefixLimits {
  readonly #replica: Replica;
  #store: Store | null = null;
  #tracked: readonly TrackedLimit[] = [];
  #isStopped = false;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get states(): readonly LimitState[] {
    return this.#tracked.map(({ prefix, limitBytes, size }) => ({
      prefix,
      limitBytes,
      usedBytes: size.bytes,
    }));
  }

  /**
   * Starts to count the prefixes whose size is not known, and warns about those that are full. Called at the start, when the
   * store is replaced, and once a second.
   */
  tick(): void {
    const { config, machine } = this.#replica;
    if (machine.store !== this.#store) {
      this.#store = machine.store;
      this.#tracked = config.prefixLimits.map((limit) => ({
        ...limit,
        size: machine.store.trackSize(limit.prefix),
        isCounting: false,
        warnedAtMs: Number.NEGATIVE_INFINITY,
      }));
    }
    for (const limit of this.#tracked) {
      if (!limit.size.isExact && !limit.isCounting) void this.#count(limit);
      if (isReached(limit))
        this.#warn(limit, "prefix has reached its size limit: delete keys, or raise the limit");
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Whether a put in any branch is over a limit, judged by the entries that this member has applied. */
  mayReject(write: Write): boolean {
    if (write.kind === "deleteRange" || !this.#tracked.some(isReached)) return false;
    // A cluster that follows another, or was frozen for a takeover, rejects every write with an error that says where to write.
    const { following, alarms } = this.#replica.machine;
    if (following.isActive || alarms.isFrozen) return false;
    return (write.kind === "put" ? [write.value] : allPuts(write.value)).some(this.#rejectsPut);
  }

  /**
   * Like `mayReject`, for a member that has caught up with the cluster. Only the branch that a transaction will take counts. For
   * example, an update of a deleted key must fail its compare, and must not be rejected as if it created the key.
   */
  async rejects(write: Write): Promise<boolean> {
    if (!this.mayReject(write)) return false;
    if (write.kind !== "txn") return true;
    return putsOf(await this.#branchOf(write.value)).some(this.#rejectsPut);
  }

  async #branchOf(request: TxnRequest): Promise<Branch> {
    const { store, lessor } = this.#replica.machine;
    const executor = new Executor(store, lessor);
    const pin = store.pin(executor.currentPosition());
    try {
      return await runWithPauses(executor.loadBranch(request, pin), async (versions) => {
        if (versions.length === 0) await systemScheduler.turn();
        if (this.#replica.machine.store !== store) throw new StoreReplaced();
        return await store.records(versions);
      });
    } catch (error) {
      if (!(error instanceof StoreReplaced)) throw error;
      return await this.#branchOf(request);
    } finally {
      pin.release();
    }
  }

  readonly #rejectsPut = (put: PutRequest): boolean => {
    const key = toKey(put.key);
    const isLimited = this.#tracked.some((each) => isReached(each) && key.startsWith(each.prefix));
    if (!isLimited || put.ignoreValue) return false;
    const oldBytes = this.#replica.machine.store.sizeOf(key);
    // The key exists, but only the disk knows its size. The put is allowed without reading the size.
    if (oldBytes === null) return false;
    const isNewKey = oldBytes === 0;
    return isNewKey || key.length + put.value.length - oldBytes > GROWTH_BYTES_MAX;
  };

  /** Counts the size of a prefix. Never rejects: after an error, the next tick continues the count. */
  async #count(limit: TrackedLimit): Promise<void> {
    limit.isCounting = true;
    try {
      await limit.size.count(() => systemScheduler.turn());
    } catch (error) {
      const reason = QuorateError.from(error).message;
      if (!this.#isStopped && this.#tracked.includes(limit))
        this.#warn(limit, "cannot count a prefix, so it can exceed its size limit", { reason });
    } finally {
      limit.isCounting = false;
    }
  }

  #warn(limit: TrackedLimit, message: string, fields: object = {}): void {
    const nowMs = performance.now();
    if (nowMs - limit.warnedAtMs < WARNING_PAUSE_MS) return;
    limit.warnedAtMs = nowMs;
    const { prefix, limitBytes, size } = limit;
    const state = { prefix: shownPrefix(prefix), limitBytes, usedBytes: size.bytes };
    this.#replica.logger.warn({ ...state, ...fields }, message);
  }
}

export function shownPrefix(prefix: Key): string {
  return printable(fromKey(prefix));
}

function isReached({ size, limitBytes }: TrackedLimit): boolean {
  return size.bytes >= limitBytes;
}

/** The puts of both branches. */
function allPuts({ success, failure }: TxnRequest): PutRequest[] {
  return [...success, ...failure].flatMap(({ request }: RequestOp) => {
    if (request?.kind === "requestPut") return [request.value];
    return request?.kind === "requestTxn" ? allPuts(request.value) : [];
  });
}
