/** The header Grpc-Timeout of a gateway request. */

import { Timer } from "../../../../src/base/timer.ts";
import { UNIT_MS } from "../../../../src/grpc/timeout.ts";

/** Returns milliseconds, NaN if the text is invalid, or null for zero, which grpc-gateway treats as no timeout. */
export function parseTimeout(text: string): number | null {
  const match = /^([+-]?\d{1,18})([HMSmun])$/.exec(text);
  const value = Number(match?.[1] ?? Number.NaN) * (UNIT_MS[match?.[2] ?? ""] ?? 1);
  return value === 0 ? null : value;
}

/** Calls back after `timeoutMs`. If that is null, there is no timer. */
export function startDeadline(timeoutMs: number | null, onDeadline: () => void): Timer | null {
  if (timeoutMs === null) return null;
  return new Timer(timeoutMs, onDeadline);
}
