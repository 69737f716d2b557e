/** Declares the commands that manage configuration. Each loads its code when it runs. */
import { command } from "../context.ts";
import { REPORT_FORMATS } from "../report.ts";
import { EXPORT_COMMAND } from "./export-command.ts";
import { APPLY_FLAGS, DIFF_FLAGS } from "./flags.ts";

export const CONFIG_COMMANDS = [
  EXPORT_COMMAND,
  command({
    words: "diff",
    usage: "PREFIX [SOURCE]",
    bytesFrom: 0,
    help: "compares the keys under a prefix with a document, a folder, a past revision, a snapshot, or another cluster; exits with 1 if they differ",
    misuse: "diff needs a prefix, and can take a document or a folder",
    flags: DIFF_FLAGS,
    formats: REPORT_FORMATS,
    // A snapshot is unpacked in a temporary folder.
    atSignal: "cleansUp",
    errorCodeMin: 2,
    run: async (ctl, [prefix, source]) =>
      await (await import("./diff.ts")).diff(ctl, prefix, source ?? null),
  }),
  command({
    words: "apply",
    usage: "PREFIX SOURCE",
    bytesFrom: 0,
    help: "writes the keys of a document or a folder that differ, in one transaction; shows its plan first; if SOURCE is -, reads standard input",
    misuse: "apply needs two arguments: a prefix, and a document or a folder",
    flags: APPLY_FLAGS,
    formats: REPORT_FORMATS,
    // After a signal, the command says what it has written, and how to take that back.
    atSignal: "cleansUp",
    run: async (ctl, [prefix, source]) =>
      await (await import("./apply.ts")).apply(ctl, prefix, source),
  }),
];
