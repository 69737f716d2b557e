/**
 * Compares the data of all members by the hashes of their key histories, as etcd does. Each member compares before it serves. The
 * leader compares periodically, and also after compactions, because every member keeps a hash at the revision of a compaction.
 *
 * This file only finds differences. `integrity.ts` acts on them: it has a member rebuild its data from its peers, or raises the
 * alarm CORRUPT.
 */
import type { HashKVResponse } from "../../src/api/gen/maintenance.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { type HistoryHash, NEWEST_REVISION } from "../../src/mvcc/hash.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { linearize } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";
import type { PeerCalls } from "../peer/calls.ts";
import type { Admission } from "../admission/admission.ts";
import { compareHashes, type MemberHash, type Verdict } from "./verdict.ts";

/** The time limit for a hash. It is long, because a member hashes its whole store in small steps. */
const HASH_MS_MAX = 600_000;
/** A starting member waits at most this long for a peer. */
const START_MS_MAX = 10_000;

/** The result of a comparison that found a difference. */
export interface Difference {
  readonly verdict: Exclude<Verdict, { kind: "equal" }>;
  readonly reason: string;
}

interface Answer {
  readonly id: MemberId;
  readonly response: HashKVResponse;
}

export interface HashCheckContext extends Replica {
  readonly admission: Admission;
  readonly peers: PeerCalls;
}

export class HashCheck {
  readonly #context: HashCheckContext;
  /** The revision of the newest compaction for which all members had equal hashes; -1 before the first. */
  #newestEqualCompaction = -1;
  /** The number of comparisons so far. */
  completed = 0;

  constructor(context: HashCheckContext) {
    this.#context = context;
  }

  /** Compares this member, at its newest revision, with all peers that answer. Null if there is no difference. */
  async atStart(): Promise<Difference | null> {
    const own = await this.#localHash();
    return this.#compare(own, await this.#askPeers(own.revision, START_MS_MAX));
  }

  /** Compares the newest revision of all members. */
  async newest(): Promise<Difference | null> {
    const context = this.#context;
    const own = await this.#localHash();
    const answers = await this.#askPeers(own.revision, HASH_MS_MAX);
    // A peer may be ahead merely because it has applied more of the log. But a member applies only committed entries, and
    // `linearize` waits until this member has applied all that are committed by now. A peer whose answer is still ahead after
    // that has wrong data.
    await linearize(context);
    const { revision, compactRevision } = context.machine.store;
    const ahead = answers.filter(({ response }) => {
      const theirs = response.header?.revision ?? 0;
      return theirs > revision || response.compactRevision > compactRevision;
    });
    if (ahead.length > 0) {
      const divergent = ahead.map(({ id }) => id);
      const reason = `members ${formatIds(divergent)} have data beyond revision ${revision}, the newest committed one`;
      return { verdict: { kind: "minority", divergent }, reason };
    }
    return this.#compare(own, answers);
  }

  /**
   * Compares the hashes that the members have kept at compactions, the newest first. Stops at the first difference, or at the
   * first compaction for which every member has the same hash, now or in an earlier call. Null if there is no difference.
   */
  async compactions(): Promise<Difference | null> {
    const { store } = this.#context.machine;
    for (const own of store.compactHashes.toReversed()) {
      if (own.revision <= this.#newestEqualCompaction) return null;
      const answers = await this.#askPeers(own.revision, HASH_MS_MAX);
      const difference = this.#compare(own, answers);
      if (difference !== null) return difference;
      // If a member has no comparable hash at this revision, try the compaction before it.
      const comparedCount = this.#comparableHashes(own, answers).length;
      if (comparedCount < this.#context.machine.members.list().length) continue;
      this.#newestEqualCompaction = own.revision;
      return null;
    }
    return null;
  }

  async #localHash(): Promise<HistoryHash> {
    const outcome = await this.#context.machine.store.hash(
      NEWEST_REVISION,
      AbortSignal.timeout(HASH_MS_MAX),
    );
    if (outcome.kind !== "hash")
      throw new QuorateError("internal", "the newest revision cannot be hashed");
    return outcome.hash;
  }

  /** Returns the peers' hashes at `revision`. Leaves out peers that do not answer or have not reached the revision. */
  async #askPeers(revision: number, deadlineMs: number): Promise<readonly Answer[]> {
    const { admission, identity, machine, peers, logger } = this.#context;
    const others = machine.members.list().filter(({ id }) => id !== identity.memberId);
    const answers = await Promise.all(
      others.map(async (member): Promise<Answer | null> => {
        const id = member.id as MemberId;
        try {
          return { id, response: await peers.hashKv(id, revision, deadlineMs) };
        } catch (error) {
          const reason = QuorateError.from(error).message;
          logger.debug({ peer: id, revision, reason }, "member was left out of the comparison");
          return null;
        }
      }),
    );
    // Leave out peers that are "apart": their log has, or may have, other entries than this member's, for example because they
    // have started on a wrong disk. Their data differs, but is not damaged, so both remedies for a difference would do harm. The
    // alarm would stop the healthy majority, and a rebuild would erase the writes that only those peers have.
    return answers.filter((answer) => answer !== null).filter(({ id }) => !admission.isApart(id));
  }

  /** Returns this member's hash, and the peers' hashes that cover the same revisions. */
  #comparableHashes(own: HistoryHash, answers: readonly Answer[]): readonly MemberHash[] {
    const sameRange = answers.filter(
      ({ response }) =>
        response.compactRevision === own.compactRevision && response.hashRevision === own.revision,
    );
    const theirs = sameRange.map(({ id, response }) => ({ id, hash: response.hash }));
    return [{ id: this.#context.identity.memberId, hash: own.hash }, ...theirs];
  }

  #compare(own: HistoryHash, answers: readonly Answer[]): Difference | null {
    const hashes = this.#comparableHashes(own, answers);
    const verdict = compareHashes(hashes, this.#context.machine.members.list().length);
    this.completed++;
    if (verdict.kind === "equal") return null;
    const memberHashes = hashes.map(({ id, hash }) => `${id.toString(16)}: ${hash.toString(16)}`);
    const at = `revision ${own.revision}, compact revision ${own.compactRevision}`;
    return { verdict, reason: `the members differ at ${at} (${memberHashes.join(", ")})` };
  }
}

function formatIds(ids: readonly MemberId[]): string {
  return ids.map((id) => id.toString(16)).join(", ");
}
