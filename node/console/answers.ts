/** The server side of the web console: computes the report for each route in `api.ts`, by calling the cluster as a client. */
import { QuorateError } from "../../src/base/errors.ts";
import type { Client, TlsOptions } from "../../src/client/client.ts";
import { diagnose } from "../../src/reports/doctor.ts";
import { readEvents } from "../../src/reports/events.ts";
import { readHistory } from "../../src/reports/history.ts";
import { type KnownLeases, readLevel } from "../../src/reports/key-tree.ts";
import { readEndedLeases, readLeases } from "../../src/reports/leases.ts";
import { readLocks } from "../../src/reports/locks.ts";
import { readOverview } from "../../src/reports/overview.ts";
import { fromPrintable, type Report } from "../../src/reports/report.ts";
import { readCountedUsage, readUsage, type UsageOptions } from "../../src/reports/usage.ts";
import type { UsageBy } from "../../src/reports/usage-report.ts";
import { readWatchers } from "../../src/reports/watchers.ts";
import { readWriters } from "../../src/reports/writers.ts";
import type { Routes, Versions } from "./api.ts";
import type { Rights } from "./rights.ts";
import type { Values } from "./values.ts";

const ROWS_MAX = 500;
const USAGE_ROWS = 100;
const VERSIONS_MAX = 50;
/** Limits the bytes of one page of versions, because a member sends the value of each version that it lists. */
const VERSIONS_BYTES_MAX = 4 * 1024 * 1024;
/** How far back a report looks if the query has no `since`. */
const PERIOD_DEFAULT_MS = 86_400_000;

/** The connection and the settings of the user who has started the console. */
export interface Viewer {
  readonly client: Client;
  /** The client's TLS options, which are also used to fetch the metrics of etcd members. */
  readonly tls: TlsOptions | undefined;
  readonly user: string | null;
  readonly showsSecrets: boolean;
  /**
   * Returns the shell command that gives a key the value that it had at a revision. `key` is the key's printable text, and
   * `flags` are further flags of `undo`.
   */
  readonly undoCommand: (key: string, revision: number, flags: readonly string[]) => string;
}

/** The objects that all requests share for as long as the server runs. */
export interface Sources extends Viewer {
  readonly values: Values;
  readonly leases: KnownLeases;
  readonly rights: Rights;
}

interface Request extends Sources {
  readonly signal: AbortSignal;
}

type Answers = {
  readonly [Name in keyof Routes]: (
    request: Request,
    query: Query,
  ) => Promise<Routes[Name]["answer"]>;
};

const ANSWERS: Answers = {
  login: () => Promise.resolve(null),
  overview: ({ client }) => readOverview(client),
  vitals: ({ client }) => readEvents(client, { vitalsOnly: true }),
  findings: ({ client, tls, signal }, { sinceUnixMs }) =>
    diagnose(client, { sinceUnixMs, tls, signal }),
  events: ({ client }, { sinceUnixMs }) => readEvents(client, { sinceUnixMs, limit: ROWS_MAX }),
  keys: async ({ client, rights, leases, signal }, query) =>
    readLevel(client, {
      prefix: query.bytes("prefix"),
      from: query.bytes("from"),
      readable: await rights.within(query.bytes("prefix")),
      leases,
      signal,
    }),
  value: ({ values, signal }, { key }) => values.current(key, signal),
  history: (request, query) => listVersions(request, query.key, query.number("before")),
  version: ({ values, signal }, { key, revision }) => values.version(key, revision, signal),
  usage: async (request, query) =>
    readCountedUsage(request.client, await usageOptions(request, query)),
  usageScan: async (request, query) =>
    readUsage(request.client, await usageOptions(request, query)),
  writers: ({ client }, query) => readWriters(client, { prefix: query.bytes("prefix") }),
  leases: (request, { leaseIds: ids }) =>
    asPermitted(request, readLeases(request.client, { limit: ROWS_MAX, ids })),
  endedLeases: (request, { sinceUnixMs }) =>
    asPermitted(request, readEndedLeases(request.client, { sinceUnixMs, limit: ROWS_MAX })),
  locks: (request, query) =>
    asPermitted(request, readLocks(request.client, { prefix: query.bytes("prefix") })),
  watchers: (request) => asPermitted(request, readWatchers(request.client, { limit: ROWS_MAX })),
};

/** Members silently leave out the leases, locks, and watchers of keys that the user may not read. This adds a gap for those. */
async function asPermitted<Listed extends Report>(
  { rights }: Request,
  reading: Promise<Listed>,
): Promise<Listed> {
  const [report, isLimited] = await Promise.all([reading, rights.isLimited()]);
  const gap = "What this user has no permission to see is not listed.";
  return isLimited ? { ...report, gaps: [...report.gaps, gap] } : report;
}

async function usageOptions({ rights, signal }: Request, query: Query): Promise<UsageOptions> {
  const prefix = query.bytes("prefix");
  // Choosing the grouping takes reads of the whole prefix.
  const mayReadAll = (await rights.within(prefix)) === null && !rights.isUnknown;
  const by = mayReadAll ? query.by : (query.by ?? "prefix");
  return { prefix, by, sinceUnixMs: query.sinceUnixMs, limit: USAGE_ROWS, signal };
}

export function isRoute(name: string): name is keyof Routes {
  return Object.hasOwn(ANSWERS, name);
}

/** Computes the answer of a route. Rejects with a "configuration" error if the query is invalid. */
export async function answer(
  name: keyof Routes,
  sources: Sources,
  query: Query,
  signal: AbortSignal,
): Promise<unknown> {
  return await ANSWERS[name]({ ...sources, signal }, query);
}

/**
 * Returns one page of a key's versions, newest first, each with a command that restores it. The command of a deletion restores
 * the version before the deletion.
 *
 * A command names the last revision at which the key had that version, because the revision at which it was written may already
 * be compacted. For example, take a key that was put at revisions 5 and 9, and deleted at 12. The command of the first put names
 * revision 8. Those of the second put and of the deletion both name 11.
 */
async function listVersions(
  { client, undoCommand, signal }: Request,
  key: Uint8Array,
  beforeRevision: number | null,
): Promise<Versions> {
  const bounds = { limit: VERSIONS_MAX, bytesMax: VERSIONS_BYTES_MAX, omitsValues: true };
  const report = await readHistory(client, { key, beforeRevision, ...bounds, signal });
  const versions = report.versions.map(({ value: _value, diff: _diff, ...version }, at) => {
    const isNewest = at === 0 && beforeRevision === null;
    const isOldest = at === report.versions.length - 1 && report.nextBeforeRevision === null;
    const isDeletion = version.kind === "deleted";
    // If the oldest known change is a deletion, the version that it deleted was compacted, and cannot be restored.
    const withoutCommand = { ...version, undoCommand: null, mayDropLease: false };
    if (isDeletion && isOldest) return withoutCommand;
    // On a later page, the change after the first entry is the last entry of the previous page, at `beforeRevision`.
    const nextChangeRevision = report.versions[at - 1]?.revision ?? beforeRevision;
    // The revision that deleted or replaced the version to restore; null for the current version.
    const endRevision = isDeletion ? version.revision : nextChangeRevision;
    if (!endRevision) return withoutCommand;
    // Undoing the key's latest change replaces no value if that change is a deletion.
    const overwrites = !(isDeletion && isNewest);
    // The version before a deletion may be on the next page, and its lease is then not known.
    const mayDropLease = (isDeletion ? report.versions[at + 1] : version)?.lease !== null;
    const flags = [
      ...(overwrites ? ["--overwrite"] : []),
      ...(mayDropLease ? ["--drop-leases"] : []),
    ];
    const command = undoCommand(report.key.text, endRevision - 1, flags);
    return { ...version, undoCommand: command, mayDropLease };
  });
  return { ...report, versions };
}

/** The parameters in the URL of a request. Reading an invalid one throws a "configuration" error. */
export class Query {
  readonly #parameters: URLSearchParams;

  constructor(parameters: URLSearchParams) {
    this.#parameters = parameters;
  }

  get sinceUnixMs(): number {
    return this.number("since") ?? Date.now() - PERIOD_DEFAULT_MS;
  }

  get key(): Uint8Array {
    const key = this.bytes("key");
    if (key.length > 0) return key;
    throw new QuorateError("configuration", "the query names no key");
  }

  get revision(): number {
    const revision = this.number("revision");
    if (revision !== null) return revision;
    throw new QuorateError("configuration", "the query names no revision");
  }

  get leaseIds(): bigint[] {
    const id = this.#parameters.get("id");
    if (id === null) return [];
    if (/^-?[\da-f]{1,16}$/i.test(id))
      return [
        BigInt.asIntN(64, (id.startsWith("-") ? -1n : 1n) * BigInt(`0x${id.replace("-", "")}`)),
      ];
    throw new QuorateError("configuration", `id=${id} is not a lease ID in hexadecimal`);
  }

  get by(): UsageBy | undefined {
    const by = this.#parameters.get("by") ?? undefined;
    if (by === undefined || by === "prefix" || by === "resource" || by === "namespace") return by;
    throw new QuorateError("configuration", `by=${by} is not prefix, resource, or namespace`);
  }

  bytes(name: string): Uint8Array {
    return fromPrintable(this.#parameters.get(name) ?? "");
  }

  number(name: string): number | null {
    const text = this.#parameters.get(name);
    if (text === null) return null;
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw new QuorateError("configuration", `${name}=${text} is not a whole number`);
  }
}
