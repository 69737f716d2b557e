/** Lists the latest changes under a prefix, by revision, for `quorate ctl history --prefix`. */
import type { KeyValue } from "../api/gen/mvcc.ts";
import type { Client } from "../client/client.ts";
import { nullIfUnimplemented } from "../client/error.ts";
import { completeFromPeers } from "./history-peers.ts";
import type { PrefixHistoryReport, PrefixRevision } from "./history-report.ts";
import { describeChanges, describeOrigin, isBefore } from "./history.ts";
import { bareChange, type Change, readByHistory } from "./key-changes.ts";
import {
  eventsFrom,
  firstUncompactedRevision,
  readRevision,
  type Scope,
  SEARCH_GROWTH,
  SEARCH_REVISIONS,
} from "./past-revision.ts";
import { shownKey } from "./report.ts";
import type { ValueOptions } from "./shown-value.ts";

export interface PrefixHistoryOptions extends ValueOptions {
  readonly prefix: Uint8Array;
  /** The maximum numbers of revisions, and of keys in each. */
  readonly limit: number;
  readonly keysMax: number;
  readonly beforeRevision: number | null;
  readonly sinceUnixMs: number | null;
  readonly signal: AbortSignal;
}

/** The changes of one revision. `rows` has the first of its `count` keys, each with its previous version. */
interface Written {
  readonly first: KeyValue;
  count: number;
  readonly rows: { readonly row: KeyValue; readonly previous: KeyValue | null }[];
}

export async function readPrefixHistory(
  client: Client,
  options: PrefixHistoryOptions,
): Promise<PrefixHistoryReport> {
  const { prefix, limit, beforeRevision, sinceUnixMs, signal } = options;
  const range = { prefix };
  const latest = { client, range, signal, revision: await readRevision(client, range, signal) };
  const oldest = await firstUncompactedRevision(latest, 1);
  const scope = {
    ...latest,
    revision: Math.min(latest.revision, (beforeRevision ?? Infinity) - 1),
  };
  // One more revision than is listed tells whether there is another page.
  const found = await findLatest(scope, oldest, { ...options, limit: limit + 1 });
  const origins = await Promise.all(found.map(({ first }) => originOf(scope, first)));
  const all = await Promise.all(found.map((each, at) => describe(each, origins[at], options)));
  const recent = all.filter((each) => !isBefore(each, sinceUnixMs));
  const revisions = recent.slice(0, limit);
  const hasMore = recent.length > limit;
  const gaps = new Set(origins.flatMap((origin) => origin?.gaps ?? []));
  if (origins.includes(null))
    gaps.add(
      `The member does not record the times and users of changes${sinceUnixMs === null ? "" : ", so --since has no effect"}.`,
    );
  if (!hasMore && recent.length === all.length && oldest > 1)
    gaps.add(`Any changes before revision ${oldest} were compacted.`);
  const nextBeforeRevision = hasMore ? (revisions.at(-1)?.revision ?? null) : null;
  return { prefix: shownKey(prefix), revisions, nextBeforeRevision, gaps: [...gaps] };
}

/** Returns the newest revisions first. A watch only runs forward, so each search begins further back than the one before. */
async function findLatest(
  scope: Scope,
  oldest: number,
  { limit, keysMax }: PrefixHistoryOptions,
): Promise<Written[]> {
  const found: Written[] = [];
  let revision = scope.revision;
  for (
    let back = SEARCH_REVISIONS / SEARCH_GROWTH;
    revision >= oldest && found.length < limit;
    back *= SEARCH_GROWTH
  ) {
    const from = Math.max(oldest, revision - back);
    const older: Written[] = [];
    for await (const event of eventsFrom({ ...scope, revision }, from, { previous: true })) {
      let written = older.at(-1);
      if (written?.first.modRevision !== event.row.modRevision) {
        written = { first: event.row, count: 0, rows: [] };
        if (older.push(written) > limit - found.length) older.shift();
      }
      if (written.count++ < keysMax) written.rows.push(event);
    }
    found.push(...older.reverse());
    revision = from - 1;
  }
  return found;
}

interface Origin {
  readonly change: Change | undefined;
  readonly gaps: readonly string[];
}

/** Asks for the time and the user of one change, which hold for its whole revision. Null if the member records none. */
async function originOf({ client, signal }: Scope, row: KeyValue): Promise<Origin | null> {
  const query = { key: row.key, before: row.modRevision + 1, count: 2, signal };
  const stored = await readByHistory(client, query).catch(nullIfUnimplemented);
  if (stored === null) return null;
  const { changes, gaps } = await completeFromPeers(client, stored, query);
  return { change: changes.find(({ kv }) => kv.modRevision === row.modRevision), gaps };
}

async function describe(
  { first, count, rows }: Written,
  origin: Origin | null | undefined,
  options: ValueOptions,
): Promise<PrefixRevision> {
  const change = origin?.change ?? bareChange(first, "store");
  const changes = [];
  for (const { row, previous } of rows) {
    const older = previous === null ? [] : [bareChange(previous, "store")];
    const [version] = await describeChanges([{ ...change, kv: row }, ...older], options);
    if (version === undefined) continue;
    const { kind, lease, value, diff } = version;
    changes.push({ key: shownKey(row.key), kind, lease, value, diff });
  }
  return { ...describeOrigin(change), count, changes };
}
