/** Detects for a reader of the log that the cluster was emptied or restored under the same ID. */
import { ClientError } from "./error.ts";

/** A member's error contains these words if its log does not continue the entries that the reader has. */
export const OTHER_HISTORY_MARKER = "another history";

export function isOtherHistory(thrown: unknown): boolean {
  return (
    thrown instanceof ClientError &&
    thrown.code === "failedPrecondition" &&
    thrown.message.includes(OTHER_HISTORY_MARKER)
  );
}
