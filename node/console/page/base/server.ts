/** The hooks with which the console's pages get their data. They poll the console's server while the browser tab is visible. */
import { useEffect, useState } from "preact/hooks";
import type { Failure, Routes } from "../../api.ts";
import { queryText } from "./route.ts";
import { store, stored } from "./stored.ts";

const TIMEOUT_MS = 60_000;
const RETRY_MS = 3_000;
/**
 * After a request, the page pauses for at least this multiple of the request's duration, up to `POLL_PAUSE_MS_MAX`. A report that
 * takes 2 s is followed by a pause of 6 s, so it keeps the cluster busy for only a quarter of the time.
 */
const POLL_PAUSE_FACTOR = 3;
const POLL_PAUSE_MS_MAX = 60_000;

export type Answer<Name extends keyof Routes> = Routes[Name]["answer"];
type QueryOf<Name extends keyof Routes> = {
  readonly [Field in keyof Routes[Name]["query"]]: Routes[Name]["query"][Field] | undefined;
};

export class ServerError extends Error {
  /** 0 if the server has not answered. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }

  /** Whether the error is temporary, so that the same request may soon succeed. */
  get isTemporary(): boolean {
    return this.status === 0 || this.status >= 500;
  }
}

export interface Polled<Data> {
  /** The latest answer, which a later error leaves in place. Undefined before the first. */
  readonly data: Data | undefined;
  readonly error: ServerError | null;
}

/** The result of `useAnswer`. */
export interface Asked<Data> extends Polled<Data> {
  /** Whether `data` is older than `freshMs`, or was requested for an earlier `version`. Both are in `PollOptions`. */
  readonly isStale: boolean;
}

/** What `useAnswer` keeps between renders. */
interface PollState<Data> extends Polled<Data> {
  /** Identifies the route and the query, so that the answer to an earlier query is never shown for a new one. */
  readonly id: string;
  /** When `data` arrived. This is wall-clock time, because timers stand still while the machine sleeps. */
  readonly unixMs: number;
  /** The `version` option for which `data` was requested. */
  readonly version: unknown;
}

export interface PollOptions {
  /** The time between two requests. If absent, a request is repeated only after a temporary error. */
  readonly everyMs?: number;
  /** Skips the pause of `POLL_PAUSE_FACTOR`. For requests that cost little, and are slow only while a member is down. */
  readonly isCheap?: boolean;
  /** How far the report reaches into the past. Each request sends the current time minus this as the parameter `since`. */
  readonly backMs?: number;
  /** Any value. When it changes, the request is repeated, and the old answer stays until the new one arrives. */
  readonly version?: unknown;
  /** How long an answer counts as current. */
  readonly freshMs?: number;
}

/** Moves the token that authorizes requests from the URL into the browser's storage, so that links can be shared. */
export function adoptToken(): void {
  const token = new URLSearchParams(location.search).get("token");
  if (token === null) return;
  store("token", token);
  history.replaceState(null, "", location.pathname + location.hash);
}

/** Polls the server's route `name`, and returns the latest answer and error. */
export function useAnswer<Name extends keyof Routes>(
  name: Name,
  query: QueryOf<Name>,
  { everyMs, isCheap = false, backMs, version, freshMs }: PollOptions,
): Asked<Answer<Name>> {
  const id = JSON.stringify([name, query, backMs]);
  const unanswered = { id, data: undefined, error: null, unixMs: 0, version };
  const [state, setState] = useState<PollState<Answer<Name>>>(unanswered);
  // Sends one request. Returns the milliseconds until the next request, or undefined for no further request.
  const ask = async (signal: AbortSignal): Promise<number | undefined> => {
    const startedMs = performance.now();
    let waitMs = everyMs;
    try {
      const since = backMs === undefined ? undefined : Date.now() - backMs;
      const signalWithTimeout = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
      const response = await request(name, { ...query, since }, signalWithTimeout);
      const data = (await response.json()) as Answer<Name>;
      setState({ id, data, error: null, unixMs: Date.now(), version });
    } catch (thrown) {
      const error = toServerError(thrown);
      if (!signal.aborted) setState((old) => ({ ...(old.id === id ? old : unanswered), error }));
      if (error.isTemporary) waitMs = RETRY_MS;
    }
    const pauseMs = Math.min(
      POLL_PAUSE_MS_MAX,
      POLL_PAUSE_FACTOR * (performance.now() - startedMs),
    );
    if (waitMs === undefined || isCheap) return waitMs;
    return Math.max(waitMs, pauseMs);
  };
  useRepeated(ask, [id, everyMs, version]);
  // After the query has changed, `state` belongs to the earlier one until the new request ends.
  const currentState = state.id === id ? state : unanswered;
  const isOld = useIsPast(freshMs === undefined ? null : currentState.unixMs + freshMs);
  return {
    data: currentState.data,
    error: currentState.error,
    isStale: isOld || currentState.version !== version,
  };
}

/** Returns whether the time `unixMs` has passed, and renders the component again when it does. Returns false for null. */
function useIsPast(unixMs: number | null): boolean {
  // The value of `unixMs` for which the timer has last fired.
  const [firedForMs, setFiredForMs] = useState<number | null>(null);
  useEffect(() => {
    if (unixMs === null) return undefined;
    const timer = window.setTimeout(() => setFiredForMs(unixMs), unixMs - Date.now());
    return () => clearTimeout(timer);
  }, [unixMs]);
  return unixMs !== null && (firedForMs === unixMs || Date.now() >= unixMs);
}

/**
 * Runs `step`, waits for the milliseconds that it returns, and runs it again, until it returns undefined. Hiding the tab aborts
 * the step, and showing the tab starts it again. A change of `inputs` aborts and restarts it too.
 */
export function useRepeated(
  step: (signal: AbortSignal) => Promise<number | undefined>,
  inputs: readonly unknown[],
): void {
  const isVisible = useIsVisible();
  useEffect(() => {
    let current = new AbortController();
    let timer = 0;
    const run = async (): Promise<void> => {
      // Each step gets a new signal. One signal that lasted for days would accumulate the listeners of every request.
      current = new AbortController();
      const { signal } = current;
      const waitMs = await step(signal);
      if (waitMs !== undefined && !signal.aborted)
        timer = window.setTimeout(() => void run(), waitMs);
    };
    if (isVisible) void run();
    return () => {
      current.abort();
      clearTimeout(timer);
    };
  }, [isVisible, ...inputs]);
}

/** Sends a request to the console's server. Rejects with a `ServerError` if the status is not 200. */
export async function request(name: string, query: object, signal: AbortSignal): Promise<Response> {
  const headers = { authorization: `Bearer ${stored("token") ?? ""}` };
  const response = await fetch(`/api/${name}${queryText(query)}`, { headers, signal });
  if (response.ok) return response;
  const failure = (await response.json().catch(() => null)) as Failure | null;
  throw new ServerError(response.status, failure?.error ?? response.statusText);
}

export function toServerError(thrown: unknown): ServerError {
  if (thrown instanceof ServerError) return thrown;
  if (thrown instanceof DOMException && thrown.name === "TimeoutError")
    return new ServerError(0, `there was no response within ${TIMEOUT_MS / 1000} seconds`);
  return new ServerError(0, "cannot reach the console's server. Check that it is still running");
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const onChange = (): void => setIsVisible(!document.hidden);
    onChange();
    document.addEventListener("visibilitychange", onChange);
    return () => document.removeEventListener("visibilitychange", onChange);
  }, []);
  return isVisible;
}
