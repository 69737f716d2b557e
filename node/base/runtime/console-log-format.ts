/**
 * The log format `console`, the default on a terminal: one readable line per event.
 *
 * ```
 * 2026-01-31T12:00:00.000Z  warn   peer is unreachable  peer=8e9e05c52164694d reason="connection refused"
 * ```
 */

const LEVEL_WIDTH = 5;

/** Converts an event from a line of JSON to the console format. Returns any other line unchanged. */
export function toConsoleLine(json: string): string {
  let event: unknown;
  try {
    event = JSON.parse(json);
  } catch {
    return json;
  }
  if (typeof event !== "object" || event === null) return json;
  const { level, ts, msg, ...fields } = event as Record<string, unknown>;
  const head = `${singleLine(ts)}  ${singleLine(level).padEnd(LEVEL_WIDTH)}  ${singleLine(msg)}`;
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${fieldText(value)}`);
  const parts = [head, pairs.join(" ")].filter((part) => part !== "");
  return `${parts.join("  ")}\n`;
}

/** Removes line breaks, so that an event stays on one line. Returns an empty string if the value is not a string. */
function singleLine(value: unknown): string {
  return typeof value === "string" ? value.replaceAll(/[\r\n]+/g, " ") : "";
}

/**
 * Returns the value as it is if that is unambiguous, else as JSON, so that no value can look like another field or
 * line.
 */
function fieldText(value: unknown): string {
  if (typeof value === "string" && /^[\w.:/@+-]+$/.test(value)) return value;
  return JSON.stringify(value) ?? "";
}
