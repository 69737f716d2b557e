/** Implements `quorate ctl history`, which shows who changed a key, when, and how. It can also print one version of the key. */
import { CLUSTER_ID, PLACE, STORE } from "../../../src/backup/flags.ts";
import { size } from "../../../src/base/columns.ts";
import { columnsOf, fitText } from "../../../src/base/terminal-text.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type { HistoryPoint, KeyArchive } from "../../../src/reports/archived-changes.ts";
import type { HistoryReport, KeyVersion } from "../../../src/reports/history-report.ts";
import type { Change } from "../../../src/reports/key-changes.ts";
import { shownKey } from "../../../src/reports/report.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command } from "./context.ts";
import { badArgs, CtlError, Exit } from "./exit.ts";
import { keyOf, LITERAL_FLAG, pointOf } from "./past.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

/**
 * Versions from before the last compaction can come from an archive. These flags say where the archive is. In these flags,
 * "store" means the directory or object store that holds the archive.
 */
const ARCHIVE_FLAGS = {
  ...PLACE,
  cluster: {
    ...PLACE.cluster,
    help: "also read the archive with this name, from the store that the flags below describe",
  },
  since: momentFlag("since", "24h", "read the archive back to this time"),
  "cluster-id": {
    ...CLUSTER_ID["cluster-id"],
    help: "read the archive of the cluster with this ID, such as the cluster that a restore has replaced",
  },
  "no-archive": flag.boolean(false, "do not read an archive, even if other flags name one"),
  ...STORE,
};

const FLAGS = {
  at: momentFlag("at", null, "print only the version that the key had at this time"),
  revision: flag.integer(null, "print only the version that the key had at this revision", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER - 1,
  }),
  ...LITERAL_FLAG,
  raw: flag.boolean(
    false,
    "with --at or --revision, print the stored bytes, even if KEY names a Kubernetes object",
  ),
  manifest: flag.boolean(
    false,
    "with --at or --revision, print a manifest for kubectl apply, even if KEY is a plain key",
  ),
  limit: flag.integer(20, "maximum number of versions to list", { min: 1, max: 1_000 }),
  "before-revision": flag.integer(null, "list only the versions before this revision", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
  }),
  "no-diff": flag.boolean(false, "list each version on one line, without its diff"),
  "show-secrets": flag.boolean(false, "show the contents of Kubernetes Secrets"),
  ...ARCHIVE_FLAGS,
};

type Ctl = Context<typeof FLAGS>;

/** For a version without a diff, the value is printed if it has at most this many lines. Otherwise only its size is printed. */
const VALUE_LINES_MAX = 5;
const INDENT = "    ";

export const HISTORY_COMMAND = command({
  words: "history",
  usage: "KEY",
  bytesFrom: 0,
  help: "lists the versions of a key, each with its time, user, and diff, or prints one version",
  misuse: "history needs one argument: a key, or a Kubernetes object as deployments/NAMESPACE/NAME",
  flags: FLAGS,
  formats: REPORT_FORMATS,
  // Reading an archive restores it into a temporary folder, which has to be deleted.
  atSignal: "cleansUp",
  async run(ctl, [name]) {
    const { raw, manifest } = ctl.flags;
    if (raw && manifest) throw badArgs("--raw and --manifest are mutually exclusive: remove one");
    const point = pointOf(ctl.flags);
    if (point === null && (raw || manifest))
      throw badArgs(`--${raw ? "raw" : "manifest"} needs --at or --revision`);
    using archive = await openArchive(ctl);
    const { key, isObject } = await keyOf(ctl, name);
    // Only the flags and the form of KEY decide whether a manifest is printed, never the value's content. Otherwise, a user who
    // pipes the output to `put` could unexpectedly write a manifest in place of the value.
    const asManifest = manifest || (isObject && !raw);
    if (point === null) await list(ctl, key, archive);
    else await printVersion(ctl, key, point, archive, asManifest);
  },
});

async function openArchive({ flags, io }: Ctl): Promise<(KeyArchive & Disposable) | undefined> {
  if (flags["no-archive"]) return undefined;
  if (flags.cluster !== null) {
    const { RestoringArchive } = await import("../offline/key-archive.ts");
    return await RestoringArchive.open(flags, io);
  }
  const names = ["store-dir", "store", "s3-bucket", "path", "cluster-id"] as const;
  const given = names.find((name) => flags[name] !== null);
  if (given !== undefined) throw badArgs(`--${given} needs --cluster, the name of the archive`);
  return undefined;
}

async function list(ctl: Ctl, key: Uint8Array, archive: KeyArchive | undefined): Promise<void> {
  const { flags, io } = ctl;
  const { readHistory } = await import("../../../src/reports/history.ts");
  const report = await readHistory(await ctl.client(), {
    key,
    limit: flags.limit,
    beforeRevision: flags["before-revision"],
    showsSecrets: flags["show-secrets"],
    archive,
    signal: io.signal,
  });
  showReport(ctl, report, (width) =>
    historyText(report, flags["no-diff"] ? "headlines" : "diffs", width),
  );
  if (ctl.format !== "simple") return;
  if (report.nextBeforeRevision !== null)
    ctl.warn(`Older versions: --before-revision=${report.nextBeforeRevision}`);
  // The remaining hints apply only to a list that begins with the key's latest version.
  if (flags["before-revision"] !== null) return;
  const [latest] = report.versions;
  // undo reads only the cluster's store, so it cannot bring back a version that is only in an archive.
  const canUndo = latest?.kind === "deleted" && report.versions[1]?.source === "store";
  if (latest === undefined)
    ctl.warn("history takes one whole key. For deletions under a prefix, use undo with --prefix.");
  else if (canUndo) ctl.warn("The command undo brings this key back.");
}

async function printVersion(
  ctl: Ctl,
  key: Uint8Array,
  point: HistoryPoint,
  archive: KeyArchive | undefined,
  asManifest: boolean,
): Promise<void> {
  const { readVersion } = await import("../../../src/reports/version-at.ts");
  const { describeChanges } = await import("../../../src/reports/history.ts");
  const { signal } = ctl.io;
  const { change, gaps } = await readVersion(await ctl.client(), { key, point, archive, signal });
  const versions = await describeChanges([change], { showsSecrets: ctl.flags["show-secrets"] });
  const report = { key: shownKey(key), versions, nextBeforeRevision: null, gaps };
  // The only other format is JSON, which needs no text.
  if (ctl.format !== "simple") return showReport(ctl, report, () => "");
  const output = await outputOf(ctl, change, versions[0]?.value ?? null, asManifest);
  ctl.io.stderr.write(historyText(report, "headlines", columnsOf(ctl.io.stderr)));
  for (const gap of gaps) ctl.warn(gap);
  ctl.print(output);
}

/**
 * Returns what to print for one version: a manifest for kubectl apply, or the stored value. Throws if the value is hidden, as a
 * Secret is without --show-secrets, or if the manifest cannot be built.
 */
async function outputOf(
  ctl: Ctl,
  { kv }: Change,
  shown: KeyVersion["value"],
  asManifest: boolean,
): Promise<string | Uint8Array> {
  const { applicableForm: applicable } = await import("../../../src/reports/value.ts");
  // A hidden value takes this branch only to fail: `applicableForm` reports it as unavailable, with the reason.
  if (asManifest || shown?.isHidden) {
    const found = await applicable(kv.key, kv.value, { showsSecrets: ctl.flags["show-secrets"] });
    if (found.kind === "unavailable") {
      const hint = shown?.isHidden ? "" : " --raw prints the stored bytes.";
      throw new CtlError(Exit.error, found.reason + hint);
    }
    if (found.kind === "manifest") {
      ctl.warn("This is a manifest for kubectl apply. For put, --raw prints the stored bytes.");
      for (const note of found.notes) ctl.warn(note);
      return found.text;
    }
    // The value is not a Kubernetes object. If only the form of KEY asked for a manifest, the stored value is printed instead.
    if (ctl.flags.manifest)
      throw new CtlError(Exit.error, "the value is not a Kubernetes object: leave out --manifest");
  } else if (!ctl.flags.raw && shown?.format.startsWith("kubernetes-"))
    ctl.warn("This is the stored value. For kubectl apply, --manifest prints a manifest.");
  // A terminal gets the printable text, because the raw bytes could contain control sequences.
  const isTerminal = columnsOf(ctl.io.stdout) !== null;
  return isTerminal ? `${shown?.text ?? ""}\n` : kv.value;
}

function historyText(
  { versions }: HistoryReport,
  detail: "headlines" | "diffs",
  width: number | null,
): string {
  if (versions.length === 0) return "no versions found\n";
  const lines = versions.flatMap((version) => [
    fitText(headline(version), width),
    ...(detail === "diffs" ? details(version).flatMap((line) => indented(line, width)) : []),
  ]);
  return `${lines.join("\n")}\n`;
}

function headline({
  revision,
  kind,
  unixMs,
  isTimeVague,
  user,
  by,
  cause,
  value,
}: KeyVersion): string {
  // The time is rounded up to a whole second, so that --at with this time finds this version.
  const time = unixMs === null ? "" : `${isTimeVague ? "before " : ""}${timeText(unixMs + 999)}  `;
  let author = ", user unknown";
  // `by` has the user and the cause as text, such as "alice" or "its lease expired".
  if (user !== null) author = cause === "leaseExpired" ? `: ${by}` : ` by ${by}`;
  const manager = value?.manager ? ` (latest field manager: ${value.manager})` : "";
  return `${time}revision ${revision} ${kind}${author}${manager}`;
}

function details({ value, diff }: KeyVersion): readonly string[] {
  if (value === null) return [];
  if (diff === null) {
    const lines = value.text.split("\n");
    if (lines.length <= VALUE_LINES_MAX && !value.isCut) return lines.map((line) => ` ${line}`);
    return [`(${size(value.bytes)}${value.isHidden ? ", hidden without --show-secrets" : ""})`];
  }
  const { lines, isCut } = diff;
  if (lines.length === 0)
    return [
      isCut
        ? "(too large to compare in full; the beginning is unchanged)"
        : "(no visible difference)",
    ];
  if (isCut) return [...lines, "(there may be more differences than are shown)"];
  // The header of a first hunk that starts at line 1 tells the reader nothing, so it is left out.
  return lines[0]?.startsWith("@@ -1,") ? lines.slice(1) : lines;
}

/**
 * Indents a line of a diff, and wraps it at the terminal's width. It breaks at any character, because spaces are content. The
 * first column is for the diff's marker, such as `+` or `-`, and stays blank on continuation lines.
 */
function indented(line: string, width: number | null): readonly string[] {
  if (width === null) return [INDENT + line];
  const room = Math.max(1, width - INDENT.length - 1);
  const parts = line.slice(1).match(new RegExp(`.{1,${room}}`, "gsu")) ?? [""];
  return parts.map((part, at) => `${INDENT}${at === 0 ? line.charAt(0) : " "}${part}`);
}
