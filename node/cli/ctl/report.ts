/** Shared by the commands of `quorate ctl` that print a report of `src/reports`: their common flags, and the printing. */
import { columnsOf, fitText } from "../../../src/base/terminal-text.ts";
import { parseMoment } from "../../../src/reports/moment.ts";
import type { Report } from "../../../src/reports/report.ts";
import * as flag from "../../../src/process/flag.ts";
import type { Context } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import type { Format } from "./globals.ts";

export const REPORT_FORMATS: readonly Format[] = ["simple", "json"];

/** Declares a flag for a time in the past. Its value is in milliseconds since 1970. */
export function momentFlag<Default extends string | null>(
  name: string,
  initial: Default,
  help: string,
): flag.Flag<number | flag.OrNull<flag.OrNull<Default>>> {
  const text = flag.text(
    initial,
    `${help}; TIME is an age (90m, 7d), a time of day (03:12), or an RFC 3339 timestamp`,
    {
      placeholder: "TIME",
    },
  );
  return flag.map(text, (given) => {
    try {
      return parseMoment(`--${name}`, given, Date.now());
    } catch (thrown) {
      throw new CtlError(Exit.badFeature, messageOf(thrown));
    }
  });
}

/**
 * Prints a report as text or as JSON. `formatText` gets the terminal's width, which is null if there is no terminal. The report's
 * gaps (notes on what could not be seen) go to standard error, so that the text can be piped.
 */
export function showReport(
  ctl: Context,
  report: Report,
  formatText: (width: number | null) => string,
): void {
  ctl.show({
    simple: () => formatText(columnsOf(ctl.io.stdout)),
    json: () => JSON.stringify(report),
  });
  if (ctl.format !== "simple") return;
  for (const gap of report.gaps) ctl.warn(fitText(`Note: ${gap}`, columnsOf(ctl.io.stderr)));
}
