/** The table of the clients that write most. */
import { age, columns, size } from "../../../src/base/columns.ts";
import {
  busiestWriters,
  placeOf,
  type WritersReport,
} from "../../../src/reports/writers-report.ts";

/** Empty if no client has written. */
export function writersText({ writers, windowMs }: WritersReport, width: number | null): string {
  if (writers.length === 0) return "";
  return columns(
    [`CLIENT (LAST ${age(windowMs)})`, "WRITES TO", "WRITES/s", "BYTES/s", "MEMBERS"],
    busiestWriters(writers).map((writer) => [
      writer.client,
      placeOf(writer),
      writer.writesPerSecond < 0.1 ? "<0.1" : writer.writesPerSecond.toFixed(1),
      size(Math.round(writer.bytesPerSecond)),
      writer.members.join(","),
    ]),
    width,
  );
}
