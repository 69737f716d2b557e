/**
 * The client library for Quorate and etcd; this module is what the package exports. A program needs only one client. It keeps a
 * connection to each member, and uses another member when one fails.
 */
import { DELAY_MS_MAX } from "../base/timer.ts";
import { Auth } from "./auth.ts";
import type { Bytes, KeyRange } from "./bytes.ts";
import { type CallDefaults, Calls, type MemberCallOptions, optionsOf } from "./calls.ts";
import {
  BOOLEAN,
  FUNCTION,
  MILLISECONDS,
  type Rule,
  STRING,
  arrayOf,
  check,
  exactly,
  isObject,
  isByteArray,
  isRecord,
  nullable,
  object,
  oneOf,
  optional,
  rule,
} from "./check.ts";
import { Cluster } from "./cluster.ts";
import type { CoordinationClient } from "./coordination-client.ts";
import { Election, type ElectionOptions } from "./election.ts";
import type { EndpointSettings, ResponseLimits } from "./endpoint.ts";
import { Endpoints } from "./endpoints.ts";
import { ClientError } from "./error.ts";
import { Kv } from "./kv.ts";
import { Leases } from "./lease.ts";
import { type Lock, type LockOptions, lock, tryLock } from "./lock.ts";
import { Log } from "./log.ts";
import { Maintenance } from "./maintenance.ts";
import type { MethodSpec } from "../api/method.ts";
import { Mirror } from "./mirror.ts";
import { type RegisterOptions, Registration } from "./registration.ts";
import type { CallKind } from "./retry.ts";
import { namesTls } from "./route.ts";
import type { CallOptions } from "./time.ts";
import { type Pem, type TlsOptions, readCredentials } from "./tls.ts";
import type { UserPassword } from "./token.ts";
import { Watch, type WatchOptions } from "./watch.ts";

export type { AuthStatus, Permission } from "./auth.ts";
export { toBytes, toText } from "./bytes.ts";
export type { Bytes, KeyRange } from "./bytes.ts";
export type { MemberCallOptions } from "./calls.ts";
export type { Member } from "./cluster.ts";
export { compare } from "./compare.ts";
export type { Compare, Comparison } from "./compare.ts";
export type { Election, ElectionOptions, Leadership } from "./election.ts";
export { ClientError, CompactedError } from "./error.ts";
export type { ApiErrorName, ErrorCode } from "./error.ts";
export type { GuardedKv } from "./guarded-kv.ts";
export type { KeyValue } from "./key-value.ts";
export type { Kv, Listing, Page, PageOptions } from "./kv.ts";
export type { GrantOptions, GrantedLease, KeepOptions, KeptLease, TimeToLive } from "./lease.ts";
export type { Lock, LockOptions } from "./lock.ts";
export { LogGoneError } from "./log.ts";
export type {
  Log,
  LogBatch,
  LogKeepOptions,
  LogMark,
  LogReadOptions,
  LogReader,
  LogRecord,
} from "./log.ts";
export { AlarmType } from "./maintenance.ts";
export type { AlarmMember, HashKVResponse, SnapshotPiece, StatusResponse } from "./maintenance.ts";
export type { Mirror } from "./mirror.ts";
export { op } from "./op.ts";
export type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  Op,
  PutOptions,
  PutResult,
  RangeOptions,
  RangeResult,
} from "./op.ts";
export type { RegisterOptions, Registration } from "./registration.ts";
export type { CallOptions } from "./time.ts";
export type { Pem, TlsOptions } from "./tls.ts";
export type { UserPassword } from "./token.ts";
export type { Results, Txn, TxnResult } from "./txn.ts";
export type { Watch, WatchBatch, WatchEvent, WatchOptions } from "./watch.ts";

export interface ClientOptions {
  /** The members' addresses, ideally all of them: `host:port`, `http://host:port`, `https://host:port` or `unix:///path`. */
  readonly endpoints: readonly string[];
  /** Used for `https` endpoints and for those without a scheme. */
  readonly tls?: TlsOptions | undefined;
  /** False if `HTTPS_PROXY` is meant for other connections of the program. The default is true, as in etcd's client. */
  readonly useHttpsProxy?: boolean | undefined;
  /** Needed if authentication is enabled in the cluster. */
  readonly user?: UserPassword | undefined;
  /** A JSON Web Token that the cluster accepts, instead of `user`. */
  readonly token?: string | undefined;
  /** Timeout of a call with all its attempts, in milliseconds. The default is 10 000. */
  readonly timeoutMs?: number | undefined;
  /**
   * Timeout of one attempt at one member, in milliseconds. The default is 3 000. If a member does not reply within a third of
   * this time, the client sends it a health check. If that gets no answer within another third, the client uses another member.
   */
  readonly attemptTimeoutMs?: number | undefined;
  /** The largest message that is accepted from a member, after decompression. The default is no limit. */
  readonly responseBytesMax?: number | undefined;
  /** Replaces `responseBytesMax` for the methods with these paths, such as `/etcdserverpb.KV/Range`. */
  readonly responseBytesMaxByMethod?: Readonly<Record<string, number>> | undefined;
  /**
   * How many bytes a member may send in one round trip. The default, and the least, is HTTP/2's 65 535. More makes large reads
   * faster. On a slow link, it also delays all other replies, including those to health checks and to renewals of leases.
   */
  readonly receiveWindowBytes?: number | undefined;
}

// The rules below check arguments at run time, for callers in JavaScript. A rule returns null for a valid value, and otherwise
// the rest of an error message that begins with the argument's name (see check.ts).

const ENDPOINT_LIST = arrayOf(STRING);
const ENDPOINTS: Rule<readonly string[]> = (value) =>
  ENDPOINT_LIST(value instanceof Set ? [...value] : value);

const PEM_CONTENT = rule<Pem>(
  "PEM text, a Uint8Array or { file }",
  (value) => typeof value === "string" || isByteArray(value),
);
const PEM_FILE = exactly<Extract<Pem, { file: string }>>({
  file: rule("a path", (value) => typeof value === "string" || value instanceof URL),
});
const PEM: Rule<Pem | undefined> = optional((value) =>
  isRecord(value) ? PEM_FILE(value) : PEM_CONTENT(value),
);

/** Rejects a CA that is not PEM text, such as a path. OpenSSL would take it for an empty list of CAs. */
const CA_TEXT: Rule<unknown> = (value) =>
  typeof value === "string" && value !== "" && !value.includes("-----BEGIN")
    ? " is not PEM text: for a path, use { file }"
    : null;

/** The values with which a program may turn an option off. */
const OFF_VALUES = new Set<unknown>([false, 0, "false", "0", ""]);

const TLS_OPTIONS = exactly<TlsOptions>({
  ca: (value) => PEM(value) ?? CA_TEXT(value),
  cert: PEM,
  key: PEM,
  serverName: optional((value) => (Array.isArray(value) ? arrayOf(STRING)(value) : STRING(value))),
  insecureSkipVerify: nullable(
    rule("true or false", (value) => value === true || OFF_VALUES.has(value)),
  ),
});

/** `true` means the same as `{}`. */
const TLS: Rule<TlsOptions | undefined> = nullable((value) =>
  value === true ? null : TLS_OPTIONS(value),
);

/**
 * Matches the names that other client libraries use for credentials, TLS settings, and a prefix for all keys. It is not safe to
 * ignore such an option, because the program believes that it has an effect.
 */
const SENSITIVE =
  /^(user_?name|user|pass(w(or)?d)?|pwd|auth_?(token)?|login|credentials?|token|jwt|(use_?)?(tls|ssl).*|secure|(ca|cert|key)_?(cert|file)?|server_?name|(key_?)?prefix|namespace)$/i;

const isSize = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) > 0;
const SIZE = rule<number>("an integer above 0", isSize);
const SIZES = rule<Readonly<Record<string, number>>>(
  "an object with integers above 0",
  (value) => isRecord(value) && Object.values(value).every(isSize),
);
/** The initial and the largest window of HTTP/2. */
const [WINDOW_BYTES_MIN, WINDOW_BYTES_MAX] = [2 ** 16 - 1, 2 ** 31 - 1];
const WINDOW = rule<number>(
  `an integer from ${WINDOW_BYTES_MIN} to ${WINDOW_BYTES_MAX}`,
  (value) =>
    isSize(value) && Number(value) >= WINDOW_BYTES_MIN && Number(value) <= WINDOW_BYTES_MAX,
);

/** A program may pass its whole configuration, so most unknown fields are ignored. `SENSITIVE` ones are rejected instead. */
const CLIENT_OPTIONS = object<ClientOptions>(
  {
    endpoints: ENDPOINTS,
    tls: (value) => (value === false ? null : TLS(value)),
    user: nullable(object<UserPassword>({ name: STRING, password: STRING })),
    token: nullable(STRING),
    timeoutMs: nullable(MILLISECONDS),
    attemptTimeoutMs: nullable(MILLISECONDS),
    useHttpsProxy: nullable(BOOLEAN),
    responseBytesMax: nullable(SIZE),
    responseBytesMaxByMethod: nullable(SIZES),
    receiveWindowBytes: nullable(WINDOW),
  },
  isUnsafeToIgnore,
);

function isUnsafeToIgnore(name: string, value: unknown): boolean {
  if (value === null || OFF_VALUES.has(value)) return false;
  // An object with `ca` is a misspelled `tls`.
  return SENSITIVE.test(name) || (isRecord(value) && "ca" in value);
}

const METHOD = object<
  Pick<MethodSpec<never, unknown>, "path" | "encodeRequest" | "decodeResponse">
>({ path: STRING, encodeRequest: FUNCTION, decodeResponse: FUNCTION });
const REQUEST = rule<unknown>("an object", isObject);
const KIND = oneOf<CallKind>({ read: true, local: true, write: true });

const TIMEOUT_MS = 10_000;
const ATTEMPT_TIMEOUT_MS = 3_000;
/** The timeout of a health check is this fraction of an attempt's timeout, but at least `PROBE_MIN_MS`. */
const PROBE_SHARE = 1 / 3;
const PROBE_MIN_MS = 50;

export class Client implements AsyncDisposable {
  readonly kv: Kv;
  readonly leases: Leases;
  readonly cluster: Cluster;
  readonly maintenance: Maintenance;
  readonly auth: Auth;
  /** The committed log. Only Quorate serves it. */
  readonly log: Log;
  readonly #endpoints: Endpoints;
  readonly #calls: Calls;
  readonly #coordination: CoordinationClient;
  readonly #closer = new AbortController();
  readonly #defaults: CallDefaults;
  readonly #useHttpsProxy: boolean;
  readonly #responseLimits: ResponseLimits;
  readonly #receiveWindowBytes: number;
  readonly #hasLogin: boolean;
  #tls: TlsOptions | null;

  /** Starts to connect. Throws a "configuration" error for invalid options. */
  constructor(options: ClientOptions) {
    check("options", options, CLIENT_OPTIONS, "configuration");
    this.#defaults = {
      timeoutMs: options.timeoutMs ?? TIMEOUT_MS,
      attemptTimeoutMs: options.attemptTimeoutMs ?? ATTEMPT_TIMEOUT_MS,
    };
    for (const [name, value] of Object.entries(this.#defaults)) {
      const isEndlessAttempt = name === "attemptTimeoutMs" && value === Number.POSITIVE_INFINITY;
      if (!(value > 0) || isEndlessAttempt)
        throw new ClientError(
          "configuration",
          `${name} is ${value}: use a number of milliseconds above 0`,
        );
    }
    this.#tls = options.tls || null;
    this.#useHttpsProxy = options.useHttpsProxy ?? true;
    this.#responseLimits = {
      bytesMax: options.responseBytesMax ?? Infinity,
      byMethod: { ...options.responseBytesMaxByMethod },
    };
    this.#receiveWindowBytes = options.receiveWindowBytes ?? WINDOW_BYTES_MIN;
    this.#endpoints = new Endpoints(options.endpoints, this.#settings());
    const { user = null, token } = options;
    const identity = token ? { token } : user;
    this.#hasLogin = identity !== null;
    this.#calls = new Calls(this.#endpoints, identity, this.#defaults, this.#closer.signal);
    this.kv = new Kv(this.#calls);
    this.leases = new Leases(this.#calls);
    this.#coordination = { calls: this.#calls, kv: this.kv, leases: this.leases };
    this.cluster = new Cluster(this.#calls);
    this.maintenance = new Maintenance(this.#calls);
    this.auth = new Auth(this.#calls);
    this.log = new Log(this.#calls);
  }

  get endpoints(): readonly string[] {
    return this.#endpoints.names;
  }

  setEndpoints(endpoints: readonly string[]): void {
    check("endpoints", endpoints, ENDPOINTS, "configuration");
    this.#endpoints.replace(endpoints);
  }

  /**
   * Returns those of a member's client URLs that this client may use. If one of the client's endpoints has no TLS, that is all of
   * them. Otherwise it is those with TLS. If the member has none with TLS, only a client without a password or token may use the
   * others.
   */
  usableUrls(clientUrls: readonly string[]): readonly string[] {
    check("clientUrls", clientUrls, ENDPOINTS);
    const hasTls = (url: string): boolean => namesTls(url) ?? this.#tls !== null;
    if (!this.endpoints.every(hasTls)) return clientUrls;
    const secure = clientUrls.filter(hasTls);
    return secure.length > 0 || this.#hasLogin ? secure : clientUrls;
  }

  /** Replaces the endpoints by the usable client URLs that the voters advertise. */
  async sync(options: CallOptions = {}): Promise<readonly string[]> {
    const members = await this.cluster.list(options);
    const found = members.flatMap(({ isLearner, clientUrls }) =>
      isLearner ? [] : this.usableUrls(clientUrls),
    );
    if (found.length > 0) this.setEndpoints(found);
    return this.endpoints;
  }

  /**
   * Uses other certificates for new connections. Without an argument it reads the files again. Current calls and watches
   * continue on the old connections. Throws, and changes nothing, if a file cannot be read.
   */
  reloadTls(tls?: TlsOptions): void {
    check("tls", tls, TLS, "configuration");
    const old = this.#tls;
    this.#tls = tls ?? old;
    try {
      this.#endpoints.updateSettings(this.#settings());
    } catch (thrown) {
      this.#tls = old;
      throw thrown;
    }
  }

  /** Watches for changes of these keys, from now or from a revision on. Starts immediately. */
  watch(range: KeyRange, options: WatchOptions = {}): Watch {
    return new Watch(this.#calls, range, options);
  }

  /** Reads these keys into a local copy that follows their changes. `signal` ends only the wait for the first read. */
  async mirror(range: KeyRange, options: CallOptions = {}): Promise<Mirror> {
    return await Mirror.open(this.#coordination, range, options);
  }

  /** Writes a key that exists for as long as this client runs. It is written again if it is deleted or its lease is lost. */
  async register(key: Bytes, value: Bytes, options: RegisterOptions = {}): Promise<Registration> {
    return await Registration.open(this.#coordination, key, value, options);
  }

  /** Waits until it holds the lock with this name. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return await lock(this.#coordination, name, options);
  }

  /** Returns the lock with this name, or null if another client holds it. */
  async tryLock(name: string, options: LockOptions = {}): Promise<Lock | null> {
    return await tryLock(this.#coordination, name, options);
  }

  election(name: string, options: ElectionOptions = {}): Election {
    return new Election(this.#coordination, name, options);
  }

  /** Calls any unary method of the protocol. `kind` decides when the call may be repeated. */
  async call<Request, Response>(
    method: MethodSpec<Request, Response>,
    request: Request,
    kind: CallKind,
    options: MemberCallOptions = {},
  ): Promise<Response> {
    check("method", method, METHOD);
    check("request", request, REQUEST);
    check("kind", kind, KIND);
    check("options", options, optionsOf(kind));
    return await this.#calls.unary(method, request, kind, options);
  }

  /** Closes all connections. Current calls fail with the code "cancelled". Leases are not revoked, but expire. */
  close(): void {
    if (this.#closer.signal.aborted) return;
    this.#closer.abort(new ClientError("cancelled", "the client was closed"));
    this.#endpoints.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #settings(): EndpointSettings {
    // grpc-js passes the dial timeout to a timer of Node, which overflows above `DELAY_MS_MAX`.
    const attemptTimeoutMs = Math.min(this.#defaults.attemptTimeoutMs, DELAY_MS_MAX);
    const probeTimeoutMs = Math.max(PROBE_MIN_MS, attemptTimeoutMs * PROBE_SHARE);
    return {
      credentials: this.#tls === null ? null : readCredentials(this.#tls),
      // The option is one name or a list. The handshake uses the first, and the credentials accept any of them.
      serverName: [this.#tls?.serverName ?? []].flat()[0] ?? null,
      useHttpsProxy: this.#useHttpsProxy,
      dialTimeoutMs: attemptTimeoutMs,
      probeTimeoutMs,
      silenceMs: attemptTimeoutMs,
      responseLimits: this.#responseLimits,
      receiveWindowBytes: this.#receiveWindowBytes,
    };
  }
}
