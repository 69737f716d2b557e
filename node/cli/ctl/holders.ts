/** The commands that show who holds leases, locks and watchers, and why leases have ended. */
import { bytesOfWord } from "../../../src/base/words.ts";
import { END_REASONS } from "../../../src/api/lease-ends.ts";
import { age, columns, size } from "../../../src/base/columns.ts";
import { fitText } from "../../../src/base/terminal-text.ts";
import { timeText } from "../../../src/base/time-text.ts";
import type {
  Contender,
  EndedLease,
  ShownClient,
  ShownLease,
  ShownLock,
} from "../../../src/reports/holders-report.ts";
import { clientText } from "../../../src/reports/lease-text.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command } from "./context.ts";
import { badArgs } from "./exit.ts";
import { parseLeaseId } from "./kv-requests.ts";
import { momentFlag, REPORT_FORMATS, showReport } from "./report.ts";

const NONE = "-";
const LISTED_MAX = 5_000;

function limitFlag(initial: number, max: number, what: string): flag.Flag<number> {
  return flag.integer(initial, `maximum number of ${what}`, { min: 1, max });
}

/** `lease list --holders`. */
export async function listHolders(ctl: Context, limit: number): Promise<void> {
  const { readLeases } = await import("../../../src/reports/leases.ts");
  const report = await readLeases(await ctl.client(), { limit });
  const rows = report.leases.map((lease) => [
    lease.id,
    age(lease.ttlSeconds * 1000),
    remainingText(lease),
    holderText(lease.holder),
    lease.holder?.member ?? NONE,
    ageText(lease.grantedUnixMs),
    ageText(lease.renewedUnixMs),
    keysText(lease),
  ]);
  const titles = ["LEASE", "TTL", "ENDS IN", "HOLDER", "MEMBER", "AGE", "RENEWED", "KEYS"];
  showReport(ctl, report, (width) => columns(titles, rows, width));
  if (report.total > rows.length)
    warnTruncated(
      ctl,
      `Showing ${rows.length} of ${report.total} leases. To see more, raise --limit.`,
    );
}

export const HOLDERS_FLAGS = {
  holders: flag.boolean(false, "print each lease's client, times and keys"),
  limit: limitFlag(500, LISTED_MAX, "leases to list with --holders"),
};

export const HOLDERS_COMMANDS = [
  command({
    words: "lease history",
    // KEY is an argument instead of a flag, because --key already names the client's private key.
    usage: "[KEY]",
    bytesFrom: 0,
    help: "lists ended leases and why they ended; KEY selects the leases of a key, a lock, or a prefix",
    flags: {
      prefix: flag.boolean(false, "treat KEY as a prefix, even if it does not end with a slash"),
      id: flag.text(null, "list only the lease with this ID", { placeholder: "LEASE" }),
      since: momentFlag("since", null, "list only the leases that ended since this time"),
      reason: flag.text(
        null,
        `list only the leases that ended for this reason: ${END_REASONS.join(", ")}`,
        {
          placeholder: "REASON",
        },
      ),
      limit: limitFlag(50, LISTED_MAX, "leases to list; older leases are omitted"),
    },
    formats: REPORT_FORMATS,
    misuse: "lease history takes at most one argument, a key, the name of a lock, or a prefix",
    async run(ctl, [key]) {
      const { since, reason, limit } = ctl.flags;
      // The reason that --reason names. Without the flag, the list is empty, which selects all leases.
      const reasons = END_REASONS.filter((one) => one === reason);
      if (reason !== null && reasons.length === 0)
        throw badArgs(`--reason must be one of ${END_REASONS.join(", ")}`);
      const id =
        ctl.flags.id === null ? undefined : parseLeaseId(ctl.flags.id, "bad lease ID in --id");
      if (id === 0n) throw badArgs("--id is 0, which names no lease");
      if (key === "") throw badArgs("the key is empty");
      const isPrefix = key !== undefined && (ctl.flags.prefix || key.endsWith("/"));
      const { readEndedLeases } = await import("../../../src/reports/leases.ts");
      const report = await readEndedLeases(await ctl.client(), {
        key: key === undefined ? undefined : bytesOfWord(key),
        isPrefix,
        id,
        sinceUnixMs: since ?? undefined,
        reasons,
        limit,
      });
      showReport(ctl, report, (width) => {
        const texts = report.ended.map((end) => endText(end, width));
        if (texts.length > 0) return texts.join("");
        const hint = key === undefined || isPrefix ? "" : " To search by prefix, add --prefix.";
        return `No ended lease was found.${hint}\n`;
      });
      if (report.more)
        warnTruncated(
          ctl,
          "Older leases are not shown. To see them, raise --limit, or narrow the search with a key, --id, or --reason.",
        );
    },
  }),
  command({
    words: "locks",
    usage: "[PREFIX]",
    bytesFrom: 0,
    help: "lists locks and elections with their holders and waiters",
    formats: REPORT_FORMATS,
    misuse: "locks takes at most one argument, a prefix of their names",
    async run(ctl, [prefix = ""]) {
      const { readLocks } = await import("../../../src/reports/locks.ts");
      const report = await readLocks(await ctl.client(), { prefix: bytesOfWord(prefix) });
      const titles = ["NAME", "STATE", "CLIENT", "ASKED", "ENDS IN", "LEASE", "VALUE"];
      showReport(ctl, report, (width) => columns(titles, report.locks.flatMap(lockRows), width));
      if (report.more)
        warnTruncated(ctl, "Not all locks are shown. To see the others, give a longer prefix.");
    },
  }),
  command({
    words: "watchers",
    help: "lists the watchers of all members, starting with the watchers that lag behind",
    flags: { limit: limitFlag(500, LISTED_MAX, "watchers to list") },
    formats: REPORT_FORMATS,
    misuse: "watchers takes no arguments",
    async run(ctl) {
      const { readWatchers } = await import("../../../src/reports/watchers.ts");
      const report = await readWatchers(await ctl.client(), { limit: ctl.flags.limit });
      const rows = report.watchers.map(
        ({ member, client, rangeText, lagRevisions, queuedBytes }) => [
          member,
          holderText(client),
          rangeText,
          String(lagRevisions),
          size(queuedBytes),
        ],
      );
      showReport(ctl, report, (width) =>
        columns(["MEMBER", "CLIENT", "KEYS", "LAG", "QUEUED"], rows, width),
      );
      if (report.total > rows.length)
        warnTruncated(
          ctl,
          `Showing ${rows.length} of ${report.total} watchers. To see more, raise --limit.`,
        );
    },
  }),
];

function endText(end: EndedLease, width: number | null): string {
  const head = `${timeText(end.endedUnixMs)} ${end.id} ${end.reason} ${keysText(end)}`;
  return `${fitText(head, width)}\n${fitText(`  ${end.text}`, width)}\n`;
}

function lockRows({ name, holder, waiters, waiterCount }: ShownLock): string[][] {
  const row = (state: string, { lease, queuedUnixMs, value }: Contender): string[] => [
    name.text,
    state,
    holderText(lease?.holder ?? null),
    ageText(queuedUnixMs),
    remainingText(lease),
    lease?.id ?? NONE,
    value,
  ];
  const unlisted = waiterCount - waiters.length;
  return [
    row("holds", holder),
    ...waiters.map((waiter) => row("waits", waiter)),
    ...(unlisted > 0 ? [[name.text, "waits", `${unlisted} more`]] : []),
  ];
}

/** Describes a client. `(closed)` means that its connection has ended. */
function holderText(client: ShownClient | null): string {
  const text = clientText(client) || NONE;
  return client === null || client.closedUnixMs === null ? text : `${text} (closed)`;
}

/** Names a lease's first key and counts the others. If the report names no key, only counts them. */
function keysText({ keys: [first], keyCount }: ShownLease): string {
  if (first === undefined) return keyCount === 1 ? "(1 key)" : `(${keyCount || "no"} keys)`;
  return keyCount === 1 ? first.text : `${first.text} and ${keyCount - 1} more`;
}

function remainingText(lease: ShownLease | null): string {
  const seconds = lease?.remainingSeconds ?? null;
  return seconds === null ? NONE : age(seconds * 1000);
}

function ageText(unixMs: number | null): string {
  return unixMs === null ? NONE : age(Date.now() - unixMs);
}

/** Warns that a list was cut short. JSON output needs no warning, because it has a field for that. */
function warnTruncated(ctl: Context, line: string): void {
  if (ctl.format === "simple") ctl.warn(line);
}
