/**
 * Adds details to the ongoing findings of `doctor`, such as a prefix and the client that writes there. These details may contain
 * keys, so they are not part of the evidence, which is the data that `doctor` judges and that people share. Most details are read
 * only if a finding needs them.
 */
import { Follow } from "../../api/gen/methods.ts";
import { size } from "../../base/columns.ts";
import { span } from "../../base/time-text.ts";
import type { Client } from "../../client/client.ts";
import type { Diagnosis, FindingKind } from "../doctor-report.ts";
import type { LockWait } from "../locks.ts";
import { whyCallFailed } from "../members.ts";
import { printable } from "../report.ts";
import { readUsage } from "../usage.ts";
import { readWatchers } from "../watchers.ts";
import { busiestWriters, type Writer, type WritersReport } from "../writers-report.ts";
import type { Evidence } from "./evidence.ts";
import type { GatherOptions } from "./gather.ts";
import { isNearLimit, membersNearQuota } from "./space-rules.ts";
import { counted } from "./words.ts";

const TIMEOUT_MS = 20_000;
/**
 * A member may reuse its count of what fills the store up to this age. Counting takes half a second for a million keys, and the
 * console asks repeatedly.
 */
const USAGE_AGE_MS = 60_000;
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

interface Reader {
  /** Completes "Could not find out …". */
  readonly what: string;
  /** Resolves with sentences. */
  readonly read: (sources: Sources, signal: AbortSignal) => Promise<string[]> | string[];
}

/** Names the client that writes the most bytes, which fill the store. */
const LARGEST_WRITER: Reader = {
  what: "which client writes most",
  read: ({ writers }) => writerText(writers?.writers[0]),
};
/** Names the client whose writes cause the most load, for which deletes and small writes count too. */
const BUSIEST_WRITER: Reader = {
  ...LARGEST_WRITER,
  read: ({ writers }) => writerText(busiestWriters(writers?.writers ?? [])[0]),
};
const OTHER_CLUSTER: Reader = { what: "more about the other cluster", read: followProblem };

const READERS: Partial<Readonly<Record<FindingKind, readonly Reader[]>>> = {
  quota: [{ what: "what fills the store", read: largestPart }, LARGEST_WRITER],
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
  const readOrNoteGap = async ({ what, read }: Reader): Promise<string[]> => {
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
    const sentences = await Promise.all(readers.map(readOrNoteGap));
    return { ...finding, cause: [finding.cause, ...sentences.flat()].join(" ") };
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

async function largestPart(
  { client, evidence, options }: Sources,
  signal: AbortSignal,
): Promise<string[]> {
  // In a store that is still far from full, the largest part need not be the one that grows.
  if (membersNearQuota(evidence).length === 0) return [];
  // etcd, which reports no `vitals`, cannot count its own keys, so this client would have to read them all.
  // The error's message completes "Could not find out what fills the store: …".
  const mustScan = evidence.members.some(
    ({ status, vitals }) => status !== null && vitals === null,
  );
  if (mustScan && options.depth !== "full")
    throw new Error("that reads all values, so run `quorate ctl usage`, or add --full");
  const { rows } = await readUsage(client, { limit: 1, maxAgeMs: USAGE_AGE_MS, signal });
  return rows.slice(0, 1).map(({ name, liveBytes, historyBytes }) => {
    const history = historyBytes ? ` and ${size(historyBytes)} of history` : "";
    return `The largest part is ${name}, with ${size(liveBytes)} of current data${history}.`;
  });
}

function writerText(writer: Writer | undefined): string[] {
  if (writer === undefined) return [];
  const { client, prefix, bytesPerSecond, writesPerSecond } = writer;
  const where = prefix.text === "" ? "" : ` under ${prefix.text}`;
  const writes = counted(Math.ceil(writesPerSecond), "write");
  const rate = `${size(Math.round(bytesPerSecond))} in ${writes} a second`;
  return [`The busiest writer${where} is ${client}, with ${rate}.`];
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
