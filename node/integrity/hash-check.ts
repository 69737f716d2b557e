/**
 * Compares the data of all members by the hashes of their key histories, as etcd does. Each member compares before it serves. The
 * leader compares periodically, and also after compactions, because every member keeps a hash at the revision of a compaction.
 *
 * If all members agree, each of them becomes a witness. `integrity.ts` acts on differences: it has a member rebuild its data from
 * its peers, or raises the alarm CORRUPT.
 */
import type { HashKVResponse } from "../../src/api/gen/maintenance.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { compareHashes, type Testimony, type Verdict } from "../../src/base/witnesses.ts";
import { type HistoryHash, NEWEST_REVISION } from "../../src/mvcc/hash.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { linearize } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";
import type { PeerCalls } from "../peer/calls.ts";
import type { Admission } from "../admission/admission.ts";
import type { Origin } from "../storage/origin.ts";

/** The time limit for a hash. It is long, because a member hashes its whole store in small steps. */
const HASH_MS_MAX = 600_000;
/** A starting member waits at most this long for a peer. */
const START_MS_MAX = 10_000;

/** The result of a comparison that found a difference. */
export interface Difference {
  readonly verdict: Exclude<Verdict<MemberId>, { kind: "equal" }>;
  readonly reason: string;
}

interface Answer {
  readonly id: MemberId;
  readonly response: HashKVResponse;
}

/** A hash of this member, and the origin of the store from which it came. */
type OwnHash = HistoryHash & Pick<Origin, "isWitness" | "copyId">;

export interface HashCheckContext extends Replica {
  readonly admission: Admission;
  readonly origin: Origin;
  readonly peers: PeerCalls;
}

export class HashCheck {
  readonly #context: HashCheckContext;
  readonly #onFatal: (error: unknown) => void;
  /** The revision of the newest compaction for which all members had equal hashes; -1 before the first. */
  #newestEqualCompaction = -1;
  /** The number of comparisons so far. */
  completed = 0;

  constructor(context: HashCheckContext, onFatal: (error: unknown) => void) {
    this.#context = context;
    this.#onFatal = onFatal;
  }

  /** Called when all members had the same hash at `revision`, and this member's came from `copyId`. */
  onAgreed(copyId: bigint, revision: number): void {
    try {
      this.#context.origin.onAgreed(copyId, revision);
    } catch (error) {
      this.#onFatal(error);
    }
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
    // that differs from this member, whatever its hash is.
    await linearize(context);
    const { revision, compactRevision } = context.machine.store;
    const ahead = answers.filter(({ response }) => {
      const theirs = response.header?.revision ?? 0;
      return theirs > revision || response.compactRevision > compactRevision;
    });
    if (ahead.length === 0) return this.#compare(own, answers);
    // This member may be the one that lacks data, so there is a vote too. Each peer that is ahead gets a hash that no other has.
    const loners = ahead.map(({ id }, at) => ({ id, hash: -1 - at, isWitness: false }));
    const others = answers.filter((answer) => !ahead.includes(answer));
    const verdict = this.#vote([...this.#testimonies(own, others), ...loners]);
    const reason = `members ${formatIds(ahead.map(({ id }) => id))} have data beyond revision ${revision}, the newest committed one`;
    return verdict.kind === "equal" ? null : { verdict, reason };
  }

  /**
   * Compares the hashes that the members have kept at compactions, the newest first. Stops at the first difference, or at the
   * first compaction for which every member has the same hash, now or in an earlier call. Null if there is no difference.
   */
  async compactions(): Promise<Difference | null> {
    const { isWitness, copyId } = this.#context.origin;
    for (const hash of this.#context.machine.store.compactHashes.toReversed()) {
      const own = { ...hash, isWitness, copyId };
      if (own.revision <= this.#newestEqualCompaction) return null;
      const answers = await this.#askPeers(own.revision, HASH_MS_MAX);
      const difference = this.#compare(own, answers);
      if (difference !== null) return difference;
      // If a member has no comparable hash at this revision, try the compaction before it.
      const comparedCount = 1 + comparable(own, answers).length;
      if (comparedCount < this.#context.machine.members.list().length) continue;
      this.#newestEqualCompaction = own.revision;
      return null;
    }
    return null;
  }

  async #localHash(): Promise<OwnHash> {
    const { isWitness, copyId } = this.#context.origin;
    const outcome = await this.#context.machine.store.hash(
      NEWEST_REVISION,
      AbortSignal.timeout(HASH_MS_MAX),
    );
    if (outcome.kind !== "hash")
      throw new QuorateError("internal", "the newest revision cannot be hashed");
    return { ...outcome.hash, isWitness, copyId };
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
  #testimonies(own: OwnHash, answers: readonly Answer[]): readonly Testimony<MemberId>[] {
    const theirs = comparable(own, answers).map(({ id, response }) => ({
      id,
      hash: response.hash,
      isWitness: response.witness,
    }));
    return [
      { id: this.#context.identity.memberId, hash: own.hash, isWitness: own.isWitness },
      ...theirs,
    ];
  }

  #vote(hashes: readonly Testimony<MemberId>[]): Verdict<MemberId> {
    this.completed++;
    return compareHashes(hashes, this.#context.machine.members.list().length);
  }

  #compare(own: OwnHash, answers: readonly Answer[]): Difference | null {
    const hashes = this.#testimonies(own, answers);
    const verdict = this.#vote(hashes);
    if (verdict.kind === "equal") {
      if (verdict.isUnanimous) this.#reportAgreement(own, comparable(own, answers));
      return null;
    }
    const memberHashes = hashes.map(
      ({ id, hash, isWitness }) =>
        `${id.toString(16)}: ${hash.toString(16)}${isWitness ? "" : " from a possible copy"}`,
    );
    const at = `revision ${own.revision}, compact revision ${own.compactRevision}`;
    return { verdict, reason: `the members differ at ${at} (${memberHashes.join(", ")})` };
  }

  /** Makes all members witnesses. One that misses the report gets another after the next comparison. */
  #reportAgreement(own: OwnHash, answers: readonly Answer[]): void {
    const { identity, machine, peers } = this.#context;
    // A member that has just joined knows no members yet. One that was removed during the comparison cannot stand for another.
    const members = machine.members.list();
    const compared = new Set<bigint>([identity.memberId, ...answers.map(({ id }) => id)]);
    if (members.length === 0 || !members.every(({ id }) => compared.has(id))) return;
    this.onAgreed(own.copyId, own.revision);
    for (const { id, response } of answers) {
      // Without a `copyId`, the peer has a release that knows no witnesses.
      if (!response.witness && response.copyId !== 0n)
        peers.reportAgreement(identity, id, response).catch(() => {});
    }
  }
}

/** Returns the answers that cover the same revisions as `own`. */
function comparable(own: HistoryHash, answers: readonly Answer[]): readonly Answer[] {
  return answers.filter(
    ({ response }) =>
      response.compactRevision === own.compactRevision && response.hashRevision === own.revision,
  );
}

function formatIds(ids: readonly MemberId[]): string {
  return ids.map((id) => id.toString(16)).join(", ");
}
