/** Chooses the member that a backup, an archive, or a standby copies, which is called the source, and reads its snapshot. */
import { openAsRoot } from "../../client/passwords.ts";
import { reportsCorruption, reportsFreeze } from "../../api/freeze-alarm.ts";
import { assertDefined } from "../../base/assert.ts";
import { QuorateError } from "../../base/errors.ts";
import {
  Client,
  ClientError,
  type ClientOptions,
  type Member,
  type SnapshotPiece,
  type StatusResponse,
} from "../../client/client.ts";
import { systemTime } from "../../process/time.ts";
import { type MemberHash, collectHashes, vote } from "./comparison.ts";
import { readRecordedWitnesses } from "./recorded-witnesses.ts";
import { TransferError } from "./result.ts";
import { readRootPasswords } from "./root-passwords.ts";

export type SourcePolicy = "PreferFollower" | "Leader" | "Any";

export interface SourceOptions {
  readonly endpoints: readonly string[];
  readonly credentials: Pick<ClientOptions, "tls" | "user" | "token">;
  /** The file with candidates for root's password. If null, or if the file is missing, no password is needed. */
  readonly passwordsFile: string | null;
  readonly policy: SourcePolicy;
  readonly signal: AbortSignal;
  /** Called with the names of the members whose data is not the most common, if there are any. */
  readonly onDifference?: ((members: readonly string[]) => void) | undefined;
}

/** A member and the status that it reported. */
export interface Candidate {
  readonly endpoint: string;
  readonly name: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly isCorrupt: boolean;
  readonly revision: number;
  readonly version: string;
}

/** A candidate with the parts of its status that `chooseMember` does not need. */
export interface DetailedCandidate extends Candidate {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly hasLeader: boolean;
  readonly errors: readonly string[];
  /** Size of the member's database. */
  readonly sizeBytes: number;
}

/** What a copy is for, which decides from which members it may be taken. */
export type Purpose = Pick<SourceOptions, "endpoints" | "signal" | "onDifference"> &
  /** A backup, an archive's snapshot, or a test restore's reference must have every write that was acknowledged. */
  (
    | { readonly kind: "backup" | "proof"; readonly policy: SourcePolicy }
    /** A standby catches up later, so its seed needs no quorum. `clusterId` is hexadecimal, or null for any cluster. */
    | { readonly kind: "seed"; readonly clusterId: string | null }
  );

export interface Choice {
  /** The member to copy, and then those that may take its place. */
  readonly sources: readonly [DetailedCandidate, ...DetailedCandidate[]];
  /** Whether two witnesses have their hash. */
  readonly isConfirmed: boolean;
  /** Whether hashes differ, and it is unknown which members are right. */
  readonly isSplit: boolean;
  /** Whether all voting members agree, as a single one always does. */
  readonly isUnanimous: boolean;
  /** Their hash; null if no member gave one. */
  readonly hashed: MemberHash<DetailedCandidate> | null;
  /** What the comparison has found, for the log. */
  readonly finding: string;
}

/** The members that have answered, and the one to copy if its hash allows that. */
interface Survey {
  readonly members: readonly Member[];
  readonly candidates: readonly DetailedCandidate[];
  readonly preferred: DetailedCandidate;
}

/** The last log entry that a snapshot contains. Both fields are 0 if the member does not report them. */
export interface SnapshotPosition {
  readonly index: number;
  readonly term: number;
}

export interface Source extends Pick<Choice, "isConfirmed"> {
  readonly member: Candidate;
  readonly clusterId: string;
  readonly authEnabled: boolean;
  /** The snapshot contains at least this revision. */
  readonly revision: number;
  /** Starts reading the snapshot, and returns its position in the log. */
  position(): Promise<SnapshotPosition>;
  /** The snapshot as a stream. */
  readonly bytes: AsyncGenerator<Uint8Array, void, undefined>;
}

/** How long a member may take to report its status. */
const STATUS_MS = 3_000;
/** How long followers may take to catch up before the leader is used. */
const CATCH_UP_MS = 5_000;
const RETRY_MS = 250;
/** How long a member may take to send the next piece of its snapshot. */
const IDLE_MS = 60_000;
/**
 * A member reads its whole database before it sends the first piece. So the wait for that piece is extended by `IDLE_MS` for
 * every `BYTES_PER_IDLE` bytes of the database.
 */
const BYTES_PER_IDLE = 128 * 1024 * 1024;
/** How long the members may take to hash their data: this long, and as long again for each GiB, up to `COMPARE_MS_MAX`. */
const COMPARE_MS = 10_000;
const COMPARE_MS_MAX = 60_000;
/** A test restore is useless without hashes, and no data waits for it. */
const PROOF_COMPARE_MS = 600_000;

/**
 * Connects to the cluster, and calls `copy` with a member that has every write acknowledged so far: a partitioned member would
 * give an old snapshot. If that member fails to send its snapshot, calls `copy` again with the next one that has the same data.
 * Rejects with "ClusterUnavailable" without a quorum.
 */
export async function copySource<Result>(
  options: SourceOptions,
  log: (line: string) => void,
  copy: (source: Source) => Promise<Result>,
): Promise<Result> {
  const { signal } = options;
  const client = await openClient(options);
  try {
    const { sources, isConfirmed, finding } = await chooseSource(client, {
      ...options,
      kind: "backup",
    }).catch(rethrow);
    log(finding);
    const { enabled } = await client.auth.status({ signal }).catch(rethrow);
    for (let at = 0; ; at++) {
      const member = assertDefined(sources[at], "the loop ends with the last source");
      const snapshot = new SnapshotReader(snapshotPieces(client, member, signal), member);
      try {
        return await copy({
          member,
          isConfirmed,
          clusterId: member.clusterId.toString(16),
          authEnabled: enabled,
          revision: member.revision,
          position: () => snapshot.position(),
          bytes: snapshot.bytes(),
        });
      } catch (thrown) {
        if (snapshot.failure === null || signal.aborted || at === sources.length - 1) throw thrown;
        log(`${snapshot.failure.message}; trying another member`);
      }
    }
  } finally {
    client.close();
  }
}

function rethrow(thrown: unknown): never {
  throw toTransferError(thrown);
}

/**
 * Chooses the member to copy, for every kind of copy. Hashes are compared first, so that a copy never confirms its own source.
 * The comparison can change the member, even against the policy, but it never prevents the copy.
 */
export async function chooseSource(client: Client, purpose: Purpose): Promise<Choice> {
  const { members, candidates, preferred } =
    purpose.kind === "seed"
      ? await findNewest(client, purpose)
      : await findCurrent(client, purpose);
  const voterIds = new Set(members.filter(({ isLearner }) => !isLearner).map(({ id }) => id));
  // Two endpoints can lead to one member. A member that is behind and has no leader would only delay the comparison.
  const voters = [preferred, ...candidates.toSorted(byPreference)].filter(
    ({ id, hasLeader, revision }, at, all) =>
      voterIds.has(id) &&
      (hasLeader || revision >= preferred.revision) &&
      all.findIndex((each) => each.id === id) === at,
  );
  const msMax =
    purpose.kind === "proof"
      ? PROOF_COMPARE_MS
      : Math.min(COMPARE_MS * (1 + preferred.sizeBytes / 2 ** 30), COMPARE_MS_MAX);
  const limits = { revisionMin: preferred.revision, msMax };
  const hashes =
    voters.length < 2 ? [] : await collectHashes(client, voters, limits, purpose.signal);
  const recorded = readRecordedWitnesses();
  const testimonies = hashes.map((each) => ({
    ...each,
    isWitness: each.isWitness || recorded[each.id.id.toString(16)] === each.copyId.toString(16),
  }));
  const { agreeing, isConfirmed, isSplit, differing } = vote(testimonies, voterIds.size);
  const hashed = hashes.find(({ id }) => id === agreeing[0]) ?? null;
  // Without any hash, nothing speaks against a member that is up to date.
  const [first = preferred, ...others] =
    hashed === null
      ? voters.filter(({ revision }) => revision >= preferred.revision)
      : agreeing.map((each) => ({ ...each, revision: Math.max(each.revision, hashed.revision) }));
  const names = differing.map(({ name }) => name);
  if (names.length > 0) purpose.onDifference?.(names);
  const finding = [
    `${isConfirmed ? "a" : "no"} second member confirms the data of ${first.name}`,
    `${hashes.length} of ${voterIds.size} members were compared`,
    ...(names.length === 0
      ? []
      : [`the data of ${names.join(", ")} DIFFERS at revision ${hashed?.revision}`]),
  ].join("; ");
  const isUnanimous = voterIds.size === 1 || agreeing.length === voterIds.size;
  return { sources: [first, ...others], isConfirmed, isSplit, isUnanimous, hashed, finding };
}

/** Prefers a member that has every write acknowledged so far. By itself, this is enough for a reader of the log. */
export async function findCurrent(
  client: Client,
  options: Pick<SourceOptions, "endpoints" | "policy" | "signal">,
): Promise<Survey> {
  const { signal } = options;
  // A linearizable read returns a revision that includes every acknowledged write. The key does not matter.
  const { revision } = await client.kv.range("\0", { countOnly: true, signal });
  const members = await client.cluster.list({ signal });
  return await waitForMember(client, members, revision, options);
}

/**
 * Prefers the member with the highest revision, and a follower if several have it. Rejects if no member answers, if one belongs
 * to another cluster, or if the alarm CORRUPT is raised. A freeze does not matter, although it is such an alarm too.
 */
async function findNewest(
  client: Client,
  { endpoints, clusterId, signal }: Extract<Purpose, { kind: "seed" }>,
): Promise<Survey> {
  const { answers, failure } = await askStatuses(client, endpoints, signal, {});
  signal.throwIfAborted();
  const [first] = answers;
  if (first === undefined) throw toTransferError(failure);
  const members = await client.cluster
    .list({ endpoint: first.endpoint, serializable: true, signal, timeoutMs: STATUS_MS })
    .catch(() => []);
  const candidates = answers
    .map((answer) => candidateOf(answer, members))
    .toSorted((a, b) => b.revision - a.revision || byPreference(a, b));
  const preferred = assertDefined(candidates[0], "a member has answered");
  const expectedId = clusterId ?? preferred.clusterId.toString(16);
  const outsider = candidates.find((each) => each.clusterId.toString(16) !== expectedId);
  if (outsider !== undefined)
    throw new TransferError(
      "Misconfigured",
      `${outsider.endpoint} belongs to the cluster ${outsider.clusterId.toString(16)}, and not to ${expectedId}`,
    );
  const alarmed = candidates.find(({ errors }) => reportsCorruption(errors));
  if (alarmed !== undefined)
    throw new TransferError(
      "ClusterUnavailable",
      `${alarmed.endpoint} reports the alarm CORRUPT, so the cluster is not copied: repair the member whose data differs, and disarm the alarm`,
    );
  return { members, candidates, preferred };
}

export async function openClient({
  endpoints,
  credentials,
  passwordsFile,
}: SourceOptions): Promise<Client> {
  const build = (password: string | null): Client =>
    new Client({
      endpoints,
      // HTTPS_PROXY is meant for the object store that holds the backups, not for the members.
      useHttpsProxy: false,
      timeoutMs: 20_000,
      ...credentials,
      ...(password === null ? {} : { user: { name: "root", password } }),
    });
  try {
    return await openAsRoot(readRootPasswords(passwordsFile), build);
  } catch (thrown) {
    throw toTransferError(thrown);
  }
}

/**
 * Yields the pieces of a member's snapshot, and fails if they stop arriving. The client by itself notices a member that hangs,
 * but not a member whose disk hangs.
 */
export async function* snapshotPieces(
  client: Client,
  { endpoint, sizeBytes }: Pick<DetailedCandidate, "endpoint" | "sizeBytes">,
  signal: AbortSignal,
  idleMs: number = IDLE_MS,
): AsyncGenerator<SnapshotPiece, void, undefined> {
  const stalled = new AbortController();
  const startStallTimer = (ms: number): (() => void) =>
    systemTime.after(ms, () => {
      const message = `${endpoint} sent nothing for ${Math.round(ms / 1000)} s`;
      stalled.abort(new TransferError("ClusterUnavailable", message));
    });
  let stopTimer = startStallTimer(idleMs * (1 + sizeBytes / BYTES_PER_IDLE));
  try {
    const options = { endpoint, signal: AbortSignal.any([signal, stalled.signal]) };
    for await (const piece of client.maintenance.snapshot(options)) {
      stopTimer();
      yield piece;
      stopTimer = startStallTimer(idleMs);
    }
  } catch (thrown) {
    stalled.signal.throwIfAborted();
    throw thrown;
  } finally {
    stopTimer();
  }
}

/** Reads a snapshot. Its first piece also tells the position in the log, so `position` and `bytes` share that piece. */
class SnapshotReader {
  readonly #pieces: AsyncIterator<SnapshotPiece, void>;
  readonly #member: Candidate;
  #first: Promise<IteratorResult<SnapshotPiece, void>> | null = null;
  /** Why the member has not sent the whole snapshot. The consumer of `bytes` may throw another error for that. */
  failure: TransferError | null = null;

  constructor(pieces: AsyncIterable<SnapshotPiece, void>, member: Candidate) {
    this.#pieces = pieces[Symbol.asyncIterator]();
    this.#member = member;
  }

  async position(): Promise<SnapshotPosition> {
    const { value } = await this.#firstPiece();
    return { index: value?.logIndex ?? 0, term: value?.logTerm ?? 0 };
  }

  async *bytes(): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      let next = await this.#firstPiece();
      for (; next.done !== true; next = await this.#next()) yield next.value.bytes;
    } finally {
      await this.#pieces.return?.();
    }
  }

  async #firstPiece(): Promise<IteratorResult<SnapshotPiece, void>> {
    this.#first ??= this.#next();
    return await this.#first;
  }

  async #next(): Promise<IteratorResult<SnapshotPiece, void>> {
    try {
      return await this.#pieces.next();
    } catch (thrown) {
      const error = toTransferError(thrown);
      this.failure = new TransferError(
        error.reason,
        `the snapshot from ${this.#member.endpoint} ended early: ${error.message}`,
      );
      throw this.failure;
    }
  }
}

/**
 * Polls the members until one that the policy allows has reached `revisionMin`. After `CATCH_UP_MS`, makes a last attempt, in
 * which "PreferFollower" also accepts the leader.
 */
async function waitForMember(
  client: Client,
  members: readonly Member[],
  revisionMin: number,
  { endpoints, policy, signal }: Pick<SourceOptions, "endpoints" | "policy" | "signal">,
): Promise<Survey> {
  const end = performance.now() + CATCH_UP_MS;
  for (;;) {
    signal.throwIfAborted();
    const isLast = performance.now() >= end;
    const { answers } = await askStatuses(client, endpoints, signal, { timeoutMs: STATUS_MS });
    const found = answers.map((answer) => candidateOf(answer, members));
    const chosen = chooseMember(
      found,
      revisionMin,
      isLast && policy === "PreferFollower" ? "Any" : policy,
    );
    if (chosen !== null)
      return { members, candidates: found.filter((each) => !each.isCorrupt), preferred: chosen };
    if (isLast) {
      const seen = found.map(describe).join(", ");
      throw new TransferError(
        "ClusterUnavailable",
        `no suitable member has revision ${revisionMin}, members found: ${seen || "none"}`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function describe({
  name,
  revision,
  errors,
  isCorrupt,
  isLearner,
  isLeader,
}: DetailedCandidate): string {
  const member = `${name} at ${revision}`;
  if (reportsFreeze(errors)) return `${member} (frozen for a switch to another cluster)`;
  if (isCorrupt) return `${member} (reports the alarm CORRUPT)`;
  return `${member} (${isLearner ? "learner" : isLeader ? "leader" : "follower"})`;
}

/** Returns the member to read from, or null if none is suitable yet. The member must have reached `revisionMin`. Pure. */
export function chooseMember<T extends Candidate>(
  candidates: readonly T[],
  revisionMin: number,
  policy: SourcePolicy,
): T | null {
  const suitable = candidates
    .filter(
      ({ isLearner, isCorrupt, revision }) => !isLearner && !isCorrupt && revision >= revisionMin,
    )
    .toSorted(byPreference);
  switch (policy) {
    case "Leader":
      return suitable.find(({ isLeader }) => isLeader) ?? null;
    case "PreferFollower":
      // The leader is used at once if no other member answers.
      return suitable.find(({ isLeader }) => !isLeader || candidates.length === 1) ?? null;
    default:
      return suitable[0] ?? null;
  }
}

/** Followers come before the leader, and are ordered by name. */
function byPreference(a: Candidate, b: Candidate): number {
  return Number(a.isLeader) - Number(b.isLeader) || (a.name < b.name ? -1 : 1);
}

interface StatusAnswer {
  readonly endpoint: string;
  readonly status: StatusResponse;
}

/** Asks each endpoint for its status. `failure` is the error of the first one that gave none. */
async function askStatuses(
  client: Client,
  endpoints: readonly string[],
  signal: AbortSignal,
  limit: { readonly timeoutMs?: number },
): Promise<{ readonly answers: readonly StatusAnswer[]; readonly failure: unknown }> {
  const asked = await Promise.allSettled(
    endpoints.map(async (endpoint) => ({
      endpoint,
      status: await client.maintenance.status({ endpoint, signal, ...limit }),
    })),
  );
  return {
    answers: asked.flatMap((each) => (each.status === "fulfilled" ? [each.value] : [])),
    failure: asked.find((each) => each.status === "rejected")?.reason,
  };
}

function candidateOf(
  { endpoint, status }: StatusAnswer,
  members: readonly Member[],
): DetailedCandidate {
  const id = status.header?.memberId ?? 0n;
  return {
    id,
    endpoint,
    name: members.find((member) => member.id === id)?.name ?? id.toString(16),
    isLeader: status.leader === id && id !== 0n,
    isLearner: status.isLearner,
    isCorrupt: status.errors.some((text) => text.includes("CORRUPT")),
    revision: status.header?.revision ?? 0,
    version: status.version,
    clusterId: status.header?.clusterId ?? 0n,
    hasLeader: status.leader !== 0n,
    errors: status.errors,
    sizeBytes: status.dbSize,
  };
}

/** Converts a failure of a member, or of the connection to it, to a `TransferError`. */
export function toTransferError(thrown: unknown): TransferError {
  if (thrown instanceof TransferError) return thrown;
  const text = thrown instanceof Error ? thrown.message : String(thrown);
  if (thrown instanceof QuorateError && thrown.code === "configuration")
    return new TransferError("Misconfigured", text, thrown);
  if (!(thrown instanceof ClientError)) return new TransferError("Failed", text, thrown);
  switch (thrown.code) {
    case "configuration":
      return new TransferError("Misconfigured", text, thrown);
    case "cancelled":
      return new TransferError("Interrupted", text, thrown);
    case "dataLoss":
    case "corruption":
      return new TransferError("SnapshotDamaged", text, thrown);
    default:
      return new TransferError("ClusterUnavailable", text, thrown);
  }
}
