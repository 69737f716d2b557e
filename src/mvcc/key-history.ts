/** Lists revisions from the index: either all changes of one key, or the retained revision of every key. */
import { type Key, successor } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { anySlot } from "./hash.ts";
import { type Generation, retainedAt, SUB_MAX, versionAt } from "./key-index.ts";
import { onlyPut } from "./leaf-slot.ts";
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
  // The index may have revisions that must not be listed: those of a write in progress, above `revision`, and those that a
  // running compaction is about to remove. So the walk begins no higher than `revision` and no lower than `compactRevision`, and
  // ends with the first change at or below `compactRevision`.
  const last = Math.max(Math.min(before - 1, revision), compactRevision);
  index.visit(key, successor(key), (leaf, slot) => {
    for (const change of changesUpTo(key, leaf.historyAt(slot) ?? onlyPut(leaf, slot), last)) {
      // A compaction keeps that last change if it is a put, or a deletion at exactly the compact revision.
      const isRetained = change.version !== null || change.main >= compactRevision;
      if (isRetained && change.main < before) changes.push(change);
      if (change.main <= compactRevision || changes.length >= count) break;
    }
    return false;
  });
  return changes;
}

/**
 * For each key, visits the one revision at or below `main` that a compaction at `main` would keep. Runs in slices and pins
 * nothing, so it may miss revisions that another compaction removes meanwhile. Resolves with false if the store was closed before
 * the end.
 */
export async function forEachRevisionAt(
  core: Core,
  main: number,
  visit: (revision: number) => void,
): Promise<boolean> {
  await anySlot(core, (leaf, slot) => {
    const history = leaf.historyAt(slot);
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
  for (let life: Generation | null = newest; life !== null; life = life.older) {
    for (let at = life.search(upTo, SUB_MAX); at >= 0; at = life.search(upTo, SUB_MAX)) {
      const main = life.mains[at] as number;
      yield { main, version: versionAt(key, life, main, SUB_MAX) };
      upTo = main - 1;
    }
  }
}
