/**
 * Asks the members for their hashes in the background. A member reads its whole history for a hash, which can take minutes, so no
 * reconcile waits for it. A later reconcile finds the result.
 *
 * This is kept in memory only. An operator that restarts asks again.
 */
import { backoffMs } from "../../../src/base/backoff.ts";
import type { Admin, HistoryHash } from "../../members/port.ts";
import type { HashOrder, Hashes } from "../model/findings.ts";
import { type Read, known, unknown } from "../model/observed-state.ts";

interface Attempt {
  readonly key: string;
  readonly failures: number;
  /** Null while the members are hashing. */
  result: Read<Hashes> | null;
  /** When to ask again. Set by the first reconcile that finds a failure. */
  retryAt: number | null;
}

export class Hashing {
  #attempt: Attempt | null = null;

  /** Returns the hashes for this order, or why they are missing. Asks the members for them if that is due. */
  read(admin: Admin, order: HashOrder, now: number): Read<Hashes> {
    const attempt = this.#attempt?.key === order.key ? this.#attempt : null;
    if (attempt?.result === null) return unknown("the members are computing their hashes");
    if (attempt?.result.known === true) return attempt.result;
    if (attempt !== null) attempt.retryAt ??= now + backoffMs(order.retry, attempt.failures + 1);
    if (order.obstacle === null && now >= (attempt?.retryAt ?? now))
      this.#start(admin, order, attempt === null ? 0 : attempt.failures + 1);
    return attempt?.result ?? unknown(order.obstacle ?? "the members are computing their hashes");
  }

  #start(admin: Admin, order: HashOrder, failures: number): void {
    const attempt: Attempt = { key: order.key, failures, result: null, retryAt: null };
    this.#attempt = attempt;
    void askHashes(admin, order).then((result) => (attempt.result = result));
  }
}

/** Asks all members at once, since a compaction between two calls makes their hashes incomparable. Never rejects. */
async function askHashes(admin: Admin, { members, revision }: HashOrder): Promise<Read<Hashes>> {
  const answers = await Promise.allSettled(members.map((name) => admin.hashKv(name, revision)));
  const hashes = new Map<string, HistoryHash>();
  for (const [at, answer] of answers.entries()) {
    const name = members[at] ?? "";
    if (answer.status === "fulfilled") hashes.set(name, answer.value);
    else {
      const thrown: unknown = answer.reason;
      return unknown(`${name}: ${thrown instanceof Error ? thrown.message : String(thrown)}`);
    }
  }
  const compactRevisions = new Set([...hashes.values()].map((each) => each.compactRevision));
  return compactRevisions.size > 1 ? unknown("the members were compacting") : known(hashes);
}
