/** Chooses the member that a backup or an archive reads from, which is called the source, and reads its snapshot. */
import { openAsRoot } from "../../client/passwords.ts";
import { reportsFreeze } from "../../api/freeze-alarm.ts";
import { QuorateError } from "../../base/errors.ts";
import {
  Client,
  ClientError,
  type Member,
  type SnapshotPiece,
  type StatusResponse,
} from "../../client/client.ts";
import { systemTime } from "../../process/time.ts";
import { TransferError } from "./result.ts";
import { readRootPasswords } from "./root-passwords.ts";

export type SourcePolicy = "PreferFollower" | "Leader" | "Any";

export interface SourceOptions {
  readonly endpoints: readonly string[];
  /** Folder with `tls.crt`, `tls.key` and `ca.crt`; null: the cluster does not use TLS. */
  readonly tlsDir: string | null;
  /** Each member's certificate must have one of these names. If empty, it must name the host of the member's endpoint. */
  readonly serverNames: readonly string[];
  /** The file with candidates for root's password. If null, or if the file is missing, no password is needed. */
  readonly passwordsFile: string | null;
  readonly policy: SourcePolicy;
  readonly signal: AbortSignal;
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
interface DetailedCandidate extends Candidate {
  readonly clusterId: bigint;
  readonly isFrozen: boolean;
  /** Size of the member's database. */
  readonly sizeBytes: number;
}

/** The last log entry that a snapshot contains. Both fields are 0 if the member does not report them. */
export interface SnapshotPosition {
  readonly index: number;
  readonly term: number;
}

export interface Source {
  readonly member: Candidate;
  readonly clusterId: string;
  readonly authEnabled: boolean;
  /** The snapshot contains at least this revision. */
  readonly revision: number;
  /** Starts reading the snapshot, and returns its position in the log. */
  position(): Promise<SnapshotPosition>;
  /** The snapshot as a stream. */
  readonly bytes: AsyncGenerator<Uint8Array, void, undefined>;
  close(): void;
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

/**
 * Connects to the cluster and chooses a member that has every write acknowledged so far: a partitioned member would give an old
 * snapshot. Rejects with "ClusterUnavailable" without a quorum. The source must be closed.
 */
export async function openSource(options: SourceOptions): Promise<Source> {
  const { signal } = options;
  const client = await openClient(options);
  try {
    const member = await chooseSource(client, options);
    const { enabled } = await client.auth.status({ signal });
    const { clusterId } = member;
    const snapshot = new SnapshotReader(snapshotPieces(client, member, signal), member);
    return {
      member,
      clusterId: clusterId.toString(16),
      authEnabled: enabled,
      revision: member.revision,
      position: () => snapshot.position(),
      bytes: snapshot.bytes(),
      close: () => client.close(),
    };
  } catch (thrown) {
    client.close();
    throw toTransferError(thrown);
  }
}

/** Chooses a member that has every write acknowledged so far. */
export async function chooseSource(
  client: Client,
  options: SourceOptions,
): Promise<DetailedCandidate> {
  const { signal } = options;
  // A linearizable read returns a revision that includes every acknowledged write. The key does not matter.
  const { revision } = await client.kv.range("\0", { countOnly: true, signal });
  const members = await client.cluster.list({ signal });
  return await waitForMember(client, members, revision, options);
}

export async function openClient({
  endpoints,
  tlsDir,
  serverNames,
  passwordsFile,
}: SourceOptions): Promise<Client> {
  const file = (name: string): { file: string } => ({ file: `${tlsDir}/${name}` });
  const build = (password: string | null): Client =>
    new Client({
      endpoints,
      // HTTPS_PROXY is meant for the object store that holds the backups, not for the members.
      useHttpsProxy: false,
      timeoutMs: 20_000,
      ...(tlsDir === null
        ? {}
        : {
            tls: {
              ca: file("ca.crt"),
              cert: file("tls.crt"),
              key: file("tls.key"),
              ...(serverNames.length === 0 ? {} : { serverName: serverNames }),
            },
          }),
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
      throw new TransferError(
        error.reason,
        `the snapshot from ${this.#member.endpoint} ended early: ${error.message}`,
      );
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
  { endpoints, policy, signal }: SourceOptions,
): Promise<DetailedCandidate> {
  const end = performance.now() + CATCH_UP_MS;
  for (;;) {
    signal.throwIfAborted();
    const isLast = performance.now() >= end;
    const found = await askCandidates(client, endpoints, members, signal);
    const chosen = chooseMember(
      found,
      revisionMin,
      isLast && policy === "PreferFollower" ? "Any" : policy,
    );
    if (chosen !== null) return chosen;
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
  isFrozen,
  isCorrupt,
  isLearner,
  isLeader,
}: DetailedCandidate): string {
  const member = `${name} at ${revision}`;
  if (isFrozen) return `${member} (frozen for a switch to another cluster)`;
  if (isCorrupt) return `${member} (reports the alarm CORRUPT)`;
  return `${member} (${isLearner ? "learner" : isLeader ? "leader" : "follower"})`;
}

/** Returns the member to read from, or null if none is suitable yet. The member must have reached `revisionMin`. Pure. */
export function chooseMember<T extends Candidate>(
  candidates: readonly T[],
  revisionMin: number,
  policy: SourcePolicy,
): T | null {
  // Followers come before the leader, and are ordered by name.
  const suitable = candidates
    .filter(
      ({ isLearner, isCorrupt, revision }) => !isLearner && !isCorrupt && revision >= revisionMin,
    )
    .toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader) || (a.name < b.name ? -1 : 1));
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

/** Asks each endpoint for its status, and leaves out those that fail to answer. */
async function askCandidates(
  client: Client,
  endpoints: readonly string[],
  members: readonly Member[],
  signal: AbortSignal,
): Promise<DetailedCandidate[]> {
  const asked = await Promise.allSettled(
    endpoints.map(async (endpoint) => {
      const status = await client.maintenance.status({
        endpoint,
        signal,
        timeoutMs: STATUS_MS,
      });
      return candidateOf(endpoint, status, members);
    }),
  );
  return asked.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
}

function candidateOf(
  endpoint: string,
  status: StatusResponse,
  members: readonly Member[],
): DetailedCandidate {
  const id = status.header?.memberId ?? 0n;
  return {
    endpoint,
    name: members.find((member) => member.id === id)?.name ?? id.toString(16),
    isLeader: status.leader === id && id !== 0n,
    isLearner: status.isLearner,
    isCorrupt: status.errors.some((text) => text.includes("CORRUPT")),
    revision: status.header?.revision ?? 0,
    version: status.version,
    clusterId: status.header?.clusterId ?? 0n,
    isFrozen: reportsFreeze(status.errors),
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
