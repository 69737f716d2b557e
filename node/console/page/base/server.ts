/** Asks the console's server, again and again while the tab is visible. */
import { useEffect, useState } from "preact/hooks";
import type { Failure, Routes } from "../../api.ts";
import { queryText } from "./route.ts";
import { store, stored } from "./stored.ts";

const TIMEOUT_MS = 60_000;
const RETRY_MS = 3_000;
/** A costly report is asked for less often: it keeps the cluster busy for a quarter of the time at most. */
const REST_FACTOR = 3;
const REST_MS_MAX = 60_000;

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
}

export interface Polled<Data> {
  /** The latest answer, which a later error leaves in place. Undefined before the first. */
  readonly data: Data | undefined;
  readonly error: ServerError | null;
}

export interface PollOptions {
  /** Without it, only a failed request is repeated. */
  readonly everyMs?: number;
  /** A slow answer is no reason to ask less often: it comes from waiting for a member that is down. */
  readonly isCheap?: boolean;
  /** Becomes the parameter `since` at the time of each request. */
  readonly backMs?: number;
  /** When it changes, asks again, and keeps the old answer until then. */
  readonly version?: unknown;
}

/** Moves the token out of the address, so that links can be shared. */
export function adoptToken(): void {
  const token = new URLSearchParams(location.search).get("token");
  if (token === null) return;
  store("token", token);
  history.replaceState(null, "", location.pathname + location.hash);
}

export function useAnswer<Name extends keyof Routes>(
  name: Name,
  query: QueryOf<Name>,
  { everyMs, isCheap = false, backMs, version }: PollOptions,
): Polled<Answer<Name>> {
  const id = JSON.stringify([name, query, backMs]);
  const waiting = { id, data: undefined, error: null };
  const [state, setState] = useState<Polled<Answer<Name>> & { readonly id: string }>(waiting);
  const ask = async (signal: AbortSignal): Promise<number | undefined> => {
    const startedMs = performance.now();
    try {
      const since = backMs === undefined ? undefined : Date.now() - backMs;
      const limited = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
      const response = await request(name, { ...query, since }, limited);
      setState({ id, data: (await response.json()) as Answer<Name>, error: null });
    } catch (thrown) {
      const error = toServerError(thrown);
      if (!signal.aborted) setState((old) => ({ ...(old.id === id ? old : waiting), error }));
      return RETRY_MS;
    }
    const restMs = Math.min(REST_MS_MAX, REST_FACTOR * (performance.now() - startedMs));
    return everyMs === undefined || isCheap ? everyMs : Math.max(everyMs, restMs);
  };
  useRepeated(ask, [id, everyMs, version]);
  return state.id === id ? state : waiting;
}

/**
 * Runs `step`, waits for the milliseconds that it returns, and runs it again, until it returns none. Hiding the tab aborts it,
 * and showing the tab starts it again.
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
      // A signal for each step, since one that lasts for days would collect what every request attaches to it.
      const { signal } = (current = new AbortController());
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

/** Rejects unless the status is 200. */
export async function request(name: string, query: object, signal: AbortSignal): Promise<Response> {
  const headers = { authorization: `Bearer ${stored("token") ?? ""}` };
  const response = await fetch(`/api/${name}${queryText(query)}`, { headers, signal });
  if (response.ok) return response;
  const failure = (await response.json().catch(() => null)) as Failure | null;
  throw new ServerError(response.status, failure?.error ?? response.statusText);
}

export function toServerError(thrown: unknown): ServerError {
  if (thrown instanceof ServerError) return thrown;
  return new ServerError(0, "the console's server does not answer. Check that it is still running");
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
