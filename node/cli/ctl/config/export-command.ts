/** Declares `quorate ctl export`. It is a frequent command, unlike `diff`, which needs the whole store for a snapshot. */
import { command } from "../context.ts";
import { REPORT_FORMATS } from "../report.ts";
import { EXPORT_FLAGS } from "./flags.ts";

export const EXPORT_COMMAND = command({
  words: "export",
  usage: "PREFIX [TARGET]",
  bytesFrom: 0,
  help: "writes the keys under a prefix to a YAML or JSON document, or to a new folder; without TARGET, prints the document",
  misuse: "export needs a prefix, and can take a file or a folder to create",
  flags: EXPORT_FLAGS,
  formats: REPORT_FORMATS,
  atSignal: "cleansUp",
  run: async (ctl, [prefix, target]) =>
    await (await import("./export.ts")).exportKeys(ctl, prefix, target ?? "-"),
});
