/** Reads the values of flags that have a syntax of their own. */
import { throwConfigError } from "./flag.ts";

const LOG_LEVELS: readonly string[] = ["debug", "info", "warn", "error", "fatal", "panic"];
/** Further names that etcd's logger accepts. */
const OTHER_LEVELS: ReadonlyMap<string, string> = new Map([
  ["", "info"],
  ["warning", "warn"],
  ["dpanic", "panic"],
]);

export function logLevel(text: string): string {
  const lower = text.toLowerCase();
  const level = OTHER_LEVELS.get(lower) ?? lower;
  if (LOG_LEVELS.includes(level)) return level;
  return throwConfigError(`--log-level=${text} is not one of ${LOG_LEVELS.join(", ")}`);
}

/**
 * Normalizes --log-outputs: removes duplicates and the prefix `file://`, and turns an empty list into `default`.
 * `systemd/journal` becomes `stderr`, because systemd writes a service's standard error to the journal.
 */
export function logOutputs(given: readonly string[]): readonly string[] {
  const outputs = given.map((each) =>
    each === "systemd/journal" ? "stderr" : each.replace(/^file:\/\//, ""),
  );
  return outputs.length === 0 ? ["default"] : [...new Set(outputs)];
}
