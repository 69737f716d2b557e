/** Implements `quorate ctl events`, which prints the events that the members have recorded, in the order of time. */
import { columns } from "../../../src/base/columns.ts";
import { localTimeText } from "../../../src/base/time-text.ts";
import type { EventsReport } from "../../../src/reports/events-report.ts";
import * as flag from "../../../src/process/flag.ts";
import { command, type CtlCommand } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

export const EVENTS_COMMAND: CtlCommand = command({
  words: "events",
  help: "prints what has happened to the members: elections, slow disks, stalls, failed calls",
  flags: {
    since: momentFlag("since", "24h", "omit the events that ended before this time"),
    limit: flag.integer(200, "print at most this many of the newest events; 0 means no limit", {
      min: 0,
      max: 1_000_000,
    }),
  },
  formats: REPORT_FORMATS,
  misuse: "events command does not take arguments",
  run: async (ctl) => {
    const { readEvents } = await import("../../../src/reports/events.ts");
    const { since: sinceUnixMs, limit } = ctl.flags;
    const report = await readEvents(await ctl.client(), { sinceUnixMs, limit });
    showReport(ctl, report, (width) => table(report, width));
    // `vitals` has one item for each member that has answered.
    if (report.vitals.length === 0)
      throw new CtlError(Exit.error, "could not get events from any member");
    if (report.more && ctl.format === "simple")
      ctl.warn("Older events are not shown. To see all, add --limit=0.");
  },
});

function table({ events, vitals }: EventsReport, width: number | null): string {
  if (events.length === 0) return vitals.length === 0 ? "" : "No events in this time.\n";
  // Times in the current year are printed without the year.
  const thisYearPrefix = localTimeText(Date.now()).slice(0, "YYYY-".length);
  const rows = events.map(({ unixMs, member, severity, text }) => [
    localTimeText(unixMs).replace(thisYearPrefix, ""),
    member,
    severity,
    text,
  ]);
  return columns(["TIME", "MEMBER", "SEVERITY", "EVENT"], rows, width);
}
