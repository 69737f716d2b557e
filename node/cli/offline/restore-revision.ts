/** Decides how far `snapshot restore` raises the revision, and says when that may not be enough. */
import { BUMP_REVISION, minRevisionAt } from "../../../src/api/bump-revision.ts";
import { usageError } from "../../../src/base/errors.ts";
import { REVISION_LIMIT } from "../../../src/base/revision-limit.ts";
import { parseTime, timeText } from "../../../src/base/time-text.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import type { Raise, RequestedRaise } from "../../server/restore/raise.ts";
import type { RESTORE_FLAGS } from "./restore-flags.ts";

/** How old the time in --min-revision may be without a warning. The user needs a moment to type the command. */
const FRESH_MS = 60_000;
/** An older time is probably left from an earlier restore. */
const AGE_MS_MAX = 3_600_000;

/** Returns null if the revision stays as it is. */
export function raiseOf(
  flags: FlagValues<typeof RESTORE_FLAGS>,
  memberCount: number,
  unixMs: number,
): RequestedRaise | null {
  const { "bump-revision": bump, "min-revision": minimum, "mark-compacted": compacts } = flags;
  if (flags.follow !== null || flags["keep-revision"]) {
    const raising = (["min-revision", "bump-revision", "mark-compacted"] as const).find(
      (name) => flags[name] !== null && flags[name] !== false,
    );
    if (raising === undefined) return null;
    const keeping = flags.follow === null ? "--keep-revision" : "--follow";
    throw usageError(
      `${keeping} requires the snapshot to be restored unchanged: remove --${raising}`,
    );
  }
  if (minimum === null && actsAsEtcdTool()) return etcdRaise(bump ?? 0, compacts);
  if (minimum !== null && /^\d+$/.test(minimum) && Number(minimum) < REVISION_LIMIT)
    return { bump: bump ?? BUMP_REVISION, minRevision: Number(minimum) };
  const minRevision = minRevisionAt(timeOf(minimum ?? "now", memberCount, unixMs));
  return bump === null
    ? { bump: BUMP_REVISION, minRevision, followsTime: true }
    : { bump, minRevision };
}

/** etcd's programs raise the revision only if they get both flags. */
function etcdRaise(bump: number, compacts: boolean): Raise | null {
  if (bump > 0 !== compacts)
    throw usageError("--mark-compacted required if --bump-revision > 0, and only then");
  return compacts ? { bump, minRevision: null } : null;
}

function timeOf(text: string, memberCount: number, unixMs: number): number {
  if (text === "now") {
    if (memberCount === 1) return unixMs;
    throw usageError(
      `the revision must rise above all that clients have seen, and to the same value on each member: pass --min-revision=${timeText(unixMs)} for all of them`,
    );
  }
  if (!/^\d{4}-/.test(text))
    throw usageError(
      `--min-revision=${text} must be 'now', a time such as ${timeText(unixMs)}, or a revision below ${REVISION_LIMIT}`,
    );
  const givenMs = parseTime("--min-revision", text);
  // The time may be left from an earlier restore. A single member has no others to agree with.
  if (memberCount === 1) return Math.max(givenMs, unixMs);
  if (givenMs >= unixMs - AGE_MS_MAX) return givenMs;
  throw usageError(
    `--min-revision=${text} is more than an hour old, so clients may have seen higher revisions: restore all members with --min-revision=${timeText(unixMs)}. If other members have just been restored with the old time, pass --min-revision=${minRevisionAt(givenMs)}`,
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
