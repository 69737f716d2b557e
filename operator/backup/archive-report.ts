/** The report that the archiver's pod serves at `/status`, and that `quorate archive status` prints. */
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";
import type { LeftBehind } from "../../src/backup/succession.ts";
import type { Difference } from "../../src/backup/transfer/result.ts";
import {
  BOOLEAN,
  type Rule,
  STRING,
  arrayOf,
  nullable,
  object,
  optional,
} from "../../src/client/check.ts";
import { NUMBER, parsePodReport } from "../members/pod-report.ts";

export type ArchiveReport = Omit<ArchiveStatus, "index" | "kept" | "keptSnapshot">;

const LEFT_BEHIND = object<LeftBehind>({
  clusterID: STRING,
  time: STRING,
  revision: NUMBER,
  key: optional(STRING),
  storedBytes: optional(NUMBER),
  afterDismissal: optional(BOOLEAN),
});

/** Any field may be absent, except `restorableTo`, by which a report is recognized. */
const REPORT: Rule<Partial<ArchiveReport>> = object<Partial<ArchiveReport>>({
  restorableFrom: nullable(STRING),
  restorableTo: (value) => (value === null ? null : STRING(value)),
  revision: nullable(NUMBER),
  lagSeconds: nullable(NUMBER),
  gaps: nullable(arrayOf(object<ArchiveReport["gaps"][number]>({ from: STRING, to: STRING }))),
  provedAt: nullable(STRING),
  leftBehind: nullable(arrayOf(LEFT_BEHIND)),
  difference: optional(object<Difference>({ time: STRING, members: arrayOf(STRING) })),
  problem: nullable(
    object<NonNullable<ArchiveReport["problem"]>>({ reason: STRING, message: STRING }),
  ),
});

/** Parses a report. Throws an Error if the text is not one. */
export function parseReport(text: string): ArchiveReport {
  const given = parsePodReport(text, REPORT, "the archiver pod");
  return {
    restorableFrom: given.restorableFrom ?? null,
    restorableTo: given.restorableTo ?? null,
    revision: given.revision ?? 0,
    lagSeconds: given.lagSeconds ?? 0,
    gaps: given.gaps ?? [],
    provedAt: given.provedAt ?? null,
    leftBehind: given.leftBehind ?? [],
    ...(given.difference === undefined ? {} : { difference: given.difference }),
    problem: given.problem ?? null,
  };
}
