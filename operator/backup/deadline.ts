/** Computes how long a backup may take. */
import { copySeconds } from "../cluster/model/copy-time.ts";

const BASE_SECONDS = 900;

/**
 * Returns the spec's deadline, or else a default that grows with `bytes`. A step that copies the database passes its size as
 * `bytes`.
 */
export function deadlineSecondsOf(
  spec: { readonly activeDeadlineSeconds?: number | undefined },
  bytes = 0,
): number {
  return spec.activeDeadlineSeconds ?? BASE_SECONDS + copySeconds(bytes);
}
