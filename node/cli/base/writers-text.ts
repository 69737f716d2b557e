/** Formats the table of the clients that write the most. */
import { age, columns, size } from "../../../src/base/columns.ts";
import {
  busiestWriters,
  prefixTextOf,
  rejectedText,
  type WritersReport,
} from "../../../src/reports/writers-report.ts";

/** Returns the table, or an empty string if no client has written. */
export function writersText({ writers, windowMs }: WritersReport, width: number | null): string {
  if (writers.length === 0) return "";
  const shown = busiestWriters(writers);
  const hasRejected = shown.some(({ rejectedPerSecond }) => rejectedPerSecond > 0);
  const rates = ["WRITES/s", "BYTES/s", ...(hasRejected ? ["REJECTED"] : [])];
  return columns(
    [`CLIENT (LAST ${age(windowMs)})`, "WRITES TO", ...rates, "MEMBERS"],
    shown.map((writer) => [
      writer.client,
      prefixTextOf(writer),
      writer.writesPerSecond < 0.1 ? "<0.1" : writer.writesPerSecond.toFixed(1),
      size(Math.round(writer.bytesPerSecond)),
      ...(hasRejected ? [rejectedText(writer)] : []),
      writer.members.join(","),
    ]),
    width,
  );
}
