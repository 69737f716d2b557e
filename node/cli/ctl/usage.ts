/** The command usage. */
import { readUsage } from "../../../src/reports/usage.ts";
import * as flag from "../../../src/process/flag.ts";
import { USAGE_FLAGS, usageOptions, usageText } from "../base/usage-text.ts";
import { command, type CtlCommand } from "./context.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

export const USAGE_COMMAND: CtlCommand = command({
  words: "usage",
  usage: "[PREFIX]",
  help: "shows what fills the store, what grows, and what is written most",
  misuse: "usage takes at most one prefix",
  formats: REPORT_FORMATS,
  flags: {
    ...USAGE_FLAGS,
    since: momentFlag("since", "24h", "measures the growth from this time"),
    wait: flag.boolean(false, "waits for a long count, instead of showing an earlier one"),
  },
  async run(ctl, [prefix]) {
    const { since: sinceUnixMs, wait } = ctl.flags;
    const options = { ...usageOptions(ctl.flags, prefix), sinceUnixMs, wait };
    const report = await readUsage(await ctl.client(), { ...options, signal: ctl.io.signal });
    showReport(ctl, report, (width) => usageText(report, width));
  },
});
