/** Implements `quorate ctl usage`, which shows what fills the store. */
import { whyCallFailed } from "../../../src/reports/members.ts";
import { readUsage } from "../../../src/reports/usage.ts";
import type { WritersReport } from "../../../src/reports/writers-report.ts";
import { readWriters } from "../../../src/reports/writers.ts";
import * as flag from "../../../src/process/flag.ts";
import { USAGE_FLAGS, usageOptions, usageText } from "../base/usage-text.ts";
import { writersText } from "../base/writers-text.ts";
import { command, type CtlCommand } from "./context.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

export const USAGE_COMMAND: CtlCommand = command({
  words: "usage",
  usage: "[PREFIX]",
  bytesFrom: 0,
  help: "shows which keys use the store's space, how they grow, and which clients write the most",
  misuse: "usage takes at most one prefix",
  formats: REPORT_FORMATS,
  flags: {
    ...USAGE_FLAGS,
    since: momentFlag("since", "24h", "measure growth since this time"),
    wait: flag.boolean(
      false,
      "wait for the current count even if it takes long, instead of showing an earlier count",
    ),
  },
  async run(ctl, [prefix]) {
    const { since: sinceUnixMs, wait } = ctl.flags;
    const options = { ...usageOptions(ctl.flags, prefix), sinceUnixMs, wait };
    const client = await ctl.client();
    const [usage, writersReport] = await Promise.all([
      readUsage(client, { ...options, signal: ctl.io.signal }),
      readWriters(client, { prefix: options.prefix }).catch(failedWritersReport),
    ]);
    const { writers, windowMs: writersWindowMs } = writersReport;
    const report = {
      ...usage,
      writers,
      writersWindowMs,
      gaps: [...usage.gaps, ...writersReport.gaps],
    };
    showReport(ctl, report, (width) => usageText(usage, width, writersText(writersReport, width)));
  },
});

/** Lets the command show the usage without the writers. */
function failedWritersReport(thrown: unknown): WritersReport {
  const gaps = [`Could not get the list of writers: ${whyCallFailed(thrown)}.`];
  return { writers: [], windowMs: 0, fullInMs: null, limits: [], gaps };
}
