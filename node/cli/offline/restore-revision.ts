/** Reads the flags with which `snapshot restore` raises the revision, and says when they may not be enough. */
import { BUMP_REVISION, minRevisionAt } from "../../../src/api/bump-revision.ts";
import { REVISION_LIMIT } from "../../../src/base/revision-limit.ts";
import { parseTime, timeText } from "../../../src/base/time-text.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { usageError } from "./command.ts";
import type { RESTORE_FLAGS } from "./restore-flags.ts";

/** How old the time in --min-revision may be without a warning. The user needs a moment to type the command. */
const FRESH_MS = 60_000;

/** The new revision is the higher of the two results. All older revisions are compacted. */
export interface Raise {
  /** Added to the old revision. */
  readonly bump: number;
  readonly minRevision: number | null;
}

/** Returns null if the revision stays as it is. */
export function raiseOf(
  flags: FlagValues<typeof RESTORE_FLAGS>,
  memberCount: number,
  unixMs: number,
): Raise | null {
  const { "bump-revision": bump, "min-revision": minimum, "mark-compacted": compacts } = flags;
  if (minimum !== null)
    return { bump: bump ?? BUMP_REVISION, minRevision: parseMinimum(minimum, memberCount, unixMs) };
  if (bump === null || bump === 0) {
    if (compacts) throw usageError("--mark-compacted needs --bump-revision above 0: add it");
    return null;
  }
  if (!compacts) throw usageError("--bump-revision needs --mark-compacted: add it");
  return { bump, minRevision: null };
}

function parseMinimum(text: string, memberCount: number, unixMs: number): number {
  if (text === "now") {
    if (memberCount === 1) return minRevisionAt(unixMs);
    throw usageError(
      `--min-revision=now would give each member another revision: pass --min-revision=${timeText(unixMs)} for all of them`,
    );
  }
  if (/^\d{4}-/.test(text)) return minRevisionAt(parseTime("--min-revision", text));
  if (/^\d+$/.test(text) && Number(text) < REVISION_LIMIT) return Number(text);
  throw usageError(
    `--min-revision=${text} must be 'now', a time such as ${timeText(unixMs)}, or a revision below ${REVISION_LIMIT}`,
  );
}

/**
 * Returns a warning if this restore, which began at `unixMs` and has ended at `revision`, or the next one may lower the revision.
 */
export function raiseWarning(raise: Raise | null, revision: number, unixMs: number): string | null {
  if (raise === null) return null;
  if (raise.minRevision === null)
    return `If the cluster was restored, recovered, or promoted after this data was saved, clients have seen higher revisions.\nIn that case, restore all members with --min-revision=${timeText(unixMs)} instead.`;
  if (revision < minRevisionAt(unixMs - FRESH_MS))
    return `This revision is lower than the current time accounts for. That is right only if other members have just been restored with the same --min-revision.\nIf you have used the value for an earlier restore, clients have seen higher revisions: restore all members with --min-revision=${timeText(unixMs)} instead.`;
  return revision > minRevisionAt(unixMs)
    ? `This revision is higher than the current time accounts for. If you restore again soon, use --min-revision=${revision + BUMP_REVISION}.`
    : null;
}
