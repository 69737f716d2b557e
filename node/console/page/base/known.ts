/**
 * What the page knows about a figure or a list. All data of the cluster reaches a component as a `Known`, and is rendered inside
 * `Loaded` or `Given` (states.tsx). The components that make claims, such as `None`, take its state from there.
 */
import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { ServerError } from "./server-error.ts";

export type Known<Data> = {
  /** Why the latest request has failed. */
  readonly error: ServerError | null;
  /** When `data` arrived. This is wall-clock time, because timers stand still while the machine sleeps. */
  readonly unixMs: number;
} & (
  | { readonly state: "unknown" | "denied"; readonly data: undefined }
  /** Data is incomplete if a part of it was denied, missed, or cut off. Its `gaps` or its `more` say so. */
  | { readonly state: "old" | "incomplete" | "current"; readonly data: Data }
);

/** The outcome of the requests so far. A failed request leaves the earlier `data` in place. */
export interface Received<Data> extends Pick<Known<Data>, "error" | "unixMs"> {
  readonly data: Data | undefined;
  /** When `data` becomes old, unless newer data has arrived. */
  readonly oldUnixMs: number;
}

export const NOTHING: Received<never> = {
  data: undefined,
  error: null,
  unixMs: 0,
  oldUnixMs: Infinity,
};

/** The data that is being rendered. Outside of any, nothing is known. */
export const KNOWN = createContext<Known<unknown> | null>(null);

export function received<Data>(data: Data, freshMs: number): Received<Data> {
  const unixMs = Date.now();
  return { data, error: null, unixMs, oldUnixMs: unixMs + freshMs };
}

/** Judges what was received, and renders the component again when it becomes old. */
export function useKnown<Data>({ data, error, unixMs, oldUnixMs }: Received<Data>): Known<Data> {
  const [firedForMs, setFiredForMs] = useState(0);
  useEffect(() => {
    if (oldUnixMs === Infinity) return undefined;
    const timer = window.setTimeout(() => setFiredForMs(oldUnixMs), oldUnixMs - Date.now());
    return () => clearTimeout(timer);
  }, [oldUnixMs]);
  if (error?.status === 403) return { state: "denied", data: undefined, error, unixMs };
  if (data === undefined) return { state: "unknown", data: undefined, error, unixMs };
  if (error !== null || firedForMs === oldUnixMs || Date.now() >= oldUnixMs)
    return { state: "old", data, error, unixMs };
  const isIncomplete =
    gapsOf(data).length > 0 || (data as { more?: boolean } | null)?.more === true;
  return { state: isIncomplete ? "incomplete" : "current", data, error, unixMs };
}

/** Returns a report's sentences about what it could not see. */
export function gapsOf(data: unknown): readonly string[] {
  return (data as { gaps?: readonly string[] } | null)?.gaps ?? [];
}
