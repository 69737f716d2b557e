/**
 * Adds details to the ongoing findings of `doctor`, such as a prefix and the client that writes there. These details may contain
 * keys, so they are not part of the evidence, which is the data that `doctor` judges and that people share. Most details are read
 * only if a finding needs them.
 */
import { Follow } from "../../api/gen/methods.ts";
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import type { Client } from "../../client/client.ts";
import type { Diagnosis, Finding, FindingKind } from "../doctor-report.ts";
import type { LockWait } from "../locks.ts";
import { whyCallFailed } from "../members.ts";
import { printable } from "../report.ts";
import { NEAR_FULL_MS } from "../usage-report.ts";
import { readUsage } from "../usage.ts";
import { readWatchers } from "../watchers.ts";
import {
  acceptedBytesPerSecond,
  busiestWriters,
  rejectedText,
  type Writer,
  type WritersReport,
} from "../writers-report.ts";
import { readWriters } from "../writers.ts";
import type { Evidence } from "./evidence.ts";
import type { GatherOptions } from "./gather.ts";
import { isNearLimit, isOnlyAlarmLeft, membersNearQuota, quotaRemedy } from "./space-rules.ts";
import { counted } from "./words.ts";

const TIMEOUT_MS = 20_000;
/** The summary has a note on the locks for which a client has been waiting this long. It names this many of them. */
const LOCK_NOTE = { waitMs: 30_000, names: 5 };

export interface Sources {
  readonly client: Client;
  readonly evidence: Evidence;
  /** Null if the members were not asked. */
  readonly writers: WritersReport | null;
  readonly lockWaits: readonly LockWait[];
  readonly options: GatherOptions;
}

/** A sentence for the finding's cause, or a better remedy. */
type Detail = string | Pick<Finding, "remedy">;

interface Reader {
  /** Completes "Could not find out …". */
  readonly what: string;
  readonly read: (sources: Sources, signal: AbortSignal) => Promise<Detail[]> | Detail[];
}

/** Names the client that writes the most bytes now. Once a full store has stopped growing, that client may be a bystander. */
const LARGEST_WRITER: Reader = {
  what: "which client writes most",
  read: ({ evidence, writers }) =>
    evidence.growth?.fullInMs || membersNearQuota(evidence).length === 0
      ? writerText(writers?.writers[0])
      : [],
};
/** Names the client whose writes cause the most load, for which deletes and small writes count too. */
const BUSIEST_WRITER: Reader = {
  ...LARGEST_WRITER,
  read: ({ writers }) => writerText(busiestWriters(writers?.writers ?? [])[0]),
};
const OTHER_CLUSTER: Reader = { what: "more about the other cluster", read: followProblem };

const READERS: Partial<Readonly<Record<FindingKind, readonly Reader[]>>> = {
  quota: [{ what: "what fills the store", read: whatFills }, LARGEST_WRITER],
  prefixLimit: [{ what: "which prefix is at its limit", read: limitedPrefixes }],
  overloaded: [BUSIEST_WRITER],
  slowWatcher: [{ what: "which watcher is behind", read: slowestWatcher }],
  following: [OTHER_CLUSTER],
  secondWriter: [OTHER_CLUSTER],
};

/** Appends the details to the `cause` of each finding. A detail that cannot be read is explained in the report's `gaps`. */
export async function withParticulars(diagnosis: Diagnosis, sources: Sources): Promise<Diagnosis> {
  const gaps = [...diagnosis.gaps];
  const { signal } = sources.options;
  const readOrNoteGap = async ({ what, read }: Reader): Promise<Detail[]> => {
    const timeout = AbortSignal.timeout(TIMEOUT_MS);
    try {
      return await read(sources, AbortSignal.any(signal ? [timeout, signal] : [timeout]));
    } catch (thrown) {
      signal?.throwIfAborted();
      const why = timeout.aborted ? "it takes too long" : whyCallFailed(thrown);
      gaps.push(`Could not find out ${what}: ${why}.`);
      return [];
    }
  };
  const ongoing = diagnosis.findings.filter(({ isOngoing }) => isOngoing);
  const findings = diagnosis.findings.map(async (finding) => {
    if (finding.kind === "checked")
      return { ...finding, cause: [finding.cause, ...lockNote(sources)].join("\n") };
    // Only the first ongoing finding of each kind gets the details.
    const isFirst = ongoing.find(({ kind }) => kind === finding.kind) === finding;
    const readers = isFirst ? (READERS[finding.kind] ?? []) : [];
    const details = (await Promise.all(readers.map(readOrNoteGap))).flat();
    const cause = [finding.cause, ...details.filter((one) => typeof one === "string")].join(" ");
    return { ...finding, cause, ...details.find((one) => typeof one !== "string") };
  });
  return { ...diagnosis, findings: await Promise.all(findings), gaps };
}

/** Waiting for a lock is only a note, because a spare instance is meant to wait. */
function lockNote({ lockWaits }: Sources): string[] {
  const long = lockWaits.filter(({ waitMs }) => waitMs >= LOCK_NOTE.waitMs);
  if (long.length === 0) return [];
  const named = long
    .slice(0, LOCK_NOTE.names)
    .map(({ name, waitMs }) => `${name} (${span(waitMs)})`);
  const locks = `${counted(long.length, "lock")}${long.length > named.length ? ", such as" : ":"}`;
  return [
    `Note: Clients are waiting for ${locks} ${named.join(", ")}. \`quorate ctl locks\` names the holders.`,
  ];
}

async function whatFills(
  { client, evidence, writers, options }: Sources,
  signal: AbortSignal,
): Promise<Detail[]> {
  // In a store that is still far from full, the largest part need not be the one that grows.
  if (membersNearQuota(evidence).length === 0 || isOnlyAlarmLeft(evidence)) return [];
  // etcd, which reports no `vitals`, cannot count its own keys, so this client would have to read them all.
  // The error's message completes "Could not find out what fills the store: …".
  const mustScan = evidence.members.some(
    ({ status, vitals }) => status !== null && vitals === null,
  );
  if (mustScan && options.depth !== "full")
    throw new Error("that reads all values, so run `quorate ctl usage`, or add --full");
  // Choosing the grouping takes reads that may be denied to other users than root, and a diagnosis must cause no finding.
  const by = writers?.isPartial ? "prefix" : undefined;
  const { rows, total, isPartial } = await readUsage(client, { limit: 1, by, signal });
  if (isPartial) throw new Error("this user may not read all keys");
  const [largest] = rows;
  if (largest === undefined) return [];
  const { name, liveBytes, historyBytes } = largest;
  const history = historyBytes ? ` and ${size(historyBytes)} of history` : "";
  const place = Buffer.from((largest.prefix ?? largest.key)?.base64 ?? "", "base64");
  // While the store fills quickly, the first step is to stop the client, as the finding already says.
  const isFilling = (evidence.growth?.fullInMs ?? Infinity) <= NEAR_FULL_MS;
  return [
    `The largest part is ${name}, with ${size(liveBytes)} of current data${history}.`,
    ...(writers === null ? [] : await fillerText(client, place)),
    ...(isFilling ? [] : [{ remedy: quotaRemedy(evidence, total) }]),
  ];
}

/** Names the client that has stored the most under the prefix, as far back as the members have counted. */
async function fillerText(client: Client, prefix: Uint8Array): Promise<string[]> {
  const { writers, windowMs } = await readWriters(client, { prefix, sinceStart: true });
  // A row without a prefix mixes a client's remaining writes, so it counts only if no row names the place.
  const placed = writers.filter((one) => one.prefix.text !== "");
  const [filler] = (placed.length > 0 ? placed : writers)
    .filter((one) => acceptedBytesPerSecond(one) > 0)
    .toSorted((a, b) => acceptedBytesPerSecond(b) - acceptedBytesPerSecond(a));
  if (filler === undefined) return [];
  const where = filler.prefix.text === "" ? "" : ` under ${filler.prefix.text}`;
  const stored = size(Math.round((acceptedBytesPerSecond(filler) * windowMs) / 1000));
  return [
    `In the last ${span(windowMs)}, the busiest writer${where} is ${filler.client}, with ${stored}.`,
  ];
}

function writerText(writer: Writer | undefined): string[] {
  if (writer === undefined) return [];
  const { client, prefix, bytesPerSecond, writesPerSecond } = writer;
  const where = prefix.text === "" ? "" : ` under ${prefix.text}`;
  const writes = counted(Math.ceil(writesPerSecond), "write");
  const rate = `${size(Math.round(bytesPerSecond))} in ${writes} a second`;
  const rejected =
    writer.rejectedPerSecond > 0 ? `, of which ${rejectedText(writer)} are rejected` : "";
  return [`The busiest writer${where} is ${client}, with ${rate}${rejected}.`];
}

function limitedPrefixes({ writers }: Sources): string[] {
  return (writers?.limits ?? [])
    .filter(isNearLimit)
    .flatMap(({ prefix, usedBytes, limitBytes }) => {
      // A writer's prefix is the first segments of the keys that it writes. It may be longer or shorter than the limited prefix,
      // so either one may begin with the other.
      const writer = writers?.writers.find(
        ({ prefix: { text } }) =>
          text !== "" && (text.startsWith(prefix.text) || prefix.text.startsWith(text)),
      );
      const share = `${prefix.text} has ${size(usedBytes)} of its limit of ${size(limitBytes)}.`;
      return [share, ...writerText(writer)];
    });
}

async function slowestWatcher({ client }: Sources): Promise<string[]> {
  const { watchers } = await readWatchers(client, { limit: 1 });
  return watchers
    .filter(({ lagRevisions }) => lagRevisions > 0)
    .map(({ client: { address, user }, rangeText }) => {
      const whose = address === null ? "" : ` for the client at ${address}`;
      return `The slowest one watches ${rangeText}${whose}${user === null ? "" : ` (user ${user})`}.`;
    });
}

async function followProblem({ client }: Sources, signal: AbortSignal): Promise<string[]> {
  const { problem, warning } = await client.call(Follow.status, {}, "read", { signal });
  const text = problem || warning;
  return text === "" ? [] : [`The leader reports: ${printable(text)}.`];
}
