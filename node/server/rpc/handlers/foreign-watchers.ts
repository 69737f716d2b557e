/**
 * Cancels the watchers that come from another history. After a restore that has lowered the revision, a client resumes its watch
 * at a revision that never comes, and would miss every change without an error. "Compacted" is the only answer at which all
 * clients list their keys again.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { BUMP_REVISION } from "../../../../src/api/bump-revision.ts";
import { isNeverReached } from "../../../../src/base/revision-limit.ts";
import type { WatchStream } from "../../../../src/mvcc/watch/watcher.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import type { WatchContext } from "../context.ts";

const RETRY_MS = 1_000;

/** Whether only a raise can explain the start revision. */
export function isFarAhead(
  { watch }: WatchContext,
  { startRevision }: { readonly startRevision: number },
): boolean {
  return startRevision - watch.revision > BUMP_REVISION && !isNeverReached(startRevision);
}

/** The streams for which `endForeignWatchers` is running. */
const checkedStreams = new WeakSet<WatchStream>();

/**
 * Cancels the watchers of the stream that are still far ahead after a linearizable read. Without that read, this member might
 * only lack a raise that the client has seen elsewhere. While the read fails, the watchers wait.
 */
export async function endForeignWatchers(
  context: WatchContext,
  stream: WatchStream,
): Promise<void> {
  if (checkedStreams.has(stream)) return;
  checkedStreams.add(stream);
  for (;;) {
    // A watcher that is created during the read may know a later raise, so it waits for the next read.
    const suspects = [...stream.watchers.values()].filter((one) => isFarAhead(context, one));
    if (suspects.length === 0) break;
    if (await tryCatchUp(context)) {
      for (const watcher of suspects)
        if (isFarAhead(context, watcher)) context.watch.endAsCompacted(watcher);
    } else await sleep(RETRY_MS, null, { ref: false });
  }
  checkedStreams.delete(stream);
}

/** Returns whether this member now has all that was acknowledged before the call, also by a cluster that this one follows. */
async function tryCatchUp(context: WatchContext): Promise<boolean> {
  const { replica } = context;
  const wasFollowing = replica.machine.following.isActive;
  try {
    if (wasFollowing) await context.freshness.confirm();
    await linearize(replica);
  } catch {
    return false;
  }
  return wasFollowing || !replica.machine.following.isActive;
}
