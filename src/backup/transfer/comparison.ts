/**
 * Compares the members' hashes before one member is copied, so that a copy does not rest on the word of a member whose data
 * differs. The comparison never fails: a member that gives no hash in time, for whatever reason, has no vote.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { revisionToHash } from "../../base/hash-revision.ts";
import { type Testimony, compareHashes } from "../../base/witnesses.ts";
import { type Client, ClientError } from "../../client/client.ts";

export interface Voter {
  readonly id: bigint;
  readonly endpoint: string;
  /** The revision in its status, if that is known. */
  readonly revision?: number;
}

/** The answer of the member `id` to HashKV. Hashes can be compared only if both revisions are equal. */
export interface MemberHash<Id> extends Testimony<Id> {
  readonly revision: number;
  readonly compactRevision: number;
  /** Identifies the store that the member has hashed. */
  readonly copyId: bigint;
}

export interface Vote<Id> {
  /** The group of equal hashes with the most witnesses, in the order of preference. Only they may be copied. */
  readonly agreeing: readonly Id[];
  /** Whether two of them are witnesses. Members that have copied each other prove nothing, even if all members agree. */
  readonly isConfirmed: boolean;
  /** The members outside that group. */
  readonly differing: readonly Id[];
  /** Whether the hashes differ, and it is unknown which members are right. */
  readonly isSplit: boolean;
}

/** A compaction, or a member that is a little behind, spoils one round. */
const ROUNDS_MAX = 3;
const RETRY_MS = 250;

/** Decides which members may be copied. `hashes` are in the order of preference, and `voters` is the cluster's size. Pure. */
export function vote<Id>(hashes: readonly Testimony<Id>[], voters: number): Vote<Id> {
  const verdict = compareHashes(hashes, voters);
  const witnessesIn = (group: readonly Testimony<Id>[]): number =>
    group.filter(({ isWitness }) => isWitness).length;
  // A majority has the most witnesses. Without one, this is only the best guess, to which copies of a member add little.
  const [best = []] = [...Map.groupBy(hashes, ({ hash }) => hash).values()].toSorted(
    (a, b) => witnessesIn(b) - witnessesIn(a) || b.length - a.length,
  );
  const isSplit = verdict.kind === "split";
  return {
    agreeing: best.map(({ id }) => id),
    isConfirmed: !isSplit && witnessesIn(best) >= 2,
    differing: hashes.filter((each) => !best.includes(each)).map(({ id }) => id),
    isSplit,
  };
}

/**
 * Returns the most hashes that can be compared with each other, in the order of `voters`. They cover at least `revisionMin`,
 * so each member that has given one has reached that revision. Takes at most `msMax`.
 */
export async function collectHashes<T extends Voter>(
  client: Client,
  voters: readonly T[],
  { revisionMin, msMax }: { readonly revisionMin: number; readonly msMax: number },
  signal: AbortSignal,
): Promise<readonly MemberHash<T>[]> {
  const timeout = AbortSignal.timeout(Math.ceil(msMax));
  const limited = AbortSignal.any([signal, timeout]);
  const [highest, second] = voters.map((voter) => voter.revision ?? 0).toSorted((a, b) => b - a);
  const isIdle = highest === revisionMin && second === revisionMin;
  let revision = revisionToHash(revisionMin, isIdle);
  let most: readonly MemberHash<T>[] = [];
  for (let round = 1; round <= ROUNDS_MAX && !timeout.aborted; round++) {
    if (round > 1) await sleep(RETRY_MS);
    const asked = await Promise.allSettled(
      voters.map((voter) => hashOf(client, voter, revision, limited)),
    );
    signal.throwIfAborted();
    const hashes = asked.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
    const groups = Map.groupBy(hashes, (each) => `${each.compactRevision}-${each.revision}`);
    for (const group of groups.values())
      if (group.length > most.length && group.every((each) => each.revision >= revisionMin))
        most = group;
    const isSpoiled =
      groups.size > 1 ||
      asked.some((each) => each.status === "rejected" && isOutOfRange(each.reason));
    if (!isSpoiled) break;
    // A compaction may have removed the revision, but not the newest one.
    const newest = client.maintenance.status({ endpoint: voters[0]?.endpoint, signal: limited });
    const reached = (await newest.catch(() => null))?.header?.revision ?? 0;
    // While the cluster stays idle, the next round again names no revision.
    if (!isIdle || reached !== revisionMin) revision = Math.max(revision, revisionMin, reached);
  }
  return most;
}

/** Rejects if another member answers, as it can behind a load balancer. */
export async function hashOf<T extends Voter>(
  client: Client,
  voter: T,
  revision: number,
  signal: AbortSignal,
): Promise<MemberHash<T>> {
  const { endpoint } = voter;
  const found = await client.maintenance.hashKv({ endpoint, revision, signal });
  if (found.header?.memberId !== voter.id)
    throw new ClientError("unavailable", `${endpoint} now leads to another member`);
  const { hash, compactRevision, copyId, witness: isWitness } = found;
  // Before 3.6, etcd has the newest revision only in the header.
  const hashed = revision || found.hashRevision || found.header.revision;
  return { id: voter, hash, isWitness, revision: hashed, compactRevision, copyId };
}

/** Whether the member has compacted the revision, or has not reached it. */
function isOutOfRange(thrown: unknown): boolean {
  return thrown instanceof ClientError && thrown.code === "outOfRange";
}
