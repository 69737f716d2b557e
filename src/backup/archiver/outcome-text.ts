/** Formats the result of a one-time archive command for a terminal. A pipe gets JSON instead. */
import type { TransferResult } from "../transfer/result.ts";
import type { ArchiveStatus } from "./state.ts";

export function outcomeText(outcome: TransferResult | ArchiveStatus): string {
  if (!("kind" in outcome)) return statusText(outcome);
  if (outcome.kind === "archiveVerify") {
    const { bases, segments, gaps } = outcome;
    const counts = `Snapshots: ${bases}. Segments of the log: ${segments}.`;
    return [`Nothing is damaged. ${counts}`, ...gapLines(gaps)].join("\n");
  }
  if (outcome.kind === "archiveFetch") return `Fetched ${outcome.base} and ${outcome.log}.`;
  if (outcome.kind === "archiveProve")
    return `The archive has the same data as the cluster at revision ${outcome.revision}.`;
  return JSON.stringify(outcome);
}

function statusText(status: ArchiveStatus): string {
  const { restorableFrom, restorableTo, revision, gaps, provedAt, problem } = status;
  return [
    restorableFrom === null || restorableTo === null
      ? "Nothing can be restored: the archive has no snapshot with the log after it."
      : `Restorable from ${restorableFrom} to ${restorableTo}, revision ${revision}.`,
    ...gapLines(gaps),
    provedAt === null ? "Never proved." : `Last proved at ${provedAt}.`,
    ...(problem === null ? [] : [`Problem: ${problem.message}`]),
  ].join("\n");
}

function gapLines(gaps: ArchiveStatus["gaps"]): string[] {
  return gaps.map(({ from, to }) => `Not restorable from ${from} to ${to}.`);
}
