/**
 * Records failed and slow calls, rejected connections, and heavy callers. `failing-clients.ts` also sees the calls that succeed.
 *
 * Calls are counted in memory, and the counts are added to episodes once a second. Calls with the same subject share an episode.
 * The subject is the cause, or the cause and the caller. The cause of a failed call is the name of its error. That of a slow call
 * is the phase that took most of its time.
 */
import { API_ERRORS, codeOfStatus, isServerError, STATUS_NAMES } from "../../src/api/api-errors.ts";
import { GAVE_UP, isAnswer, TURNED_AWAY } from "../../src/api/client-failures.ts";
import type { EventCauses } from "../../src/api/event-kinds.ts";
import type { TrafficVitals } from "../../src/api/gen/events.ts";
import { REDIRECTED } from "../../src/api/impairments.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { ConnectionTraffic } from "../../src/grpc/connection.ts";
import type { GrpcServer } from "../../src/grpc/server.ts";
import { type ServerCall, Status } from "../../src/grpc/service.ts";
import { LEFT_HANDSHAKE } from "../../src/grpc/tls.ts";
import type { CallStats } from "../base/stats/grpc-calls.ts";
import { isDiagnosticMethod, type SlowRequests } from "../base/stats/slow-requests.ts";
import type { Credentials, MemberTls } from "../base/tls/credentials.ts";
import type { RecorderContext } from "./context.ts";
import { type Episode, QUIET_MS, REASON_LENGTH_MAX, TEXT_LENGTH_MAX } from "./event-record.ts";
import { type Caller, type Failure, FailingClients } from "./failing-clients.ts";
import { percentOf } from "./process-events.ts";
import { Intent } from "./writers.ts";

/** A caller is heavy with one of these rates, per second. */
const HEAVY_CALLS = 500;
const HEAVY_BYTES = 5 * 1024 * 1024;
/** At most this many heavy callers are recorded at a time. */
const HEAVY_CALLERS_MAX = 3;
/**
 * The most connections of one host whose user is looked up. A signature takes up to a millisecond to check, and a host may have
 * thousands of connections.
 */
const NAMED_CONNECTIONS_MAX = 32;

/** For each error that is a client's fault, this many combinations of address, user, and method get their own episodes. */
const FAILING_CALLERS_MAX = 8;

/** The names of errors by their text. Only the name is recorded, because a status text may contain a key. */
const ERROR_NAMES = new Map(Object.entries(API_ERRORS).map(([name, { text }]) => [text, name]));
const STATUS_CAUSES = STATUS_NAMES.map((_, status) => codeOfStatus(status) ?? "unknown");
/** These calls wait for other clients, so the cluster is not at fault if they take long, or if their client gives up. */
const WAITING_METHODS = new Set(["/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"]);
/** Matches gRPC's texts for a request that is too large even to be read. */
const OVERSIZE = /^grpc: received message .*larger than max/;
/** Stands for all callers beyond `FAILING_CALLERS_MAX`, which share one episode. */
const OTHER_CALLERS = { address: "", user: "" };

export interface Listeners {
  readonly clients: Pick<
    GrpcServer,
    "counters" | "takeTraffic" | "remoteAddresses" | "fullConnection" | "heaviestInHandshakes"
  >;
  readonly calls: CallStats;
  readonly slow: SlowRequests;
  readonly tls: MemberTls;
  /** Returns the caller's user, or an empty string if the caller names none. */
  readonly userOf: (caller: Pick<ServerCall, "header" | "certificate">) => string;
}

/** The calls with one subject since the last `flush`. */
interface CountedCalls {
  readonly cause: string;
  /** The method and the caller of the first of these calls. */
  readonly first: Omit<Failure, "cause">;
  /** When the first call was counted, by `performance.now()`. */
  readonly firstMs: number;
  count: number;
  totalMs: number;
  worstMs: number;
}

/** The traffic of one user at one address since the last `tick`. `method` is an example from the busiest connection. */
interface CallerLoad {
  readonly address: string;
  readonly user: string;
  readonly calls: number;
  readonly bytes: number;
  readonly method: string;
}

export class CallEvents {
  readonly failing: FailingClients;
  readonly #context: RecorderContext;
  readonly #listeners: Listeners;
  /**
   * For each cause, the callers that have an episode of their own, as a map from that episode's subject to the time of the last
   * failure. A caller is removed after `QUIET_MS` without a failure, which makes room for another one.
   */
  readonly #failingCallers = new Map<string, Map<string, number>>();
  /** The calls counted since the last `flush`, by the subject of their episode. */
  readonly #failedBySubject = new Map<string, CountedCalls>();
  readonly #slowBySubject = new Map<string, CountedCalls>();
  /** How many calls have failed since the start, for `vitals`. */
  #failedCallCount = 0;
  /** How many calls of any kind had ended at the last `flush`. */
  #endedCallCount = 0;
  /**
   * For each episode of slow calls, the value of `#endedCallCount` before it began. The difference is the number of all calls
   * during the episode, slow or not, which the episode reports as `allCalls`.
   */
  readonly #endedBeforeEpisode = new WeakMap<Episode, number>();
  /** How many rejected connections have been recorded since the start, by cause. */
  readonly #recordedRejections = { limit: 0, clientTls: 0, peerTls: 0 };
  #lastTickMs = performance.now();

  constructor(context: RecorderContext, listeners: Listeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.failing = new FailingClients(context.events);
    listeners.calls.onSucceeded = (call) => this.failing.onSucceeded(call);
    listeners.calls.onFailed = ({ kind }, call, status, text, elapsedMs) =>
      this.#onFailed(call, kind === "unary", status, text, elapsedMs);
    listeners.slow.onCounted = (call, phase, elapsedMs) => {
      // All callers share the episode of a phase.
      const subject = phase;
      if (!WAITING_METHODS.has(call.path))
        this.#count(this.#slowBySubject, subject, phase, elapsedMs, () => this.#callerOf(call));
    };
  }

  /** Counts a call that has ended with an error, unless that end is expected. */
  #onFailed(
    call: ServerCall,
    isUnary: boolean,
    status: Status,
    text: string,
    elapsedMs: number,
  ): void {
    // An impaired member rejects calls with this text to make the client repeat them, so they have not failed yet.
    if (text === REDIRECTED) return;
    // A diagnostic call, such as HashKV, may time out just because the store is large. A diagnosis must not cause warnings.
    if (isDiagnosticMethod(call.path) && status === Status.deadlineExceeded) return;
    const hasGivenUp = status === Status.cancelled || status === Status.deadlineExceeded;
    // A cancellation or a deadline is the normal end of a stream.
    if (hasGivenUp && !isUnary) return;
    // Giving up on a lock or an election gets an episode, but does not add to `#failedCallCount`.
    if (hasGivenUp && WAITING_METHODS.has(call.path))
      return this.#countFailure(call, GAVE_UP, elapsedMs);
    const causeByStatus = OVERSIZE.test(text) ? "requestTooLarge" : STATUS_CAUSES[status];
    const cause = ERROR_NAMES.get(text) ?? causeByStatus ?? "unknown";
    // Under the alarm NOSPACE, a write that fits the quota is admitted, and is rejected only when it is applied.
    if (cause === "noSpace" && call.context instanceof Intent)
      this.#context.writers.onNoSpace(call.context);
    this.#failedCallCount++;
    // The lifetime of a stream is not a latency, so it counts as 0.
    this.#countFailure(call, cause, isUnary ? elapsedMs : 0);
  }

  /** Counts a request that has failed within a stream, such as a watch of a compacted revision. */
  onStreamRequestFailed(call: ServerCall, text: string): void {
    this.#countFailure(call, ERROR_NAMES.get(text) ?? "invalidArgument", 0);
  }

  onTurnedAway(caller: Caller, reason: string): void {
    const address = withoutPort(caller.remoteAddress);
    if (reason === LEFT_HANDSHAKE) return this.#onHangUps(address, 1);
    const method = methodOf(caller.path).slice(0, TEXT_LENGTH_MAX);
    const failure = { cause: TURNED_AWAY, method, address, user: "", reason };
    this.failing.onFailed(caller, failure);
    this.#countForCaller(failure, 0);
  }

  /** A client that works also hangs up, if it exits while it connects to further endpoints. So only a streak is recorded. */
  #onHangUps(address: string, count: number): void {
    const failure = { cause: TURNED_AWAY, method: "", address, user: "", reason: LEFT_HANDSHAKE };
    this.failing.onConnectionsFailed(failure, count);
  }

  /** Called once a second. */
  tick(): void {
    const { clients, tls } = this.#listeners;
    const elapsedMs = performance.now() - this.#lastTickMs;
    this.#lastTickMs += elapsedMs;
    this.flush();
    for (const callers of this.#failingCallers.values())
      for (const [subject, lastFailureMs] of callers)
        if (this.#lastTickMs - lastFailureMs >= QUIET_MS) callers.delete(subject);
    this.#noteRejected("limit", clients.counters.connectionsRefused);
    this.#noteFailedTls("clientTls", tls.client);
    this.#noteFailedTls("peerTls", tls.peer);
    // Rates are computed over at least a second, so that an early tick does not inflate them.
    this.#noteHeavy(clients.takeTraffic(), Math.max(elapsedMs, 1000));
  }

  /** Records the calls that were counted so far. */
  flush(): void {
    const endedAtLastFlush = this.#endedCallCount;
    this.#endedCallCount = this.#listeners.calls.endedCount;
    this.#addToEpisodes("failedCalls", this.#failedBySubject);
    this.failing.flush();
    for (const episode of this.#addToEpisodes("slowCalls", this.#slowBySubject)) {
      if (!this.#endedBeforeEpisode.has(episode))
        this.#endedBeforeEpisode.set(episode, endedAtLastFlush);
      episode.allCalls = this.#endedCallCount - (this.#endedBeforeEpisode.get(episode) ?? 0);
    }
  }

  #addToEpisodes(
    kind: "failedCalls" | "slowCalls",
    bySubject: Map<string, CountedCalls>,
  ): Episode[] {
    const { events } = this.#context;
    const episodes = [...bySubject].map(([subject, counted]) => {
      const { cause, first, firstMs, count, totalMs, worstMs } = counted;
      const episode = events.episode({ kind, cause }, performance.now() - firstMs, subject);
      if (episode.count === 0) Object.assign(episode, first);
      events.tally(episode, count, totalMs, worstMs);
      return episode;
    });
    bySubject.clear();
    return episodes;
  }

  vitals(): TrafficVitals {
    const { calls, clients } = this.#listeners;
    const { watch } = this.#context;
    const { stats } = this.#context.replica;
    const sumOf = (types: readonly string[]): [count: number, micros: number] => {
      const all = types
        .map((type) => stats.requests.of(type))
        .flatMap(({ succeeded, failed }) => [succeeded, failed]);
      return [total(all, ({ count }) => count), Math.round(1e6 * total(all, ({ sum }) => sum))];
    };
    const [reads, readMicros] = sumOf(["Range", "ReadonlyTxn"]);
    const [writes, writeMicros] = sumOf(["Put", "DeleteRange", "Txn"]);
    return {
      calls: total([...calls.byPath.values()], ({ started }) => started),
      failedCalls: this.#failedCallCount,
      reads,
      readMicros,
      writes,
      writeMicros,
      receivedBytes: clients.counters.bytesReceived,
      sentBytes: clients.counters.bytesSent,
      connections: clients.counters.connections,
      watchers: watch.watcherCount,
    };
  }

  /** Counts a failed call. If the cluster is at fault, all callers share the cause's episode, because they all fail alike. */
  #countFailure(call: ServerCall, cause: string, elapsedMs: number): void {
    if (isServerError(cause))
      return this.#count(this.#failedBySubject, cause, cause, elapsedMs, () =>
        this.#callerOf(call),
      );
    const failure = { cause, ...this.#callerOf(call) };
    if (!isAnswer(cause) && !isDiagnosticMethod(call.path)) this.failing.onFailed(call, failure);
    this.#countForCaller(failure, elapsedMs);
  }

  /**
   * Counts a client's failure in an episode for this cause and this caller alone. If `FAILING_CALLERS_MAX` other callers already
   * have one, it counts in the cause's shared episode, without address and user.
   */
  #countForCaller({ cause, ...caller }: Failure, elapsedMs: number): void {
    const callers = this.#failingCallers.getOrInsertComputed(cause, () => new Map());
    const ownSubject = JSON.stringify([cause, caller]);
    const isOverLimit = !callers.has(ownSubject) && callers.size >= FAILING_CALLERS_MAX;
    if (isOverLimit)
      return this.#count(this.#failedBySubject, cause, cause, elapsedMs, () => ({
        ...caller,
        ...OTHER_CALLERS,
      }));
    callers.set(ownSubject, performance.now());
    this.#count(this.#failedBySubject, ownSubject, cause, elapsedMs, () => caller);
  }

  #callerOf(call: ServerCall): CountedCalls["first"] {
    const user = this.#listeners.userOf(call).slice(0, TEXT_LENGTH_MAX);
    const address = withoutPort(call.remoteAddress);
    return { method: methodOf(call.path), address, user, reason: "" };
  }

  /** Counts one call for `subject`. `caller` is called only for the subject's first call, because finding a user is costly. */
  #count(
    bySubject: Map<string, CountedCalls>,
    subject: string,
    cause: string,
    elapsedMs: number,
    caller: () => CountedCalls["first"],
  ): void {
    let counted = bySubject.get(subject);
    if (counted === undefined) {
      const figures = { count: 0, totalMs: 0, worstMs: 0 };
      counted = { cause, first: caller(), firstMs: performance.now(), ...figures };
      bySubject.set(subject, counted);
    }
    counted.count++;
    counted.totalMs += elapsedMs;
    counted.worstMs = Math.max(counted.worstMs, elapsedMs);
  }

  /** Each host whose handshake fails has its own episode, so that it does not disappear among health checks. */
  #noteFailedTls(cause: "clientTls" | "peerTls", side: Credentials): void {
    for (const [address, { count, reason }] of side.takeFailedHandshakes()) {
      if (reason === LEFT_HANDSHAKE) {
        if (cause === "clientTls") this.#onHangUps(address, count);
        continue;
      }
      const episode = this.#context.events.episode({ kind: "rejectedConnections", cause, address });
      episode.count += count;
      episode.reason = reason.slice(0, REASON_LENGTH_MAX);
      this.#recordedRejections[cause] += count;
    }
    this.#noteRejected(cause, side.rejectedConnections);
  }

  /** Records the rejected connections that are not recorded yet. `sinceStart` counts all of them, recorded or not. */
  #noteRejected(cause: EventCauses["rejectedConnections"], sinceStart: number): void {
    const count = sinceStart - this.#recordedRejections[cause];
    this.#recordedRejections[cause] = sinceStart;
    if (count > 0)
      this.#context.events.episode({ kind: "rejectedConnections", cause }).count += count;
  }

  /**
   * Records the callers with the most traffic. A weight is a rate as a multiple of `HEAVY_CALLS` or of `HEAVY_BYTES`, whichever
   * is more, so a caller is heavy from a weight of 1. For example, 1,000 small calls in a second have a weight of 2.
   */
  #noteHeavy(traffic: readonly ConnectionTraffic[], elapsedMs: number): void {
    const weightOf = ({ calls, bytes }: Pick<CallerLoad, "calls" | "bytes">): number =>
      (Math.max(calls / HEAVY_CALLS, bytes / HEAVY_BYTES) * 1000) / elapsedMs;
    const allTraffic = sumTraffic(traffic);
    if (weightOf(allTraffic) < 1) return;
    const heavy = [...Map.groupBy(traffic, ({ remoteAddress }) => withoutPort(remoteAddress))]
      // Hosts with little traffic are ruled out first, because finding a user takes a hash or a signature check.
      .filter(([, connections]) => weightOf(sumTraffic(connections)) >= 1)
      .flatMap(([address, connections]) => this.#loadsOf(address, connections, weightOf))
      .filter((load) => weightOf(load) >= 1)
      .toSorted((a, b) => weightOf(b) - weightOf(a));
    for (const { calls, bytes, ...caller } of heavy.slice(0, HEAVY_CALLERS_MAX)) {
      const fields = { kind: "heavyCaller", cause: "", ...caller } as const;
      const episode = this.#context.events.episode(fields, elapsedMs);
      episode.count += calls;
      episode.bytes += bytes;
      // The caller's share of all traffic is measured in calls or in bytes, whichever has decided its weight.
      const isByCalls = calls / HEAVY_CALLS >= bytes / HEAVY_BYTES;
      const percent = isByCalls
        ? percentOf(calls, allTraffic.calls)
        : percentOf(bytes, allTraffic.bytes);
      episode.percent = Math.max(episode.percent, percent);
    }
  }

  /**
   * Returns the load of each user at one address. Only the users of the busiest connections are looked up. If those all have the
   * same user, the remaining connections count for that user, and otherwise for no user.
   */
  #loadsOf(
    address: string,
    connections: readonly ConnectionTraffic[],
    weightOf: (traffic: ConnectionTraffic) => number,
  ): CallerLoad[] {
    const busiestFirst = connections.toSorted((a, b) => weightOf(b) - weightOf(a));
    const knownUsers = busiestFirst.slice(0, NAMED_CONNECTIONS_MAX).map(this.#listeners.userOf);
    const userOfRest = new Set(knownUsers).size === 1 ? (knownUsers[0] ?? "") : "";
    const byUser = Map.groupBy(busiestFirst, (_, at) => knownUsers[at] ?? userOfRest);
    return [...byUser].map(([user, ofUser]) => {
      return { address, user, ...sumTraffic(ofUser), method: methodOf(ofUser[0]?.path ?? "") };
    });
  }
}

function sumTraffic(traffic: readonly ConnectionTraffic[]): Pick<CallerLoad, "calls" | "bytes"> {
  return {
    calls: total(traffic, ({ calls }) => calls),
    bytes: total(traffic, ({ bytes }) => bytes),
  };
}

function total<Item>(items: readonly Item[], figureOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + figureOf(item), 0);
}

/** "KV/Range" for "/etcdserverpb.KV/Range". */
export function methodOf(path: string): string {
  return path.slice(path.lastIndexOf(".") + 1);
}
