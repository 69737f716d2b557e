/** Computes how long a backup may take. */
import { copySeconds } from "../cluster/model/copy-time.ts";

const BASE_SECONDS = 900;

/** `bytes`: the size of the database, for a step that copies it. */
export function deadlineSecondsOf(
  spec: { readonly activeDeadlineSeconds?: number | undefined },
  bytes = 0,
): number {
  return spec.activeDeadlineSeconds ?? BASE_SECONDS + copySeconds(bytes);
}
