/** Implements `quorate ctl doctor`, which diagnoses a cluster and prints the findings. */
import { writeFile } from "node:fs/promises";
import { fitText } from "../../../src/base/terminal-text.ts";
import { localTimeText } from "../../../src/base/time-text.ts";
import type { Finding } from "../../../src/reports/doctor-report.ts";
import type { Report } from "../../../src/reports/report.ts";
import * as flag from "../../../src/process/flag.ts";
import { QUORATE_VERSION } from "../../base/runtime/version.ts";
import { type Context, command, type CtlCommand } from "./context.ts";
import { badArgs, CtlError, Exit, fileMessage } from "./exit.ts";
import { tlsOf } from "./globals.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

const INDENT = " ".repeat("PROBLEM  ".length);

const FLAGS = {
  since: momentFlag("since", "24h", "examine the period since this time"),
  quick: flag.boolean(
    false,
    "do not compare the members' data; the comparison makes each member read its store",
  ),
  full: flag.boolean(
    false,
    "also compare stores larger than 1 GiB, and scan the keys of an etcd that is nearly full",
  ),
  report: flag.text(
    null,
    "also write the findings and their evidence to this file, without keys or values",
    {
      placeholder: "FILE",
    },
  ),
  disk: flag.text(null, "test the disk that holds this directory, instead of examining a cluster", {
    placeholder: "DIR",
  }),
};

type Diagnosis = Report & { readonly findings: readonly Finding[] };

export const DOCTOR_COMMAND: CtlCommand = command({
  words: "doctor",
  help: "reports current and past problems, with their causes and remedies; exits with 1 if it finds a problem",
  flags: FLAGS,
  formats: REPORT_FORMATS,
  misuse: "doctor takes no arguments",
  run: async (ctl) => {
    const { report: file, disk } = ctl.flags;
    if (file === "" || disk === "") throw badArgs(`--${file === "" ? "report" : "disk"} is empty`);
    if (ctl.flags.quick && ctl.flags.full) throw badArgs("use either --quick or --full");
    const { diagnosis, shareable } = await (disk === null
      ? examineCluster(ctl)
      : examineDisk(ctl, disk));
    showReport(ctl, diagnosis, (width) => findingsText(diagnosis.findings, Date.now(), width));
    if (file !== null) await writeReport(file, shareable);
    const hasProblem = diagnosis.findings.some(({ severity }) => severity === "problem");
    return hasProblem ? Exit.error : Exit.success;
  },
});

interface Examined {
  readonly diagnosis: Diagnosis;
  /** The version that --report writes, which has no keys or values. */
  readonly shareable: Diagnosis;
}

async function examineCluster(ctl: Context<typeof FLAGS>): Promise<Examined> {
  const { examine } = await import("../../../src/reports/doctor.ts");
  return await examine(await ctl.client(), {
    sinceUnixMs: ctl.flags.since,
    depth: depthOf(ctl),
    tls: tlsOf(ctl.flags, await ctl.endpoints()),
    signal: ctl.io.signal,
  });
}

function depthOf({ flags }: Context<typeof FLAGS>): "quick" | "usual" | "full" {
  if (flags.quick) return "quick";
  return flags.full ? "full" : "usual";
}

async function examineDisk(ctl: Context, directory: string): Promise<Examined> {
  const { diagnoseDisk } = await import("../../../src/reports/doctor/disk.ts");
  const diagnosis = await diagnoseDisk(directory, ctl.io.signal);
  return { diagnosis, shareable: diagnosis };
}

async function writeReport(file: string, shareable: Diagnosis): Promise<void> {
  const text = JSON.stringify({ quorate: QUORATE_VERSION, ...shareable }, null, 1);
  await writeFile(file, `${text}\n`, { mode: 0o600 }).catch((thrown: unknown) => {
    throw new CtlError(Exit.error, `the report was not written: ${fileMessage(thrown)}`);
  });
}

/** A paragraph for each finding. */
export function findingsText(
  findings: readonly Finding[],
  nowMs: number,
  width: number | null,
): string {
  // The summary is no all-clear if there are other findings.
  const summaryLabel = findings.every(({ severity }) => severity === "ok") ? "ok" : "checked";
  const paragraphs = findings.map((finding) => {
    const { severity, cause, effect, remedy } = finding;
    const okLabel = finding.kind === "setAside" ? "note" : summaryLabel;
    const when = severity === "ok" ? "" : `${whenText(finding, nowMs)}: `;
    const lines = [
      (severity === "ok" ? okLabel : severity).toUpperCase().padEnd(INDENT.length) +
        when +
        cause.replaceAll("\n", `\n${INDENT}  `),
      ...(effect === "" ? [] : [`${INDENT}Effect: ${effect}`]),
      ...(remedy === "" ? [] : [`${INDENT}Remedy: ${remedy}`]),
    ];
    const [first = "", ...rest] = lines.join("\n").split("\n");
    // A command that is wrapped cannot be pasted.
    if (finding.kind === "setAside") return `${[fitText(first, width), ...rest].join("\n")}\n`;
    return `${fitText(lines.join("\n"), width)}\n`;
  });
  return paragraphs.join("\n");
}

/** Formats the time of a finding in local time, so that `--since` accepts it. Includes the date unless it is today. */
function whenText({ unixMs, isOngoing }: Finding, nowMs: number): string {
  if (unixMs === null) return "now";
  const [day, time] = localTimeText(unixMs).split("T");
  const isToday = localTimeText(nowMs).startsWith(`${day}T`);
  return `${isOngoing ? "since " : ""}${isToday ? "" : `${day} `}${time}`;
}
