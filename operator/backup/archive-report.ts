/** The report that the archiver's pod serves at `/status`, and that `quorate archive status` prints. */
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";

export type ArchiveReport = Omit<ArchiveStatus, "index">;

/** Parses a report. Throws an Error if the text is not one. */
export function parseReport(text: string): ArchiveReport {
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== "object" || parsed === null || !("restorableTo" in parsed))
    throw new Error("the archiver pod returned a status that this operator cannot parse");
  const given = parsed as Partial<ArchiveReport>;
  return {
    restorableFrom: given.restorableFrom ?? null,
    restorableTo: given.restorableTo ?? null,
    revision: given.revision ?? 0,
    lagSeconds: given.lagSeconds ?? 0,
    gaps: given.gaps ?? [],
    provedAt: given.provedAt ?? null,
    leftBehind: given.leftBehind ?? [],
    problem: given.problem ?? null,
  };
}
