/** Counts and times the gRPC calls of a member's clients, by method and status. `node/server/metrics` exports the results. */
import { STATUS_NAMES } from "../../../src/api/api-errors.ts";
import {
  type CallObserver,
  type MessageCounts,
  type Method,
  type Router,
  type ServerCall,
  Status,
} from "../../../src/grpc/service.ts";
import { GRPC_TYPE } from "../../../src/api/services.ts";
import type { Sample } from "../../../src/process/metrics.ts";
import { Histogram } from "./histogram.ts";
import type { RequestStats, RequestTimes } from "./request-stats.ts";
import { isWrite } from "./request-trace.ts";

/** The buckets of `grpc_server_handling_seconds`, in seconds: the defaults of Go's client library. */
const HANDLING_BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
/** The most client versions that are told apart, since clients may send any text. Further ones count as `OTHER_VERSION`. */
const CLIENT_VERSIONS_MAX = 32;
const OTHER_VERSION = "other";
/** etcd's label for a client that sends no version. */
const UNKNOWN_VERSION = "unknown";

/** etcd's names for the requests that it measures. `proposeInternal` measures the member's own writes. */
const REQUEST_TYPES: Readonly<Record<string, string>> = {
  "etcdserverpb.KV/Range": "Range",
  "etcdserverpb.KV/Put": "Put",
  "etcdserverpb.KV/DeleteRange": "DeleteRange",
  "etcdserverpb.KV/Txn": "Txn",
  "etcdserverpb.KV/Compact": "Compaction",
  "etcdserverpb.Lease/LeaseGrant": "LeaseGrant",
  "etcdserverpb.Lease/LeaseRevoke": "LeaseRevoke",
};

export interface MethodStats {
  /** Label of the metric: unary, server_stream or bidi_stream. */
  readonly type: string;
  readonly service: string;
  readonly method: string;
  started: number;
  /** Number of ended calls, by status code. */
  readonly handled: number[];
  /** Null unless --metrics=extensive. */
  readonly handling: Histogram | null;
  /** The durations of successful and of failed calls. Null unless the method is in `REQUEST_TYPES`. */
  readonly requests: RequestTimes | null;
  /** Messages of all streams together; null for unary methods, which have one in each direction. */
  readonly messages: MessageCounts | null;
}

/** Calls from clients with the same API version. */
interface VersionStats {
  readonly version: string;
  unary: number;
  stream: number;
}

/** Called for a unary call that took longer than `warnMs`. `call` is null if it is unknown. */
export type OnSlowCall = (
  path: string,
  status: Status,
  elapsedMs: number,
  call: ServerCall | null,
) => void;

export interface CallStatsOptions {
  /** Whether to measure the duration of calls by method. */
  readonly extensive: boolean;
  /** Limit in milliseconds, above which `onSlow` is called. */
  readonly warnMs: number;
  readonly requests: RequestStats;
}

export class CallStats implements CallObserver {
  readonly byPath: ReadonlyMap<string, MethodStats>;
  readonly extensive: boolean;
  /** Called for each failed call. The recorder of events sets this callback. */
  onFailed: NonNullable<CallObserver["onFailed"]> = () => {};
  /** Called for each call that has succeeded, except for streams of requests. The recorder sets this callback too. */
  onSucceeded: (call: ServerCall) => void = () => {};
  /** Calls of all methods that have ended. */
  endedCount = 0;
  readonly #warnMs: number;
  readonly #onSlow: OnSlowCall;
  /** Transactions without writes. */
  readonly #readTxns: RequestTimes;
  readonly #versions = new Map<string, VersionStats>();
  /** The entry of `#versions` for the last call. It saves a lookup, since most clients have the same version. */
  #lastVersion: VersionStats;

  constructor(
    router: Router,
    { extensive, warnMs, requests }: CallStatsOptions,
    onSlow: OnSlowCall,
  ) {
    const byPath = new Map<string, MethodStats>();
    for (const [path, method] of router) {
      const [, service = "", name = ""] = path.split("/");
      const type = REQUEST_TYPES[`${service}/${name}`];
      byPath.set(path, {
        type: GRPC_TYPE[method.kind],
        service,
        method: name,
        started: 0,
        handled: Array.from({ length: STATUS_NAMES.length }, () => 0),
        handling: extensive ? new Histogram(HANDLING_BOUNDS) : null,
        requests: type === undefined ? null : requests.of(type),
        messages: method.kind === "unary" ? null : { received: 0, sent: 0 },
      });
    }
    this.byPath = byPath;
    this.extensive = extensive;
    this.#warnMs = warnMs;
    this.#onSlow = onSlow;
    this.#readTxns = requests.of("ReadonlyTxn");
    this.#lastVersion = this.#findOrAddVersion(UNKNOWN_VERSION);
  }

  onStart(method: Method, path: string, call?: ServerCall): void {
    const stats = this.byPath.get(path);
    if (stats === undefined) return;
    stats.started++;
    if (stats.messages !== null && call !== undefined) call.messages = stats.messages;
    const version = call?.header("client-api-version") ?? UNKNOWN_VERSION;
    if (version !== this.#lastVersion.version) this.#lastVersion = this.#findOrAddVersion(version);
    if (method.kind === "unary") this.#lastVersion.unary++;
    else this.#lastVersion.stream++;
  }

  onEnd(method: Method, path: string, status: Status, elapsedMs: number, call?: ServerCall): void {
    const stats = this.byPath.get(path);
    if (stats === undefined) return;
    this.endedCount++;
    if (status === Status.ok && call !== undefined && method.kind !== "bidiStream")
      this.onSucceeded(call);
    stats.handled[status] = (stats.handled[status] ?? 0) + 1;
    stats.handling?.observe(elapsedMs / 1000);
    if (stats.requests !== null)
      this.#observeRequest(stats.requests, status, elapsedMs / 1000, call);
    if (elapsedMs > this.#warnMs && method.kind === "unary") {
      this.#onSlow(path, status, elapsedMs, call ?? null);
    }
  }

  #observeRequest(
    requests: RequestTimes,
    status: Status,
    seconds: number,
    call?: ServerCall,
  ): void {
    const trace = call?.trace;
    const times = requests.type === "Txn" && !isWrite(trace) ? this.#readTxns : requests;
    // An index above 0 means that the write was applied. It then counts as a success even if it returned an error, such as an
    // unknown lease.
    const succeeded = status === Status.ok || (isWrite(trace) && trace.index > 0);
    (succeeded ? times.succeeded : times.failed).observe(seconds);
  }

  /** Returns the number of calls by API version and kind of call, without combinations that have not occurred. */
  clientRequests(): Sample[] {
    const samples: Sample[] = [];
    for (const { version, unary, stream } of this.#versions.values()) {
      if (unary > 0) samples.push([{ client_api_version: version, type: "unary" }, unary]);
      if (stream > 0) samples.push([{ client_api_version: version, type: "stream" }, stream]);
    }
    return samples;
  }

  #findOrAddVersion(version: string): VersionStats {
    const known = this.#versions.get(version);
    if (known !== undefined) return known;
    if (this.#versions.size >= CLIENT_VERSIONS_MAX && version !== OTHER_VERSION) {
      return this.#findOrAddVersion(OTHER_VERSION);
    }
    const stats: VersionStats = { version, unary: 0, stream: 0 };
    this.#versions.set(version, stats);
    return stats;
  }
}
