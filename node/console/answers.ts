/** The report behind each route of `api.ts`. */
import { hex16 } from "../../src/base/hex.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { Client, TlsOptions } from "../../src/client/client.ts";
import { diagnose } from "../../src/reports/doctor.ts";
import { readEvents } from "../../src/reports/events.ts";
import { readHistory } from "../../src/reports/history.ts";
import { readLevel } from "../../src/reports/key-tree.ts";
import { readEndedLeases, readLeases } from "../../src/reports/leases.ts";
import { readLocks } from "../../src/reports/locks.ts";
import { readOverview } from "../../src/reports/overview.ts";
import { fromPrintable } from "../../src/reports/report.ts";
import { readUsage } from "../../src/reports/usage.ts";
import type { UsageBy } from "../../src/reports/usage-report.ts";
import { showValue } from "../../src/reports/value.ts";
import { readWatchers } from "../../src/reports/watchers.ts";
import type { Routes, StoredValue } from "./api.ts";

const ROWS_MAX = 500;
const USAGE_ROWS = 100;
const VERSIONS_MAX = 50;
/** Each count costs a member processor time, and a page may ask again and again. */
const USAGE_AGE_MS = 30_000;
const SINCE_DEFAULT_MS = 86_400_000;

/** Whoever has started the console. */
export interface Viewer {
  readonly client: Client;
  /** Those of the client, for the metrics of etcd. */
  readonly tls: TlsOptions | undefined;
  readonly user: string | null;
  readonly showsSecrets: boolean;
}

interface Request extends Viewer {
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
  keys: ({ client, user, signal }, query) =>
    readLevel(client, { prefix: query.bytes("prefix"), from: query.bytes("from"), user, signal }),
  value: (request, query) => readValue(request, query.key),
  history: ({ client, showsSecrets, signal }, query) => {
    const [key, beforeRevision] = [query.key, query.number("before")];
    return readHistory(client, { key, beforeRevision, limit: VERSIONS_MAX, showsSecrets, signal });
  },
  usage: ({ client, signal }, query) => {
    const chosen = { prefix: query.bytes("prefix"), by: query.by, sinceUnixMs: query.sinceUnixMs };
    return readUsage(client, { ...chosen, limit: USAGE_ROWS, maxAgeMs: USAGE_AGE_MS, signal });
  },
  leases: ({ client }) => readLeases(client, { limit: ROWS_MAX }),
  endedLeases: ({ client }, { sinceUnixMs }) =>
    readEndedLeases(client, { sinceUnixMs, limit: ROWS_MAX }),
  locks: ({ client }, query) => readLocks(client, { prefix: query.bytes("prefix") }),
  watchers: ({ client }) => readWatchers(client, { limit: ROWS_MAX }),
};

export function isRoute(name: string): name is keyof Routes {
  return Object.hasOwn(ANSWERS, name);
}

/** Rejects with a "configuration" error if the query is invalid. */
export async function answer(
  name: keyof Routes,
  viewer: Viewer,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<unknown> {
  return await ANSWERS[name]({ ...viewer, signal }, new Query(query));
}

/** Serializable, like the tree. */
async function readValue(request: Request, key: Uint8Array): Promise<StoredValue | null> {
  const { client, showsSecrets, signal } = request;
  const row = await client.kv.get(key, { serializable: true, signal });
  if (row === null) return null;
  const { createRevision, modRevision, version, lease } = row;
  const value = await showValue(key, row.value, { showsSecrets });
  return {
    value,
    createRevision,
    modRevision,
    version,
    lease: lease === 0n ? null : hex16(lease),
  };
}

class Query {
  readonly #given: URLSearchParams;

  constructor(given: URLSearchParams) {
    this.#given = given;
  }

  get sinceUnixMs(): number {
    return this.number("since") ?? Date.now() - SINCE_DEFAULT_MS;
  }

  get key(): Uint8Array {
    const key = this.bytes("key");
    if (key.length > 0) return key;
    throw new QuorateError("configuration", "the query names no key");
  }

  get by(): UsageBy | undefined {
    const by = this.#given.get("by") ?? undefined;
    if (by === undefined || by === "prefix" || by === "resource" || by === "namespace") return by;
    throw new QuorateError("configuration", `by=${by} is not prefix, resource, or namespace`);
  }

  bytes(name: string): Uint8Array {
    return fromPrintable(this.#given.get(name) ?? "");
  }

  number(name: string): number | null {
    const text = this.#given.get(name);
    if (text === null) return null;
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw new QuorateError("configuration", `${name}=${text} is not a whole number`);
  }
}
