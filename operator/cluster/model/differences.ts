/** Lists the differences between members that backups and the archive have seen when they chose the member to copy. Pure. */
import type { SeenDifference } from "../../api/gen/types.ts";
import { digestOf } from "../../base/digest.ts";
import type { ObservedState } from "./observed-state.ts";

export interface ReportedDifference {
  /** Identifies the report. Its time is from another machine's clock, so it is never compared with other times. */
  readonly id: string;
  readonly message: string;
}

export function reportedDifferences({ backups, archive }: ObservedState): ReportedDifference[] {
  const report = (reporter: string, seen: SeenDifference | undefined): ReportedDifference[] =>
    seen === undefined
      ? []
      : [
          {
            id: digestOf([reporter, seen.time]).slice(0, 10),
            message: `${reporter} has found that the data of ${seen.members.join(" and ")} differs from that of other members`,
          },
        ];
  return [
    ...backups.flatMap(({ metadata, status }) =>
      report(`the backup ${metadata.name}`, status?.difference),
    ),
    ...report("the archive", archive?.status.difference),
  ];
}
