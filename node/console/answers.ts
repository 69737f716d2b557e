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
import { fromPrintable } from "../../src/reports/report.ts";
import { readCountedUsage, readUsage } from "../../src/reports/usage.ts";
import type { UsageBy } from "../../src/reports/usage-report.ts";
import { readWatchers } from "../../src/reports/watchers.ts";
import { readWriters } from "../../src/reports/writers.ts";
import type { Routes, Versions } from "./api.ts";
import type { Values } from "./values.ts";

const ROWS_MAX = 500;
const USAGE_ROWS = 100;
const VERSIONS_MAX = 50;
/** Limits the bytes of one page of versions, because a member sends the value of each version that it lists. */
const VERSIONS_BYTES_MAX = 4 * 1024 * 1024;
/** A count of the usage is reused until it is this old. Each count costs a member processor time, and a page asks repeatedly. */
const USAGE_AGE_MS = 30_000;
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
   * Returns the shell command that gives a key the value that it had at a revision. `key` is the key's printable text. With
   * `overwrites`, the command may replace a current value.
   */
  readonly undoCommand: (key: string, revision: number, overwrites: boolean) => string;
}

/** The objects that all requests share for as long as the server runs. */
export interface Sources extends Viewer {
  readonly values: Values;
  readonly leases: KnownLeases;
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
  overview: ({ client }) => readOverview(client),
  vitals: ({ client }) => readEvents(client, { vitalsOnly: true }),
  findings: ({ client, tls, signal }, { sinceUnixMs }) =>
    diagnose(client, { sinceUnixMs, tls, signal }),
  events: ({ client }, { sinceUnixMs }) => readEvents(client, { sinceUnixMs, limit: ROWS_MAX }),
  keys: ({ client, user, leases, signal }, query) =>
    readLevel(client, {
      prefix: query.bytes("prefix"),
      from: query.bytes("from"),
      user,
      leases,
      signal,
    }),
  value: ({ values, signal }, { key }) => values.current(key, signal),
  history: (request, query) => listVersions(request, query.key, query.number("before")),
  version: ({ values, signal }, { key, revision }) => values.version(key, revision, signal),
  usage: ({ client, signal }, query) => {
    const chosen = { prefix: query.bytes("prefix"), by: query.by, sinceUnixMs: query.sinceUnixMs };
    const options = { ...chosen, limit: USAGE_ROWS, maxAgeMs: USAGE_AGE_MS, signal };
    return readCountedUsage(client, options);
  },
  usageScan: ({ client, signal }, query) =>
    readUsage(client, { prefix: query.bytes("prefix"), by: query.by, limit: USAGE_ROWS, signal }),
  writers: ({ client }, query) => readWriters(client, { prefix: query.bytes("prefix") }),
  leases: ({ client }) => readLeases(client, { limit: ROWS_MAX }),
  endedLeases: ({ client }, { sinceUnixMs }) =>
    readEndedLeases(client, { sinceUnixMs, limit: ROWS_MAX }),
  locks: ({ client }, query) => readLocks(client, { prefix: query.bytes("prefix") }),
  watchers: ({ client }) => readWatchers(client, { limit: ROWS_MAX }),
};

export function isRoute(name: string): name is keyof Routes {
  return Object.hasOwn(ANSWERS, name);
}

/** Computes the answer of a route. Rejects with a "configuration" error if the query is invalid. */
export async function answer(
  name: keyof Routes,
  sources: Sources,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<unknown> {
  return await ANSWERS[name]({ ...sources, signal }, new Query(query));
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
    if (isDeletion && isOldest) return { ...version, undoCommand: null };
    // On a later page, the change after the first entry is the last entry of the previous page, at `beforeRevision`.
    const nextChangeRevision = report.versions[at - 1]?.revision ?? beforeRevision;
    // The revision that deleted or replaced the version to restore; null for the current version.
    const endRevision = isDeletion ? version.revision : nextChangeRevision;
    if (!endRevision) return { ...version, undoCommand: null };
    // Undoing the key's latest change replaces no value if that change is a deletion.
    const overwrites = !(isDeletion && isNewest);
    return { ...version, undoCommand: undoCommand(report.key.text, endRevision - 1, overwrites) };
  });
  return { ...report, versions };
}

/** The parameters in the URL of a request. Reading an invalid one throws a "configuration" error. */
class Query {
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
