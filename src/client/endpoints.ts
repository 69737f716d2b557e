/**
 * Chooses the endpoint for each call. Calls go to the connected endpoints in turn. An endpoint that failed recently is "backing
 * off", and is used only if there is no other. An endpoint is "expected" if it has only just begun to connect and has not failed
 * yet. A call briefly waits for an expected endpoint rather than use one that is backing off.
 */
import { Endpoint, type EndpointSettings } from "./endpoint.ts";
import { ClientError } from "./error.ts";
import type { Deadline } from "./time.ts";

/** A call with less time left than this does not count on a member that is still connecting. */
const AWAIT_CONNECTING_MS_MIN = 250;

/** What a call remembers from one attempt to the next. */
export class Attempts {
  readonly deadline: Deadline;
  /** The members at which an attempt of this round has failed. The next attempt prefers any other. */
  readonly tried: Set<Endpoint> = new Set();
  /** Why the call has not succeeded yet; null until an attempt has failed. */
  lastError: ClientError | null = null;
  #round = 0;

  constructor(deadline: Deadline) {
    this.deadline = deadline;
  }

  /** Pauses, longer each time. After that, all members may be tried again. */
  async nextRound(): Promise<void> {
    await this.deadline.backOff(this.#round++);
    this.tried.clear();
  }
}

export class Endpoints {
  #settings: EndpointSettings;
  #list: readonly Endpoint[] = [];
  /** Endpoints that a call has named and that are not in the list. */
  readonly #others = new Map<string, Endpoint>();
  #turn = 0;

  constructor(names: readonly string[], settings: EndpointSettings) {
    this.#settings = settings;
    this.replace(names);
    // Starts at a random endpoint, so that not all clients start with the same one.
    this.#turn = Math.floor(Math.random() * this.#list.length);
  }

  get names(): string[] {
    return this.#list.map(({ name }) => name);
  }

  get count(): number {
    return this.#list.length;
  }

  /** Replaces the list. Endpoints that remain keep their connections. Streams of removed endpoints are opened at others. */
  replace(names: readonly string[]): void {
    if (names.length === 0)
      throw new ClientError("configuration", "a client needs an endpoint: name at least one");
    const old = new Map(this.#list.map((endpoint) => [endpoint.name, endpoint]));
    this.#list = [...new Set(names)].map(
      (name) => old.get(name) ?? new Endpoint(name, this.#settings),
    );
    const kept = new Set(this.#list);
    for (const endpoint of old.values()) if (!kept.has(endpoint)) endpoint.close();
  }

  /** Uses the settings for new connections. */
  updateSettings(settings: EndpointSettings): void {
    this.#settings = settings;
    for (const endpoint of this.#all()) endpoint.updateSettings(settings);
  }

  /** Returns an endpoint by name, also one that is not in the list. */
  named(name: string): Endpoint {
    const known = this.#list.find((endpoint) => endpoint.name === name) ?? this.#others.get(name);
    if (known !== undefined) return known;
    const added = new Endpoint(name, this.#settings);
    this.#others.set(name, added);
    return added;
  }

  /** Returns a connected member, preferably one that the call has not tried. Throws if there is none by the deadline. */
  async acquire(attempts: Attempts): Promise<Endpoint> {
    const { tried, deadline, lastError } = attempts;
    let errorToReport = lastError;
    for (;;) {
      if (this.#list.some((endpoint) => endpoint.isBackingOff))
        await this.#awaitConnecting(tried, deadline);
      deadline.check(errorToReport);
      const untried = this.#pick((endpoint) => !tried.has(endpoint));
      if (untried !== null) return untried;
      if (tried.size > 0 && this.#pick((endpoint) => tried.has(endpoint)) !== null) {
        // All connected members were tried. Tries them again after a pause.
        await attempts.nextRound();
        continue;
      }
      await this.#awaitAnyConnected(this.#list, deadline);
      errorToReport = lastError ?? noConnectionError(this.#list);
    }
  }

  /**
   * Whether another member could take the call if `chosen` rejects it. False if `chosen` is backing off, because such a member is
   * only chosen as the last resort.
   */
  hasAlternative(chosen: Endpoint, deadline: Deadline): boolean {
    if (chosen.isBackingOff) return false;
    return this.#list.some(
      (other) =>
        other !== chosen &&
        !other.isBackingOff &&
        (other.isReady || (other.isExpected && deadline.leftMs > AWAIT_CONNECTING_MS_MIN)),
    );
  }

  /** Like `acquire`, for a call that must go to the endpoint with this name. */
  async await(name: string, attempts: Attempts): Promise<Endpoint> {
    const { tried, deadline, lastError } = attempts;
    if (tried.size > 0) await attempts.nextRound();
    let errorToReport = lastError;
    for (;;) {
      deadline.check(errorToReport);
      // `replace` may have closed the endpoint that had this name in the last round.
      const endpoint = this.named(name);
      if (endpoint.isReady) return endpoint;
      await this.#awaitAnyConnected([endpoint], deadline);
      errorToReport = lastError ?? noConnectionError([endpoint]);
    }
  }

  close(): void {
    for (const endpoint of this.#all()) endpoint.close();
  }

  /** Returns the wanted, connected endpoint whose turn it is, preferably one that is not backing off; null if there is none. */
  #pick(isWanted: (endpoint: Endpoint) => boolean): Endpoint | null {
    const ready = this.#list.filter((endpoint) => isWanted(endpoint) && endpoint.isReady);
    const preferred = ready.filter((endpoint) => !endpoint.isBackingOff);
    const from = preferred.length > 0 ? preferred : ready;
    return from[this.#turn++ % from.length] ?? null;
  }

  /**
   * Waits for an expected endpoint to connect, so that the call need not return to a member that has failed. Returns at once if
   * an untried endpoint is connected and not backing off. Uses up to half of the call's remaining time.
   */
  async #awaitConnecting(tried: Set<Endpoint>, deadline: Deadline): Promise<void> {
    if (deadline.leftMs <= AWAIT_CONNECTING_MS_MIN) return;
    const untilMs = performance.now() + deadline.leftMs / 2;
    while (performance.now() < untilMs && !deadline.isAborted) {
      const candidates = this.#list.filter(
        (endpoint) => !tried.has(endpoint) && !endpoint.isBackingOff,
      );
      const expected = candidates.filter((endpoint) => endpoint.isExpected);
      if (expected.length === 0 || candidates.some((endpoint) => endpoint.isReady)) return;
      const progress = Promise.race(expected.map((endpoint) => endpoint.progress()));
      await deadline.wait(untilMs - performance.now(), progress);
    }
  }

  /** Waits until one of the endpoints is connected, the deadline is reached, or the call is aborted. */
  async #awaitAnyConnected(endpoints: readonly Endpoint[], deadline: Deadline): Promise<void> {
    let stopWaiting = (): void => {};
    const waitEnded = new Promise<void>((resolve) => (stopWaiting = resolve));
    const ready = endpoints.map((endpoint) => endpoint.ready(waitEnded));
    try {
      await deadline.wait(Number.POSITIVE_INFINITY, Promise.race(ready));
    } finally {
      stopWaiting();
    }
  }

  #all(): Endpoint[] {
    return [...this.#list, ...this.#others.values()];
  }
}

/** Advice for the error message. A hint is added if the connection errors of all endpoints match its pattern. */
const HINTS: readonly (readonly [reason: RegExp, hint: string])[] = [
  [/ECONNREFUSED/, "nothing listens there: start a member, or correct the endpoints"],
  [/alert certificate required/, "the member requires a client certificate"],
  [/before secure TLS connection|wrong version number/, "the member may not use TLS at that port"],
  // "Failed to connect" is the text of grpc-js for a connection that was closed before HTTP/2 began.
  [
    /^Failed to connect|ECONNRESET|EPIPE/,
    "the member closed the connection: it may require TLS, or another client certificate",
  ],
];

function noConnectionError(endpoints: readonly Endpoint[]): ClientError {
  const each = endpoints.map(({ name, connectError }) =>
    connectError === "" ? name : `${name}: ${connectError}`,
  );
  const shared = HINTS.find(([reason]) =>
    endpoints.every(({ connectError }) => reason.test(connectError)),
  );
  const hint = shared === undefined ? "" : ` (${shared[1]})`;
  return new ClientError("unavailable", `no connection to ${each.join(", ")}${hint}`);
}
