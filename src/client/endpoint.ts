/**
 * The client library's link to one member. New calls use its current connection, which is replaced if it does not answer a health
 * check (a "probe", see `connection.ts`).
 *
 * Two states help `endpoints.ts` choose among the members:
 *
 * - An endpoint is "backing off" for a while after a failure. Other endpoints are preferred then.
 * - An endpoint is "expected" for a short time after it begins to connect. It will probably be ready soon, so a call may wait for
 *   it.
 */
import { type ChannelCredentials, Client, connectivityState, credentials } from "@grpc/grpc-js";
import type { MethodSpec } from "../api/method.ts";
import { type Backoff, backoffMs } from "../base/backoff.ts";
import { withoutLastDot } from "../base/urls.ts";
import type { Cancelable } from "./cancel.ts";
import { Connection, type MonitoredStream, sendHealthCheck } from "./connection.ts";
import { type Route, routeTo } from "./route.ts";
import { onSettled } from "./time.ts";
import { readCredentials } from "./tls.ts";

export interface EndpointSettings {
  /** Null for plaintext, or for the default CAs if the endpoint is an `https` URL. */
  readonly credentials: ChannelCredentials | null;
  /** The name that the member's certificate must contain; null for the endpoint's host. */
  readonly serverName: string | null;
  /** False if `HTTPS_PROXY` does not apply. */
  readonly useHttpsProxy: boolean;
  /** After this time a connection attempt is abandoned and a new one starts, in milliseconds. */
  readonly dialTimeoutMs: number;
  /** Timeout of a health check, in milliseconds. */
  readonly probeTimeoutMs: number;
  /** If nothing was received for this time, a member with open streams gets a health check, in milliseconds. */
  readonly silenceMs: number;
  readonly responseLimits?: ResponseLimits;
  readonly receiveWindowBytes: number;
}

export interface ResponseLimits {
  /** The size of the largest message that is accepted; Infinity for no limit. */
  readonly bytesMax: number;
  /** Replaces `bytesMax` for the methods with these paths. */
  readonly byMethod: Readonly<Record<string, number>>;
}

const NO_LIMITS: ResponseLimits = { bytesMax: Infinity, byMethod: {} };

/** After a failure, other endpoints are preferred for this time. It doubles with each further failure. */
const BACKOFF: Backoff = { firstMs: 100, longestMs: 5_000 };

/** An endpoint is expected for this fraction of the dial timeout, but at most for `EXPECTED_MS_MAX`. */
const EXPECTED_FRACTION = 1 / 10;
const EXPECTED_MS_MAX = 2_000;

const CHANNEL_OPTIONS: Readonly<Record<string, number>> = {
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.min_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  "grpc.max_send_message_length": -1,
  "grpc.use_local_subchannel_pool": 1,
  // Only a server of grpc-js could report these statistics.
  "grpc.enable_channelz": 0,
  // retry.ts decides about retries.
  "grpc.enable_retries": 0,
};

export class Endpoint {
  /** The text in the client's options. */
  readonly name: string;
  readonly #route: Route;
  #settings: EndpointSettings;
  #connection: Connection;
  /** The current connection, and earlier ones that still have streams. */
  readonly #connections = new Set<Connection>();
  #closed = false;
  #failures = 0;
  #backoffUntilMs = 0;
  /**
   * Until when the endpoint is expected. This is set when the endpoint begins to connect, and is reset to null only when it has
   * connected. So an unreachable member is expected just once, and not at each new attempt to connect.
   */
  #expectedUntilMs: number | null = null;
  /** Number of calls that wait for the connection. Connecting is only repeated while there are any. */
  #waitingCalls = 0;
  /** Why the last connection attempt failed; empty if none did. */
  #connectError = "";
  #dialing: Promise<void> | null = null;

  constructor(name: string, settings: EndpointSettings) {
    this.name = name;
    this.#route = routeTo(name, settings.useHttpsProxy);
    this.#settings = settings;
    this.#connection = this.#connect();
  }

  get client(): Client {
    return this.#connection.client;
  }

  /** grpc-js throws for a call on a closed endpoint, so a caller checks this after its last `await`. */
  get isClosed(): boolean {
    return this.#closed;
  }

  /** Whether the endpoint is connected. If it is not, reading this makes it begin to connect. */
  get isReady(): boolean {
    return this.#connectAndGetState() === connectivityState.READY;
  }

  /** True if the endpoint has only just begun to connect, and has not failed yet, so that it is worth waiting for. */
  get isExpected(): boolean {
    return this.#expectedMsLeft(this.#connectAndGetState()) > 0;
  }

  /** True for a while after a failure. Other endpoints are preferred then. */
  get isBackingOff(): boolean {
    return performance.now() < this.#backoffUntilMs;
  }

  /** Why there is no connection; empty if unknown. */
  get connectError(): string {
    const { proxy } = this.#route;
    if (proxy === null) return this.#connectError;
    // If the proxy has failed, grpc-js reports no reason, or the text "undefined".
    const reason = ["", "undefined"].includes(this.#connectError)
      ? "no connection"
      : this.#connectError;
    return `${reason} (through the proxy ${proxy})`;
  }

  /** The time since anything was received on the current connection. */
  get silentMs(): number {
    return this.#connection.silentMs;
  }

  /** Decodes a message of the member. Throws if it is larger than the method's limit, which makes grpc-js fail the call. */
  decode<Request, Response>(method: MethodSpec<Request, Response>, encoded: Buffer): Response {
    const { bytesMax, byMethod } = this.#settings.responseLimits ?? NO_LIMITS;
    const limit = byMethod[method.path] ?? bytesMax;
    if (encoded.length > limit)
      throw new Error(`the response has ${encoded.length} bytes, but at most ${limit} are allowed`);
    return method.decodeResponse(encoded);
  }

  /** Called when something was received from the member. */
  heard(): void {
    this.#connection.heard();
  }

  succeeded(): void {
    this.#failures = 0;
    this.#backoffUntilMs = 0;
  }

  failed(): void {
    this.#backoffUntilMs = performance.now() + backoffMs(BACKOFF, ++this.#failures);
  }

  /**
   * Like `failed`, but with the longest backoff. For a member that has rejected a call, and will probably reject the next too.
   */
  avoid(): void {
    this.#backoffUntilMs = performance.now() + BACKOFF.longestMs;
  }

  /** Resolves when the endpoint is connected, or when `until` resolves. Never rejects. */
  async ready(until: Promise<unknown>): Promise<void> {
    this.#waitingCalls++;
    const dialing = (this.#dialing ??= this.#dial().finally(() => (this.#dialing = null)));
    // Dialing lasts as long as an outage, so a call that gives up must leave nothing attached to it.
    let stopListening = (): void => {};
    const dialed = new Promise<void>((resolve) => (stopListening = onSettled(dialing, resolve)));
    await Promise.race([dialed, until]);
    stopListening();
    this.#waitingCalls--;
  }

  /** Resolves when `isExpected` may have changed. */
  progress(): Promise<void> {
    const state = this.#connectAndGetState();
    const leftMs = this.#expectedMsLeft(state);
    if (leftMs <= 0) return Promise.resolve();
    const deadline = Date.now() + Math.ceil(leftMs);
    return new Promise((resolve) => {
      this.client.getChannel().watchConnectivityState(state, deadline, () => resolve());
    });
  }

  /** Sends a health check. If there is no reply in time, opens a new connection and returns false. */
  probe(): Promise<boolean> {
    return this.#connection.probe();
  }

  /** Adds a stream of `client`, which is canceled if the member hangs. */
  monitor(stream: Cancelable): MonitoredStream {
    return this.#connection.monitor(stream);
  }

  /** Uses the settings for new connections. Current calls continue on the old one. */
  updateSettings(settings: EndpointSettings): void {
    this.#settings = settings;
    this.#replaceConnection();
  }

  /** Cancels all streams. Current unary calls may finish. */
  close(): void {
    this.#closed = true;
    for (const connection of Array.from(this.#connections)) connection.close();
  }

  /** Begins to connect if there is no connection. Returns the state before that. */
  #connectAndGetState(): connectivityState {
    if (this.#closed) return connectivityState.SHUTDOWN;
    const state = this.client.getChannel().getConnectivityState(/* tryToConnect */ true);
    if (state === connectivityState.READY) this.#expectedUntilMs = null;
    else
      this.#expectedUntilMs ??=
        performance.now() +
        Math.min(this.#settings.dialTimeoutMs * EXPECTED_FRACTION, EXPECTED_MS_MAX);
    return state;
  }

  /** Returns how much longer the endpoint is expected; 0 or less if it is not. */
  #expectedMsLeft(state: connectivityState): number {
    if (state !== connectivityState.IDLE && state !== connectivityState.CONNECTING) return 0;
    return (this.#expectedUntilMs ?? 0) - performance.now();
  }

  #connect(): Connection {
    const connection = new Connection(this.#open(), this.#settings, {
      onUnanswered: () => {
        if (connection === this.#connection) this.#abandon();
      },
      onClosed: () => void this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    return connection;
  }

  #open(): Client {
    const { serverName, credentials: configured } = this.#settings;
    const { address, options, secure } = this.#route;
    // The endpoint's scheme decides whether TLS is used. Without a scheme, `secure` is null, and the settings decide.
    let chosen = configured ?? credentials.createInsecure();
    if (secure === false) chosen = credentials.createInsecure();
    if (secure === true && configured === null) chosen = readCredentials({});
    const nameOverride =
      serverName === null ? {} : { "grpc.ssl_target_name_override": withoutLastDot(serverName) };
    // grpc-js stops receiving at one limit for all methods. `decode` checks the lower ones.
    const { bytesMax, byMethod } = this.#settings.responseLimits ?? NO_LIMITS;
    const largest = Math.max(bytesMax, ...Object.values(byMethod));
    const limit = { "grpc.max_receive_message_length": largest === Infinity ? -1 : largest };
    return new Client(address, chosen, {
      ...CHANNEL_OPTIONS,
      ...limit,
      "grpc-node.flow_control_window": this.#settings.receiveWindowBytes,
      ...options,
      ...nameOverride,
    });
  }

  /** Opens a new connection in place of the current one. Calls that have begun continue on the old connection. */
  #replaceConnection(): void {
    if (this.#closed) return;
    const old = this.#connection;
    this.#connection = this.#connect();
    old.retire();
  }

  /** Tries to connect until that succeeds, or until no call waits any more. */
  async #dial(): Promise<void> {
    while (!this.isReady && this.#waitingCalls > 0 && !this.#closed) {
      const channel = this.client.getChannel();
      const state = channel.getConnectivityState(/* tryToConnect */ true);
      if (state === connectivityState.TRANSIENT_FAILURE) {
        await this.#readConnectError();
        // Another connection may have taken its place meanwhile. A closed one cannot be watched.
        if (this.#closed || channel !== this.client.getChannel()) continue;
      }
      const deadline = Date.now() + this.#settings.dialTimeoutMs;
      const hasTimedOut = await new Promise<boolean>((resolve) => {
        channel.watchConnectivityState(state, deadline, (error) => resolve(error !== undefined));
      });
      // TCP repeats lost packets at growing intervals. Once the network works again, a new connection is faster.
      if (
        hasTimedOut &&
        state === connectivityState.CONNECTING &&
        channel === this.client.getChannel()
      )
        this.#replaceConnection();
    }
  }

  /** grpc-js reports the reason for a failed connection only as the error of a call. So this makes a call, which fails. */
  #readConnectError(): Promise<void> {
    const deadline = Date.now() + this.#settings.probeTimeoutMs;
    return new Promise((resolve) => {
      sendHealthCheck(this.client, deadline, (error) => {
        this.#connectError = reasonOf(error?.details ?? "");
        resolve();
      });
    });
  }

  /** The current connection does not answer. Other members are preferred until a new one is ready. */
  #abandon(): void {
    this.failed();
    // A time in the past, so that no call waits for the new connection to this member.
    this.#expectedUntilMs = 0;
    this.#replaceConnection();
  }
}

/** Extracts the reason for a failed connection from an error message of grpc-js. */
function reasonOf(details: string): string {
  // grpc-js puts the reason after "Last error:". It may append the time in parentheses, and a "Resolution note".
  const [, wrapped] = /Last error: (?:Error: )?(.*)$/s.exec(details) ?? [];
  const reason = wrapped?.replace(/\.? *Resolution note:.*$/s, "").replace(/ \([\d:TZ.-]+\)$/, "");
  const text = reason ?? details;
  // An error of OpenSSL has the form "…:SSL routines:FUNCTION:REASON:…".
  return /:SSL routines:[^:]*:([^:]+)/.exec(text)?.[1] ?? text;
}
