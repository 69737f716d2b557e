/** Implements `quorate ctl history`, which shows who changed a key, when, and how. It can also print one version of the key. */
import { CLUSTER_ID, PLACE, STORE } from "../../../src/backup/flags.ts";
import { columnsOf, fitText } from "../../../src/base/terminal-text.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type { HistoryPoint, KeyArchive } from "../../../src/reports/archived-changes.ts";
import type {
  HistoryReport,
  KeyVersion,
  PrefixHistoryReport,
  RevisionOrigin,
} from "../../../src/reports/history-report.ts";
import type { Change } from "../../../src/reports/key-changes.ts";
import { shownKey } from "../../../src/reports/report.ts";
import * as flag from "../../../src/process/flag.ts";
import { SHOW_KEYS_FLAG } from "./changes/flags.ts";
import { valueLines } from "./changes/value-text.ts";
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
  "cluster-id": {
    ...CLUSTER_ID["cluster-id"],
    help: "read the archive of the cluster with this ID, such as the cluster that a restore has replaced",
  },
  "no-archive": flag.boolean(false, "do not read an archive, even if other flags name one"),
  ...STORE,
};

const FLAGS = {
  prefix: flag.boolean(false, "list the changes of all keys that have KEY as their prefix"),
  since: momentFlag(
    "since",
    null,
    "list only the changes from this time on; with an archive, read it back to this time instead (default: 24h)",
  ),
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
  limit: flag.integer(20, "maximum number of versions to list, or with --prefix, of revisions", {
    min: 1,
    max: 1_000,
  }),
  "before-revision": flag.integer(null, "list only the versions before this revision", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
  }),
  "no-diff": flag.boolean(false, "list each version on one line, without its diff"),
  "show-secrets": flag.boolean(false, "show the contents of Kubernetes Secrets"),
  ...SHOW_KEYS_FLAG,
  ...ARCHIVE_FLAGS,
};

type Ctl = Context<typeof FLAGS>;

const ARCHIVE_DEFAULT_MS = 24 * 3_600_000;

export const HISTORY_COMMAND = command({
  words: "history",
  usage: "KEY",
  bytesFrom: 0,
  help: "lists the versions of a key, or the changes under a prefix, each with its time, user, and diff, or prints one version",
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
    if (ctl.flags.prefix) {
      if (point === null) return await listPrefix(ctl, name);
      throw badArgs("for a prefix at a time or a revision, use export or diff");
    }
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
    const since = flags.since ?? Date.now() - ARCHIVE_DEFAULT_MS;
    return await RestoringArchive.open(flags, since, io);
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
    sinceUnixMs: archive === undefined ? flags.since : null,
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
    ctl.warn("If this is a prefix, add --prefix. To bring back its keys, use undo with --prefix.");
  else if (canUndo) ctl.warn("The command undo brings this key back.");
}

async function listPrefix(ctl: Ctl, name: string): Promise<void> {
  const { flags, io } = ctl;
  const { readPrefixHistory } = await import("../../../src/reports/history-prefix.ts");
  const report = await readPrefixHistory(await ctl.client(), {
    prefix: (await keyOf(ctl, name, true)).key,
    limit: flags.limit,
    keysMax: flags["show-keys"],
    beforeRevision: flags["before-revision"],
    sinceUnixMs: flags.since,
    showsSecrets: flags["show-secrets"],
    signal: io.signal,
  });
  const hasArchive = flags.cluster !== null && !flags["no-archive"];
  const gaps = [...report.gaps, ...(hasArchive ? ["--prefix does not read the archive."] : [])];
  showReport(ctl, { ...report, gaps }, (width) => prefixText(report, !flags["no-diff"], width));
  if (ctl.format === "simple" && report.nextBeforeRevision !== null)
    ctl.warn(`Older changes: --before-revision=${report.nextBeforeRevision}`);
}

function prefixText(
  { revisions }: PrefixHistoryReport,
  showsDiffs: boolean,
  width: number | null,
): string {
  if (revisions.length === 0) return "no changes found\n";
  const lines = revisions.flatMap(({ count, changes, ...origin }) => [
    fitText(headline(origin, ""), width),
    ...changes.flatMap((change) => [
      `  ${change.kind} ${change.key.text}`,
      ...(showsDiffs ? valueLines(change, width) : []),
    ]),
    ...(count > changes.length ? [`  and ${count - changes.length} more (see --show-keys)`] : []),
  ]);
  return `${lines.join("\n")}\n`;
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
  const lines = versions.flatMap((version) => {
    const { kind, value } = version;
    const manager = value?.manager ? ` (latest field manager: ${value.manager})` : "";
    return [
      fitText(headline(version, ` ${kind}`) + manager, width),
      ...(detail === "diffs" ? valueLines(version, width) : []),
    ];
  });
  return `${lines.join("\n")}\n`;
}

function headline(origin: RevisionOrigin, kind: string): string {
  const { revision, unixMs, isTimeVague, user, by, cause } = origin;
  // The time is rounded up to a whole second, so that --at with this time finds this version.
  const time = unixMs === null ? "" : `${isTimeVague ? "before " : ""}${timeText(unixMs + 999)}  `;
  let author = ", user unknown";
  // `by` has the user and the cause as text, such as "alice" or "its lease expired".
  if (user !== null) author = cause === "leaseExpired" ? `: ${by}` : ` by ${by}`;
  return `${time}revision ${revision}${kind}${author}`;
}
