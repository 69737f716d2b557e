/**
 * Asks the members for their hashes in the background. A member reads its whole history for a hash, which can take minutes, so no
 * reconcile waits for it. A later reconcile finds the result.
 *
 * This is kept in memory only. An operator that restarts asks again.
 */
import { backoffMs } from "../../../src/base/backoff.ts";
import { revisionToHash } from "../../../src/base/hash-revision.ts";
import type { Admin, HistoryHash } from "../../members/port.ts";
import type { HashOrder, HashTrouble, Hashes } from "../model/findings.ts";
import { type ObservedState, known, unknown } from "../model/observed-state.ts";

type Failure = Omit<HashTrouble, "failures">;

/** The attempts for one order. */
interface Attempts {
  readonly key: string;
  isRunning: boolean;
  hashes: Hashes | null;
  /** The last failure. It stays while the next attempt runs. */
  trouble: HashTrouble | null;
  /** When to ask again. Set by the first reconcile that finds a failure. */
  retryAt: number | null;
}

export class Hashing {
  #attempts: Attempts | null = null;

  /** Returns the hashes for this order, or why they are missing. Asks the members for them if that is due. */
  read(admin: Admin, order: HashOrder, now: number): Pick<ObservedState, "hashes" | "hashTrouble"> {
    const { key, obstacle, retry } = order;
    if (this.#attempts?.key !== key)
      this.#attempts = { key, isRunning: false, hashes: null, trouble: null, retryAt: null };
    const attempts = this.#attempts;
    if (attempts.hashes !== null) return { hashes: known(attempts.hashes) };
    if (!attempts.isRunning) {
      if (attempts.trouble !== null)
        attempts.retryAt ??= now + backoffMs(retry, attempts.trouble.failures);
      if (obstacle === null && now >= (attempts.retryAt ?? now))
        void attempt(admin, order, attempts);
    }
    const trouble =
      obstacle === null ? attempts.trouble : { why: obstacle, members: [], failures: 0 };
    return trouble === null
      ? { hashes: unknown("the members are computing their hashes") }
      : { hashes: unknown(trouble.why), hashTrouble: trouble };
  }
}

async function attempt(admin: Admin, order: HashOrder, attempts: Attempts): Promise<void> {
  attempts.isRunning = true;
  attempts.retryAt = null;
  const result = await askHashes(admin, order);
  attempts.isRunning = false;
  if ("why" in result)
    attempts.trouble = { ...result, failures: (attempts.trouble?.failures ?? 0) + 1 };
  else attempts.hashes = result;
}

/** If a write comes between the hashes of an idle cluster, asks again at a revision that all members have. */
async function askHashes(admin: Admin, order: HashOrder): Promise<Hashes | Failure> {
  const { members, isIdle } = order;
  const result = await askAt(admin, members, revisionToHash(order.revision, isIdle));
  if ("why" in result) return result;
  const revisions = new Set(result.values().map(({ revision }) => revision));
  return revisions.size > 1 ? await askAt(admin, members, Math.min(...revisions)) : result;
}

/** Asks all members at once, since a compaction between two calls makes their hashes incomparable. Never rejects. */
async function askAt(
  admin: Admin,
  members: readonly string[],
  revision: number,
): Promise<Hashes | Failure> {
  const hashes = new Map<string, HistoryHash>();
  const errors = new Map<string, string>();
  await Promise.all(
    members.map(async (name) => {
      try {
        hashes.set(name, await admin.hashKv(name, revision));
      } catch (thrown) {
        errors.set(name, thrown instanceof Error ? thrown.message : String(thrown));
      }
    }),
  );
  const failed = members.filter((name) => errors.has(name));
  const [first] = failed;
  if (first !== undefined) return { why: `${first}: ${errors.get(first)}`, members: failed };
  const compactRevisions = new Set([...hashes.values()].map((each) => each.compactRevision));
  return compactRevisions.size > 1 ? { why: "the members were compacting", members: [] } : hashes;
}
