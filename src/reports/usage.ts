/**
 * Builds the report of what fills the store, for the command line and the console. The figures come from a count (`UsageCount`):
 * one pass over the keys that adds up their number and size for each row of the report. Normally, a member does that. etcd
 * cannot, so its keys are read and counted here.
 */
import type { StatusResponse } from "../api/gen/maintenance.ts";
import { Usage } from "../api/gen/methods.ts";
import { encodeKeyValue } from "../api/gen/mvcc.ts";
import {
  type UsageCount,
  usageCount,
  type UsageGroup,
  usageGroup,
  UsageGrouping,
  UsageKind,
  type UsageResponse,
} from "../api/gen/usage.ts";
import { EMPTY, fromKey, type Key, toKey } from "../base/bytes.ts";
import type { Client, KeyValue } from "../client/client.ts";
import { nullIfUnimplemented } from "../client/error.ts";
import { countedTowardQuota } from "./quota.ts";
import { printable, shownKey } from "./report.ts";
import { parseResourceKey, REGISTRY } from "./resource-key.ts";
import type { UsageBy, UsageFigures, UsageReport, UsageRow } from "./usage-report.ts";
import { scanKeys } from "./usage-scan.ts";
import { bytesOf, restOf, rootOf, ROWS_DEFAULT, Tally } from "./usage-tally.ts";
import { showLimits } from "./writers.ts";

/** The timeout is long, because a member without an earlier count must finish a new one before it answers. */
const COUNT_TIMEOUT_MS = 600_000;

export interface UsageOptions {
  readonly prefix?: Uint8Array | undefined;
  /** By default `resource` if most keys are those of Kubernetes and there is no `depth`, and else `prefix`. */
  readonly by?: UsageBy | undefined;
  readonly depth?: number | undefined;
  /** The number of rows: 20 by default, and at most 500. */
  readonly limit?: number | undefined;
  /** The time from which growth is measured; by default a day ago. */
  readonly sinceUnixMs?: number | undefined;
  /** Accepts figures up to this age, which cost the member nothing. */
  readonly maxAgeMs?: number | undefined;
  /** Waits for a new count even if it takes long, instead of accepting earlier figures. */
  readonly wait?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The options that decide the rows of the report, with their defaults filled in. */
export interface UsageQuery {
  readonly prefix: Key;
  readonly by: UsageBy;
  readonly depth: number;
  readonly limit: number;
}

export async function readUsage(client: Client, options: UsageOptions = {}): Promise<UsageReport> {
  const { status, query } = await prepare(client, options);
  const counted = await askMember(client, query, options);
  return counted ?? (await scan(client, query, status, options.signal));
}

/** Like `readUsage`, but returns null instead of reading all keys if the member cannot count. */
export async function readCountedUsage(
  client: Client,
  options: UsageOptions,
): Promise<UsageReport | null> {
  return await askMember(client, (await prepare(client, options)).query, options);
}

async function prepare(
  client: Client,
  options: UsageOptions,
): Promise<{ readonly status: StatusResponse; readonly query: UsageQuery }> {
  const { signal } = options;
  // If no member answers, this call fails within the client's default timeout. The count would wait for `COUNT_TIMEOUT_MS`.
  const status = await client.maintenance.status({ signal });
  const query = await usageQuery(options, async (prefix) =>
    // If the keys cannot be counted, as for a user without permission, NaN makes `usageQuery` group the rows by prefix.
    client.kv.count({ prefix: fromKey(prefix) }, { serializable: true, signal }).catch(() => NaN),
  );
  return { status, query };
}

/** Asks a member for its count. Returns null if the member cannot count. */
async function askMember(
  client: Client,
  query: UsageQuery,
  { sinceUnixMs = 0, maxAgeMs = 0, wait = false, signal }: UsageOptions,
): Promise<UsageReport | null> {
  const request = { ...query, prefix: fromKey(query.prefix), by: UsageGrouping[query.by] };
  const options = { signal, timeoutMs: COUNT_TIMEOUT_MS, attemptTimeoutMs: COUNT_TIMEOUT_MS };
  const response = await client
    .call(Usage.count, { ...request, sinceUnixMs, maxAgeMs, wait }, "local", options)
    .catch(nullIfUnimplemented);
  return response === null ? null : fromMember(query, response);
}

/** Fills in the defaults of the options. `countKeys` returns the number of keys with a prefix. */
export async function usageQuery(
  { prefix: bytes = EMPTY, by, depth, limit = ROWS_DEFAULT }: UsageOptions,
  countKeys: (prefix: Key) => Promise<number> | number,
): Promise<UsageQuery> {
  const prefix = toKey(bytes);
  const query = { prefix, depth: depth ?? 1, limit };
  // Only a prefix such as "", "/", or "/registry/" covers all of Kubernetes' objects.
  const coversRegistry = REGISTRY.startsWith(prefix);
  if (by !== undefined || depth !== undefined || !coversRegistry)
    return { ...query, by: by ?? "prefix" };
  const [objects, all] = await Promise.all([countKeys(REGISTRY as Key), countKeys(prefix)]);
  return { ...query, by: objects > all / 2 ? "resource" : "prefix" };
}

export function tallyFor(query: UsageQuery): Tally {
  return new Tally([{ ...query, by: UsageGrouping[query.by] }]);
}

/**
 * Builds a report from a count alone, without the count's age, and without the member's space and limits. `knows` says whether
 * the count includes the size of old versions (`history`), and the sizes at an earlier count (`growth`).
 */
export function reportOf(
  query: UsageQuery,
  count: UsageCount,
  knows: { readonly history: boolean; readonly growth: boolean },
): UsageReport {
  const figuresOf = (group: UsageGroup): UsageFigures => ({
    keys: group.keys,
    liveBytes: group.liveBytes,
    historyBytes: knows.history ? group.historyBytes : null,
    // `earlierBytes` is -1 if the earlier size of this group is not known.
    grewBytes: knows.growth && group.earlierBytes >= 0 ? bytesOf(group) - group.earlierBytes : null,
    writesPerSecond: count.writesMs > 0 ? (1000 * group.writes) / count.writesMs : null,
    largestBytes: group.largestBytes > 0 ? group.largestBytes : null,
  });
  const total = count.total ?? usageGroup();
  const other = restOf(total, count.rows);
  return {
    prefix: shownKey(fromKey(query.prefix)),
    by: query.by,
    revision: count.revision,
    ageMs: null,
    sinceUnixMs: null,
    writesMs: count.writesMs,
    isPartial: false,
    total: figuresOf(total),
    rows: count.rows.map((row) => ({ ...namesOf(query, row), ...figuresOf(row), limit: null })),
    other: bytesOf(other) > 0 ? figuresOf(other) : null,
    largest: count.largest.map(({ name, liveBytes }) => ({
      key: shownKey(name),
      bytes: liveBytes,
    })),
    limits: [],
    space: null,
    gaps: [],
  };
}

function fromMember(query: UsageQuery, response: UsageResponse): UsageReport {
  const { ageMs, earlierUnixMs, dbBytes, quotaBytes, fullInMs, growthMs } = response;
  const count = response.count ?? usageCount();
  const knowsGrowth = earlierUnixMs > 0;
  const whyNoGrowth = response.isPartial
    ? "The figures leave out the growth, and the keys that this user may not read."
    : "The growth is not known yet, because the member has no earlier count.";
  const report = reportOf(query, count, { history: true, growth: knowsGrowth });
  const limits = showLimits(response.limits, query.prefix);
  const limitOf = (row: UsageRow): UsageRow["limit"] =>
    limits.find(({ prefix }) => prefix.base64 === row.prefix?.base64) ?? null;
  return {
    ...report,
    rows: report.rows.map((row) => ({ ...row, limit: limitOf(row) })),
    limits,
    ageMs,
    isPartial: response.isPartial,
    sinceUnixMs: knowsGrowth ? earlierUnixMs : null,
    space: {
      dbBytes,
      quotaUsedBytes: countedTowardQuota(response.quotaUsedBytes, dbBytes),
      quotaBytes: quotaBytes > 0 ? quotaBytes : null,
      fullInMs: fullInMs >= 0 ? fullInMs : null,
      growthMs: growthMs || null,
    },
    gaps: knowsGrowth ? [] : [whyNoGrowth],
  };
}

/** Builds the report by reading all keys, for a server that cannot count. */
async function scan(
  client: Client,
  query: UsageQuery,
  { dbSize, dbSizeQuota }: StatusResponse,
  signal: AbortSignal | undefined,
): Promise<UsageReport> {
  const beganMs = performance.now();
  const tally = tallyFor(query);
  // A read shows only the current versions, so the bytes of history and the number of writes are 0.
  const add = (row: KeyValue): void => tally.add(toKey(row.key), encodeKeyValue(row).length, 0, 0);
  const revision = await scanKeys(client, query.prefix, add, signal);
  const count = { ...tally.finish(), revision };
  return {
    ...reportOf(query, count, { history: false, growth: false }),
    ageMs: Math.round(performance.now() - beganMs),
    space: {
      dbBytes: dbSize,
      quotaUsedBytes: dbSize,
      quotaBytes: dbSizeQuota > 0 ? dbSizeQuota : null,
      fullInMs: null,
      growthMs: null,
    },
    gaps: [
      "Could not get history, growth, and write rates: the member runs etcd. 'quorate snapshot usage' shows the history in a snapshot.",
    ],
  };
}

/** Returns the name that a row shows, and the prefix or the single key that it stands for. A namespace's row has neither. */
function namesOf(
  { by, prefix }: UsageQuery,
  { kind, name }: UsageGroup,
): Pick<UsageRow, "name" | "prefix" | "key"> {
  const shown = shownKey(name);
  if (kind === UsageKind.singleKey) return { name: shown.text, prefix: null, key: shown };
  if (kind === UsageKind.keysOfNamespace)
    return { name: shown.text || "(cluster-wide)", prefix: null, key: null };
  const found = by === "resource" ? parseResourceKey(toKey(name), rootOf(prefix)) : null;
  const text = found === null ? shown.text : printable(fromKey(found.resource as Key));
  return { name: text, prefix: shown, key: null };
}
