/**
 * Compares the data of all members by the hashes of their key histories, as etcd does: at the newest revision, or at that of a
 * compaction, for which every member keeps a hash.
 *
 * If all members agree, each of them becomes a witness. `integrity.ts` decides when to compare, and acts on differences.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import type { HashKVResponse } from "../../../src/api/gen/maintenance.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { NEWEST_REVISION, revisionToHash } from "../../../src/base/hash-revision.ts";
import {
  compareHashes,
  isMajority,
  type Testimony,
  type Verdict,
} from "../../../src/base/witnesses.ts";
import type { HashOptions, HistoryHash } from "../../../src/mvcc/hash.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { linearize } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";
import type { DiskIdentity } from "../disk-identity/disk-identity.ts";
import type { Origin } from "../storage/origin.ts";

/** The time limit for a hash. It is long, because a member hashes its whole store in small steps. */
const HASH_MS_MAX = 600_000;
/** A starting member waits at most this long for a peer. */
const START_MS_MAX = 10_000;
/** A round is repeated if a compaction has made the members hash different revisions. */
const ROUNDS_MAX = 3;
/** How often, and after which pause, a peer is asked for a revision that it has not applied yet. */
const CATCH_UP_ATTEMPTS = 10;
const CATCH_UP_PAUSE_MS = 100;

type Revisions = Pick<HistoryHash, "revision" | "compactRevision">;

/** The result of a comparison that found a difference. */
export interface Difference {
  readonly verdict: Exclude<Verdict<MemberId>, { kind: "equal" }>;
  readonly reason: string;
  /** The store that each member has hashed. The verdict says nothing about a store that has replaced it since. */
  readonly copyIds: ReadonlyMap<MemberId, bigint>;
}

export interface Comparison {
  readonly difference: Difference | null;
  readonly isUnanimous: boolean;
  /** Whether there is no difference, and all members or a majority of witnesses have this member's hash. */
  readonly isConfirmed: boolean;
}

interface Answer {
  readonly id: MemberId;
  readonly response: HashKVResponse;
}

/** A hash of this member, and the origin of the store from which it came. */
type OwnHash = HistoryHash & Pick<Origin, "isWitness" | "copyId">;

export interface HashCheckContext {
  readonly replica: Replica;
  readonly diskIdentity: DiskIdentity;
}

export class HashCheck {
  readonly #context: HashCheckContext;
  readonly #replica: Replica;
  readonly #onFatal: (error: unknown) => void;
  readonly #stop = new AbortController();
  /** The revision of the newest compaction for which all members had equal hashes; -1 before the first. */
  #newestEqualCompaction = -1;
  /** The number of comparisons so far. */
  completed = 0;

  constructor(context: HashCheckContext, onFatal: (error: unknown) => void) {
    this.#context = context;
    this.#replica = context.replica;
    this.#onFatal = onFatal;
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Called when all members had the same hash at `revision`, and this member's came from `copyId`. */
  onAgreed(copyId: bigint, revision: number): void {
    try {
      this.#replica.origin.onAgreed(copyId, revision);
    } catch (error) {
      this.#onFatal(error);
    }
  }

  /** Compares this member, at its newest revision, with all peers that answer. Null if there is no difference. */
  async atStart(): Promise<Difference | null> {
    const own = await this.#localHash({ usesSummaries: false });
    return this.#compareForWitnesses(own, await this.#askPeers(own, START_MS_MAX));
  }

  /** Compares the newest revision of all members. */
  async newest(): Promise<Comparison> {
    let caughtUp: ReadonlySet<MemberId> | null = null;
    for (let round = 1; ; round++) {
      // All members begin at once, so that a compaction rarely comes between them, however long a hash takes.
      const { revision, compactRevision } = this.#replica.machine.store;
      const [own, answers] = await Promise.all([
        this.#localHash({ usesSummaries: true }),
        this.#askPeers({ revision, compactRevision }, HASH_MS_MAX, CATCH_UP_ATTEMPTS),
      ]);
      const ahead = await this.#findAhead(answers);
      if (ahead.length > 0) {
        if (caughtUp !== null) return this.#compareWithAhead(own, answers, ahead, caughtUp);
        caughtUp = await this.#findCaughtUp(answers);
        continue;
      }
      const isSpoiled = comparable(own, answers).length < answers.length;
      if (isSpoiled && round < ROUNDS_MAX) continue;
      const comparison = this.#compare(own, answers);
      if (comparison.isUnanimous) this.#reportAgreement(own, answers);
      return comparison;
    }
  }

  /**
   * A peer may be ahead merely because it has applied more of the log. But a member applies only committed entries, and
   * `linearize` waits until this member has applied all that are committed by now. A peer whose answer is still ahead after that
   * differs from this member, whatever its hash is.
   */
  async #findAhead(answers: readonly Answer[]): Promise<readonly Answer[]> {
    await linearize(this.#replica);
    const { revision, compactRevision } = this.#replica.machine.store;
    return answers.filter(({ response }) => {
      const theirs = response.header?.revision ?? 0;
      return theirs > revision || response.compactRevision > compactRevision;
    });
  }

  /** Returns the peers that have applied as much of the log as this member. */
  async #findCaughtUp(answers: readonly Answer[]): Promise<ReadonlySet<MemberId>> {
    const { machine, peers } = this.#replica;
    const { appliedIndex } = machine;
    const found = await Promise.all(
      answers.map(async ({ id }) => {
        const described = await peers.describe(id).catch(() => null);
        return (described?.raftAppliedIndex ?? -1) >= appliedIndex ? [id] : [];
      }),
    );
    return new Set(found.flat());
  }

  /**
   * This member may be the one that lacks data, so the peers that are ahead vote too, but never with this member. Another peer
   * votes only if it had `caughtUp` before it was asked, because it may otherwise be about to get the same data as they have.
   */
  #compareWithAhead(
    own: OwnHash,
    all: readonly Answer[],
    ahead: readonly Answer[],
    caughtUp: ReadonlySet<MemberId>,
  ): Comparison {
    const keys = ahead.map(({ response: { hash, hashRevision, compactRevision } }) =>
      [hash, hashRevision, compactRevision].join(),
    );
    // No real hash is negative.
    const theirs = ahead.map(({ id, response }, at) => ({
      id,
      hash: -1 - keys.indexOf(keys[at] ?? ""),
      isWitness: response.witness,
    }));
    const { machine } = this.#replica;
    const others = all.filter((answer) => !ahead.includes(answer) && caughtUp.has(answer.id));
    const { revision } = machine.store;
    const reason = `members ${formatIds(ahead.map(({ id }) => id))} have data beyond revision ${revision}, the newest committed one`;
    // Peers that are ahead can differ merely in their revisions. So a majority of them outvotes only this member.
    const majority = [...Map.groupBy(theirs, ({ hash }) => hash).values()].find((group) =>
      isMajority(group, machine.members.list().length),
    );
    const hashes = this.#testimonies(own, majority === undefined ? others : []);
    return this.#vote(own, all, [...hashes, ...(majority ?? theirs)], reason);
  }

  /**
   * Compares the hashes that the members have kept at compactions, the newest first. Stops at the first difference, or at the
   * first compaction for which every member has the same hash, now or in an earlier call. Null if there is no difference.
   */
  async compactions(): Promise<Difference | null> {
    const { isWitness, copyId } = this.#replica.origin;
    for (const hash of this.#replica.machine.store.compactHashes.toReversed()) {
      const own = { ...hash, isWitness, copyId };
      if (own.revision <= this.#newestEqualCompaction) return null;
      const answers = await this.#askPeers(own, HASH_MS_MAX);
      const difference = this.#compareForWitnesses(own, answers);
      if (difference !== null) return difference;
      // If a member has no comparable hash at this revision, try the compaction before it.
      const comparedCount = 1 + comparable(own, answers).length;
      if (comparedCount < this.#replica.machine.members.list().length) continue;
      this.#newestEqualCompaction = own.revision;
      return null;
    }
    return null;
  }

  async #localHash(options: HashOptions): Promise<OwnHash> {
    const { isWitness, copyId } = this.#replica.origin;
    const outcome = await this.#replica.machine.store.hash(
      NEWEST_REVISION,
      AbortSignal.any([this.#stop.signal, AbortSignal.timeout(HASH_MS_MAX)]),
      options,
    );
    if (outcome.kind !== "hash")
      throw new QuorateError("internal", "the newest revision cannot be hashed");
    return { ...outcome.hash, isWitness, copyId };
  }

  /** Returns the peers' hashes at a revision. Leaves out peers that do not answer or have not reached the revision. */
  async #askPeers(at: Revisions, deadlineMs: number, attempts = 1): Promise<readonly Answer[]> {
    const { diskIdentity } = this.#context;
    const { identity, machine, logger } = this.#replica;
    const others = machine.members.list().filter(({ id }) => id !== identity.memberId);
    const answers = await Promise.all(
      others.map(async (member): Promise<Answer | null> => {
        const id = member.id as MemberId;
        try {
          return { id, response: await this.#askPeer(id, at, deadlineMs, attempts) };
        } catch (error) {
          const fields = {
            peer: id,
            revision: at.revision,
            reason: QuorateError.from(error).message,
          };
          logger.debug(fields, "member was left out of the comparison");
          return null;
        }
      }),
    );
    // Leave out peers that are "apart": their log has, or may have, other entries than this member's, for example because they
    // have started on a wrong disk. Their data differs, but is not damaged, so both remedies for a difference would do harm. The
    // alarm would stop the healthy majority, and a rebuild would erase the writes that only those peers have.
    return answers
      .filter((answer) => answer !== null)
      .filter(({ id }) => !diskIdentity.isApart(id));
  }

  async #askPeer(
    id: MemberId,
    at: Revisions,
    deadlineMs: number,
    attempts: number,
  ): Promise<HashKVResponse> {
    const { peers } = this.#replica;
    let response: HashKVResponse;
    try {
      response = await peers.hashKv(id, at.revision, deadlineMs);
    } catch (error) {
      const isBehind = QuorateError.from(error).message === API_ERRORS.futureRevision.text;
      if (!isBehind || attempts <= 1) throw error;
      await sleep(CATCH_UP_PAUSE_MS, null, { signal: this.#stop.signal });
      return await this.#askPeer(id, at, deadlineMs, attempts - 1);
    }
    // Only the answer shows whether the peer is idle. It is asked again only if it has answered with a remembered hash.
    const isRemembered =
      at.compactRevision === at.revision && response.compactRevision < at.revision;
    const revision = revisionToHash(at.revision, response.header?.revision === at.revision);
    if (!isRemembered || revision === at.revision) return response;
    return await peers.hashKv(id, revision, deadlineMs);
  }

  /** Returns this member's hash, and the peers' hashes that cover the same revisions. */
  #testimonies(own: OwnHash, answers: readonly Answer[]): readonly Testimony<MemberId>[] {
    const theirs = comparable(own, answers).map(({ id, response }) => ({
      id,
      hash: response.hash,
      isWitness: response.witness,
    }));
    return [
      { id: this.#replica.identity.memberId, hash: own.hash, isWitness: own.isWitness },
      ...theirs,
    ];
  }

  /** `reason` describes the difference, if there is one. */
  #vote(
    own: OwnHash,
    answers: readonly Answer[],
    hashes: readonly Testimony<MemberId>[],
    reason: string,
  ): Comparison {
    const { identity, machine } = this.#replica;
    this.completed++;
    // A member that was removed during the comparison has no vote. One that has just joined knows no members yet.
    const members = machine.members.list();
    const valid = hashes.filter(({ id }) => members.some((member) => member.id === id));
    const verdict = compareHashes(valid, members.length);
    if (verdict.kind === "equal") {
      const isUnanimous = verdict.isUnanimous && valid.some(({ id }) => id === identity.memberId);
      return {
        difference: null,
        isUnanimous,
        isConfirmed: isUnanimous || isMajority(valid, members.length),
      };
    }
    const copyIds = new Map(answers.map(({ id, response }) => [id, response.copyId]));
    copyIds.set(identity.memberId, own.copyId);
    return { difference: { verdict, reason, copyIds }, isUnanimous: false, isConfirmed: false };
  }

  #compare(own: OwnHash, answers: readonly Answer[]): Comparison {
    const hashes = this.#testimonies(own, answers);
    const memberHashes = hashes.map(
      ({ id, hash, isWitness }) =>
        `${id.toString(16)}: ${hash.toString(16)}${isWitness ? "" : " from a possible copy"}`,
    );
    const at = `revision ${own.revision}, compact revision ${own.compactRevision}`;
    const reason = `the members differ at ${at} (${memberHashes.join(", ")})`;
    return this.#vote(own, answers, hashes, reason);
  }

  /** Compares like `#compare`. The agreement concerns only the peers that are no witnesses yet. */
  #compareForWitnesses(own: OwnHash, answers: readonly Answer[]): Difference | null {
    const { difference, isUnanimous } = this.#compare(own, answers);
    const copies = answers.filter(({ response }) => !response.witness);
    if (isUnanimous) this.#reportAgreement(own, copies);
    return difference;
  }

  /** Makes these members witnesses, and postpones their next comparison. One that misses the report compares by itself. */
  #reportAgreement(own: OwnHash, answers: readonly Answer[]): void {
    const { identity, peers } = this.#replica;
    this.onAgreed(own.copyId, own.revision);
    for (const { id, response } of comparable(own, answers)) {
      // Without a `copyId`, the peer has a release that knows no witnesses.
      if (response.copyId !== 0n) peers.reportAgreement(identity, id, response).catch(() => {});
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
