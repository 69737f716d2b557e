/** Formats the result of a one-time archive command for a terminal. A pipe gets JSON instead. */
import { dirname } from "node:path/posix";
import { columns, size } from "../../../src/base/columns.ts";
import type { ListResult, TransferResult } from "../../../src/backup/transfer/result.ts";
import type { KeptHistory, KeptSnapshot } from "../../../src/backup/archiver/kept.ts";
import type { ArchiveStatus } from "../../../src/backup/archiver/state.ts";

export function outcomeText(outcome: TransferResult | ArchiveStatus): string {
  if (!("kind" in outcome)) return statusText(outcome);
  if (outcome.kind === "archiveVerify") {
    const { bases, segments, gaps } = outcome;
    const counts = `Snapshots: ${bases}. Segments of the log: ${segments}.`;
    return [`Nothing is damaged. ${counts}`, ...gapLines(gaps)].join("\n");
  }
  if (outcome.kind === "archiveFetch")
    return `Fetched ${outcome.base}${outcome.log === undefined ? "" : ` and ${outcome.log}`}.`;
  if (outcome.kind === "list") return listText(outcome);
  if (outcome.kind === "archiveProve")
    return `The archive has the same data as the cluster at revision ${outcome.revision}.`;
  return JSON.stringify(outcome);
}

function listText({ sources, broken }: ListResult): string {
  const rows = sources.map(({ type, cluster, from, to, revision, storedBytes, flags, problem }) => [
    `${type}${problem === null ? "" : " (!)"}`,
    ...[cluster, from, to, revision].map((cell) => `${cell ?? "-"}`),
    size(storedBytes),
    flags.join(" "),
  ]);
  const notes = sources.flatMap(({ flags, gaps, problem, dismissal }) =>
    [
      ...(problem === null ? [] : [`(!) ${problem}`]),
      ...gapLines(gaps),
      ...(dismissal === undefined ? [] : [`Kept beyond the window. ${dismissalText(dismissal)}`]),
    ].map((note) => `${flags.join(" ")}: ${note}`),
  );
  // The table is not wrapped, so that the flags can be copied.
  const table =
    rows.length === 0
      ? "There is no archive and no complete backup."
      : columns(
          ["TYPE", "CLUSTER", "FROM", "TO", "REVISION", "SIZE", "RESTORE WITH"],
          rows,
          null,
        ).trimEnd();
  return [table, ...notes, ...broken].join("\n");
}

function statusText(status: ArchiveStatus): string {
  const { restorableFrom, restorableTo, revision, gaps, provedAt, problem } = status;
  return [
    restorableFrom === null || restorableTo === null
      ? "Nothing can be restored: the archive has no snapshot with the log after it."
      : `Restorable from ${restorableFrom} to ${restorableTo}, revision ${revision}.`,
    ...gapLines(gaps),
    ...(status.kept ?? []).map(keptText),
    ...(status.keptSnapshot === undefined ? [] : [snapshotText(status.keptSnapshot)]),
    provedAt === null ? "Never proved." : `Last proved at ${provedAt}.`,
    ...(problem === null ? [] : [`Problem: ${problem.message}`]),
  ].join("\n");
}

function keptText(kept: KeptHistory): string {
  const { clusterID, time, revision, storedBytes, reason, flags, dismissal } = kept;
  const data = `the data of the cluster ${clusterID}, which ends at ${time}`;
  const why = {
    leftBehind: `No cluster has continued ${data} with revision ${revision}.`,
    succeeded: `A later cluster has taken over from ${data} with revision ${revision}.`,
    unreadable: `The archive cannot restore ${data}: a snapshot or its log is missing or damaged.`,
  }[reason];
  const restore =
    flags.length === 0
      ? ""
      : ` To restore it, run 'quorate archive fetch' with ${flags.join(" ")}.`;
  return `${why} It is kept, and takes ${size(storedBytes)}.${restore} ${dismissalText(dismissal)}`;
}

function snapshotText({ time, revision, key, storedBytes }: KeptSnapshot): string {
  return `The last snapshot that a second member has confirmed is from ${time}, with revision ${revision}. It is kept until a newer one is confirmed, and takes ${size(storedBytes)}. To restore it, run 'quorate archive fetch' with --key=${key}. To delete it, remove the folder ${dirname(key)} from the store.`;
}

function dismissalText(dismissal: string): string {
  return `To let it expire, run the archiver with --dismiss=${dismissal}`;
}

function gapLines(gaps: ArchiveStatus["gaps"]): string[] {
  return gaps.map(({ from, to }) => `Not restorable from ${from} to ${to}.`);
}
