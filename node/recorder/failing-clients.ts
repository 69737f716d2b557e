/**
 * Finds the clients that get nothing done, and records them as the event `failingClient`.
 *
 * A streak is a client's failures at one kind of work, such as writes, without a success in between. A client is a connection,
 * so that one program does not hide the failures of another on the same host. Some programs connect again for each call. So when
 * a connection closes, its successes and its streaks pass to its program, which is known by its host and its user agent.
 */
import type { ServerCall } from "../../src/grpc/service.ts";
import { FAILING } from "../../src/api/client-failures.ts";
import { withoutPort } from "../../src/base/urls.ts";
import { isTrace, isWrite } from "../base/stats/request-trace.ts";
import { isDiagnosticMethod } from "../base/stats/slow-requests.ts";
import { type EventRecord, REASON_LENGTH_MAX } from "./event-record.ts";

const RANGE_PATH = "/etcdserverpb.KV/Range";
const TXN_PATH = "/etcdserverpb.KV/Txn";
/** The methods of one kind of work can stand in for each other: a success of one ends a streak of another. */
const WORK_BY_PATH: ReadonlyMap<string, string> = new Map([
  [RANGE_PATH, "reads"],
  ["/etcdserverpb.KV/RangeStream", "reads"],
  ["/etcdserverpb.KV/Put", "writes"],
  ["/etcdserverpb.KV/DeleteRange", "writes"],
  [TXN_PATH, "writes"],
  ["/v3lockpb.Lock/Lock", "writes"],
  ["/v3electionpb.Election/Campaign", "writes"],
  ["/v3electionpb.Election/Proclaim", "writes"],
  ["/etcdserverpb.Watch/Watch", "watches"],
  ["/etcdserverpb.Lease/LeaseGrant", "grants"],
  ["/etcdserverpb.Lease/LeaseKeepAlive", "renewals"],
]);
/** All other calls, and whatever reaches no method. Any success ends such a streak. */
const OTHER_WORK = "other";
const STATUS_PATH = "/etcdserverpb.Maintenance/Status";
/** The most connections, and the most programs, that are followed at a time. */
const CLIENTS_MAX = 20_000;
const USER_AGENT_LENGTH_MAX = 100;

export type Caller = Pick<ServerCall, "remoteAddress" | "header" | "path" | "trace">;

/** The fields of the event that describe a failure. */
export interface Failure {
  readonly cause: string;
  readonly method: string;
  readonly address: string;
  readonly user: string;
  readonly reason: string;
}

interface Streak {
  readonly firstMs: number;
  lastMs: number;
  latest: Failure;
  /** How many of the failures are in no event yet, and since when. */
  unrecorded: number;
  unrecordedSinceMs: number;
}

/** By the kind of work. */
type Streaks = Map<string, Streak>;

interface Connection {
  readonly userAgent: string;
  readonly streaks: Streaks;
  readonly succeededPaths: Set<string>;
}

export class FailingClients {
  readonly #events: EventRecord;
  readonly #now: () => number;
  /** By the client's host and port. */
  readonly #connections = new Map<string, Connection>();
  /** The streaks of closed connections, by `programOf`. */
  readonly #programs = new Map<string, Streaks>();
  /** False while no client has a streak. Successes are then ignored, so that they cost nothing. */
  #hasStreaks = false;

  constructor(events: EventRecord, now: () => number = () => performance.now()) {
    this.#events = events;
    this.#now = now;
  }

  onSucceeded(caller: Caller): void {
    if (!this.#hasStreaks) return;
    const connection = this.#connectionOf(caller);
    if (connection === null) return;
    const path = pathOf(caller);
    connection.succeededPaths.add(path);
    if (connection.streaks.size > 0) endStreaks(connection.streaks, path);
  }

  onFailed(caller: Caller, failure: Failure): void {
    const streaks = this.#connectionOf(caller)?.streaks;
    // The token is checked before the member knows whether a transaction writes.
    const isUnknown = caller.path === TXN_PATH && failure.cause === "invalidAuthToken";
    const work = isUnknown ? OTHER_WORK : workOf(pathOf(caller));
    if (streaks !== undefined) this.#add(streaks, work, this.#streakOf(failure, 1));
  }

  /** Counts connections of one host that have closed before their first request. */
  onConnectionsFailed(failure: Failure, count: number): void {
    const streaks = this.#streaksOfProgram(programOf(failure.address, ""));
    if (streaks !== null) this.#add(streaks, OTHER_WORK, this.#streakOf(failure, count));
  }

  onDisconnected(remoteAddress: string): void {
    const connection = this.#connections.get(remoteAddress);
    if (connection === undefined) return;
    this.#connections.delete(remoteAddress);
    const host = withoutPort(remoteAddress);
    const program = programOf(host, connection.userAgent);
    // A diagnosis must not hide the failures of other programs on its host.
    const paths = [...connection.succeededPaths];
    // A connection without a request has named no user agent, so it may belong to any program of its host.
    for (const key of isDiagnosis(paths) ? [] : [program, programOf(host, "")]) {
      const streaks = this.#programs.get(key);
      if (streaks !== undefined) for (const path of paths) endStreaks(streaks, path);
    }
    for (const [work, streak] of connection.streaks) {
      const streaks = this.#streaksOfProgram(program);
      if (streaks !== null) this.#add(streaks, work, streak);
    }
  }

  /** Records the streaks that have lasted long enough, and forgets those whose client has stopped trying. */
  flush(): void {
    if (!this.#hasStreaks) return;
    let streakCount = 0;
    for (const { streaks } of this.#connections.values()) streakCount += this.#flushAll(streaks);
    for (const [program, streaks] of this.#programs) {
      streakCount += this.#flushAll(streaks);
      if (streaks.size === 0) this.#programs.delete(program);
    }
    this.#hasStreaks = streakCount > 0;
    // The clients of calls that a peer has forwarded never disconnect from this member, so they could fill the map.
    if (!this.#hasStreaks || this.#connections.size >= CLIENTS_MAX) this.#connections.clear();
  }

  /** Returns how many of the streaks remain. */
  #flushAll(streaks: Streaks): number {
    for (const [work, streak] of streaks) {
      if (streak.unrecorded > 0 && streak.lastMs - streak.firstMs >= FAILING.forMs)
        this.#record(streak);
      if (this.#now() - streak.lastMs > FAILING.pauseMsMax) streaks.delete(work);
    }
    return streaks.size;
  }

  #record(streak: Streak): void {
    const { reason, ...fields } = streak.latest;
    const heldForMs = this.#now() - streak.unrecordedSinceMs;
    const subject = fields.method + reason;
    const episode = this.#events.episode({ kind: "failingClient", ...fields }, heldForMs, subject);
    episode.count += streak.unrecorded;
    episode.reason = reason.slice(0, REASON_LENGTH_MAX);
    streak.unrecorded = 0;
    streak.unrecordedSinceMs = streak.lastMs;
  }

  #streakOf(latest: Failure, count: number): Streak {
    const nowMs = this.#now();
    return { firstMs: nowMs, lastMs: nowMs, latest, unrecorded: count, unrecordedSinceMs: nowMs };
  }

  /** Continues the streak of this work with `added`, or begins it. */
  #add(streaks: Streaks, work: string, added: Streak): void {
    this.#hasStreaks = true;
    const streak = streaks.get(work);
    if (streak === undefined) streaks.set(work, added);
    else {
      streak.lastMs = Math.max(streak.lastMs, added.lastMs);
      streak.latest = added.latest;
      streak.unrecorded += added.unrecorded;
    }
  }

  #connectionOf(caller: Caller): Connection | null {
    const known = this.#connections.get(caller.remoteAddress);
    if (known !== undefined || this.#connections.size >= CLIENTS_MAX) return known ?? null;
    const userAgent = (caller.header("user-agent") ?? "").slice(0, USER_AGENT_LENGTH_MAX);
    const connection: Connection = { userAgent, streaks: new Map(), succeededPaths: new Set() };
    this.#connections.set(caller.remoteAddress, connection);
    return connection;
  }

  #streaksOfProgram(program: string): Streaks | null {
    if (!this.#programs.has(program) && this.#programs.size < CLIENTS_MAX)
      this.#programs.set(program, new Map());
    return this.#programs.get(program) ?? null;
  }
}

/** A transaction that only reads counts as a range, so that its success does not hide a client whose writes all fail. */
function pathOf({ path, trace }: Caller): string {
  return path === TXN_PATH && isTrace(trace) && !isWrite(trace) ? RANGE_PATH : path;
}

function workOf(path: string): string {
  return WORK_BY_PATH.get(path) ?? OTHER_WORK;
}

/** Ends the streaks that a success of the method at `path` makes up for. */
function endStreaks(streaks: Streaks, path: string): void {
  streaks.delete(workOf(path));
  streaks.delete(OTHER_WORK);
}

/** Whether a connection has only examined the member. `doctor` asks for the status on one connection, and for more on another. */
function isDiagnosis(paths: readonly string[]): boolean {
  const hasWorked = paths.some((path) => WORK_BY_PATH.has(path));
  return paths.some(isDiagnosticMethod) || (paths.includes(STATUS_PATH) && !hasWorked);
}

function programOf(host: string, userAgent: string): string {
  return `${host} ${userAgent}`;
}
