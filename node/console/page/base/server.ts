/** The hooks with which the console's pages get their data. They poll the console's server while the browser tab is visible. */
import { useEffect, useState } from "preact/hooks";
import type { Failure, Routes } from "../../api.ts";
import { type Known, NOTHING, received, type Received, useKnown } from "./known.ts";
import { queryText } from "./route.ts";
import { ServerError } from "./server-error.ts";
import { store, stored } from "./stored.ts";

const TIMEOUT_MS = 60_000;
/** An answer is old once the next one is overdue by this time, or by twice the time that the request took. */
const OVERDUE_MS = 10_000;
/** An answer is old this long after the option `version` has changed. A quick request replaces it before that. */
const OUTDATED_MS = 1_000;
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

/** What `useAnswer` keeps between renders. */
interface PollState<Data> extends Received<Data> {
  /** Identifies the route and the query, so that the answer to an earlier query is never shown for a new one. */
  readonly id: string;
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
}

/**
 * Moves the token that authorizes requests from the URL into the browser's storage, so that links can be shared. All tabs use
 * that storage, so the token of an old address must not replace it.
 */
export async function adoptToken(): Promise<void> {
  const token = new URLSearchParams(location.search).get("token");
  if (token === null) return;
  history.replaceState(null, "", location.pathname + location.hash);
  const isRejected = await request("login", {}, AbortSignal.timeout(TIMEOUT_MS), token).then(
    () => false,
    (thrown: unknown) => toServerError(thrown).status === 401,
  );
  if (!isRejected) store("token", token);
}

/** Polls the server's route `name`, and returns what is known. */
export function useAnswer<Name extends keyof Routes>(
  name: Name,
  query: QueryOf<Name>,
  { everyMs, isCheap = false, backMs, version }: PollOptions,
): Known<Answer<Name>> {
  const id = JSON.stringify([name, query, backMs]);
  const unanswered = { ...NOTHING, id, version };
  const [state, setState] = useState<PollState<Answer<Name>>>(unanswered);
  // Sends one request. Returns the milliseconds until the next request, or undefined for no further request.
  const ask = async (signal: AbortSignal): Promise<number | undefined> => {
    const startedMs = performance.now();
    const tookMs = (): number => performance.now() - startedMs;
    const paced = (waitMs: number | undefined): number | undefined =>
      waitMs === undefined || isCheap
        ? waitMs
        : Math.max(waitMs, Math.min(POLL_PAUSE_MS_MAX, POLL_PAUSE_FACTOR * tookMs()));
    setState((old) =>
      old.version === version
        ? old
        : { ...old, oldUnixMs: Math.min(old.oldUnixMs, Date.now() + OUTDATED_MS) },
    );
    try {
      const since = backMs === undefined ? undefined : Date.now() - backMs;
      const signalWithTimeout = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
      const response = await request(name, { ...query, since }, signalWithTimeout);
      const data = (await response.json()) as Answer<Name>;
      const waitMs = paced(everyMs);
      const freshMs = (waitMs ?? Infinity) + Math.max(OVERDUE_MS, 2 * tookMs());
      setState({ ...received(data, freshMs), id, version });
      return waitMs;
    } catch (thrown) {
      const error = toServerError(thrown);
      if (!signal.aborted) setState((old) => ({ ...(old.id === id ? old : unanswered), error }));
      return paced(error.pauseMs(everyMs));
    }
  };
  useRepeated(ask, [id, everyMs, version]);
  // After the query has changed, `state` belongs to the earlier one until the new request ends.
  return useKnown(state.id === id ? state : unanswered);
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
export async function request(
  name: string,
  query: object,
  signal: AbortSignal,
  token = stored("token") ?? "",
): Promise<Response> {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`/api/${name}${queryText(query)}`, { headers, signal });
  if (response.ok) return response;
  const failure = (await response.json().catch(() => null)) as Failure | null;
  throw new ServerError(response.status, failure?.error ?? response.statusText);
}

export function toServerError(thrown: unknown): ServerError {
  if (thrown instanceof ServerError) return thrown;
  if (thrown instanceof DOMException && thrown.name === "TimeoutError")
    return new ServerError(0, `there was no response within ${TIMEOUT_MS / 1000} seconds`);
  return new ServerError(
    0,
    "cannot reach the console's server. If it was restarted, open the new address that it printed",
  );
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
