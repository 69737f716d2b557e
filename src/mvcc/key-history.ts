/**
 * Lists revisions from the index of keys, without reading any record. `pastChanges` lists the changes of one key, for the
 * `history` command. `forEachRevisionAt` lists one revision of every key, so that a member knows for which old revisions it must
 * still keep the time and the user.
 */
import { type Key, successor } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { anySlot } from "./hash.ts";
import { type Generation, retainedAt, SUB_MAX, versionAt } from "./key-index.ts";
import { generationOfOnlyPut } from "./leaf-slot.ts";
import type { Version } from "./version.ts";

export interface PastChange {
  readonly main: number;
  /** Null for a deletion. */
  readonly version: Version | null;
}

/**
 * Returns at most `count` changes of the key below the revision `before`, the newest first. To read their records, pin the
 * compact revision, so that no compaction removes them.
 */
export function pastChanges(core: Core, key: Key, before: number, count: number): PastChange[] {
  const { index, revision, compactRevision } = core;
  const changes: PastChange[] = [];
  // The walk goes from new to old, and must skip two kinds of changes that the index may have:
  // - Those of a write in progress, which are above `revision`.
  // - Those that a running compaction is about to remove: all that are older than the newest change at or below
  //   `compactRevision`. To recognize that change, the walk never starts below `compactRevision`, even if `before` is lower.
  const startMain = Math.max(Math.min(before - 1, revision), compactRevision);
  index.visit(key, successor(key), (leaf, slot) => {
    const history = leaf.historyAt(slot) ?? generationOfOnlyPut(leaf, slot);
    for (const change of changesUpTo(key, history, startMain)) {
      // A deletion below `compactRevision` is removed even if it is the newest change there.
      const isRetained = change.version !== null || change.main >= compactRevision;
      if (isRetained && change.main < before) changes.push(change);
      if (change.main <= compactRevision || changes.length >= count) break;
    }
    return false;
  });
  return changes;
}

/**
 * For each key, visits the one revision at or below `main` that a compaction at `main` would keep. Yields to the event loop now
 * and then, and pins nothing, so it may miss revisions that a compaction removes meanwhile. Resolves with false if the store was
 * closed before the end.
 */
export async function forEachRevisionAt(
  core: Core,
  main: number,
  visit: (revision: number) => void,
): Promise<boolean> {
  // `anySlot` calls back for every key, until the callback returns true.
  await anySlot(core, (leaf, slot) => {
    const history = leaf.historyAt(slot);
    // A key without a history has only one revision, which is in the leaf itself.
    const kept = history === null ? null : retainedAt(history, main);
    const revision = history === null ? leaf.mains[slot] : kept?.generation.mains[kept.at];
    if (revision !== undefined && revision <= main) visit(revision);
    return core.closed;
  });
  return !core.closed;
}

/** Yields the key's changes from the main revision `last` downward, one for each main revision. */
function* changesUpTo(key: Key, newest: Generation, last: number): Generator<PastChange> {
  let upTo = last;
  let generation: Generation | null = newest;
  while (generation !== null) {
    let at = generation.search(upTo, SUB_MAX);
    while (at >= 0) {
      const main = generation.mains[at] as number;
      yield { main, version: versionAt(key, generation, main, SUB_MAX) };
      upTo = main - 1;
      at = generation.search(upTo, SUB_MAX);
    }
    generation = generation.older;
  }
}
