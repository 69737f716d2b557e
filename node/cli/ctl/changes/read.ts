/** Reads the present keys for a comparison, in parts that fit into memory. */
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import { KV } from "../../../../src/api/gen/methods.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import { toWireRange } from "../../../../src/client/bytes.ts";
import {
  type Client,
  ClientError,
  CompactedError,
  type KeyValue,
  op,
} from "../../../../src/client/client.ts";
import type { HistoryPoint } from "../../../../src/reports/archived-changes.ts";
import { readableRevision, revisionAt, type Scope } from "../../../../src/reports/past-revision.ts";
import { idText } from "../../../../src/reports/report.ts";
import type { KeyLine } from "../../base/key-lines.ts";
import { CtlError, Exit } from "../exit.ts";
import { isTooLarge } from "../too-large.ts";
import type { Pair } from "./compare.ts";

const READ_BYTES = 4 * 1024 * 1024;
const READ_KEYS_FIRST = 4;
const READ_KEYS_MAX = 64;
const PAGE_KEYS = 250;

export interface ClusterScope extends Scope {
  /** The cluster's ID and endpoints, as text for the user. */
  readonly cluster: string;
}

/** Returns the range at the store's current revision. Rejects if the user may not read it. */
export async function openScope(
  client: Client,
  range: Scope["range"],
  signal: AbortSignal,
): Promise<ClusterScope> {
  const request = rangeRequest({ ...toWireRange(range), countOnly: true });
  const { header } = await client.call(KV.range, request, "read", { signal });
  const { clusterId, revision } = assertDefined(header, "an answer has a header");
  const cluster = `${idText(clusterId)} at ${client.endpoints.join(",")}`;
  return { client, range, signal, revision, cluster };
}

/** Returns the scope at a past point, or as it is without one. Rejects if the store does not have that state. */
export async function scopeAt(
  scope: ClusterScope,
  point: HistoryPoint | null,
): Promise<ClusterScope> {
  if (point === null) return scope;
  const revision =
    point.kind === "time"
      ? await revisionAt(scope, point.unixMs, { mayBeLatest: true })
      : point.revision;
  return { ...scope, revision: await readableRevision(scope, revision) };
}

/** Yields the scope's keys with their values, in key order and at the scope's revision. */
export async function* pagesOf(scope: Scope): AsyncGenerator<readonly KeyValue[], void, undefined> {
  const { client, range, revision, signal } = scope;
  try {
    for await (const { rows } of client.kv.pages(range, { revision, signal, pageSize: PAGE_KEYS }))
      yield rows;
  } catch (thrown) {
    if (!(thrown instanceof CompactedError)) throw thrown;
    throw new CtlError(
      Exit.error,
      `revision ${revision} was compacted while its keys were read. Try again with the latest revision`,
    );
  }
}

export async function* rowsOf(scope: Scope): AsyncGenerator<KeyValue, void, undefined> {
  for await (const rows of pagesOf(scope)) yield* rows;
}

/** The number of keys in the next read. The API cannot limit a read in bytes, so the number follows from the previous values. */
export class GroupSize {
  #keys = READ_KEYS_FIRST;

  async *groupsOf<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item[], void, undefined> {
    const group: Item[] = [];
    for await (const item of items) if (group.push(item) >= this.#keys) yield group.splice(0);
    if (group.length > 0) yield group;
  }

  /** The next group may be twice as large, as long as values like the largest of these add up to about `READ_BYTES`. */
  adaptTo(rows: readonly { readonly value: Uint8Array }[]): void {
    if (rows.length === 0) return;
    const fitting = Math.ceil(READ_BYTES / Math.max(1, ...rows.map(({ value }) => value.length)));
    this.#keys = Math.min(READ_KEYS_MAX, 2 * this.#keys, fitting);
  }
}

/** Pairs lines in any order with their keys in the store. */
export async function* pairsOfLines(
  client: Client,
  lines: AsyncIterable<KeyLine>,
): AsyncGenerator<Pair, void, undefined> {
  const groupSize = new GroupSize();
  for await (const group of groupSize.groupsOf(lines)) {
    const rows = await readKeys(client, group);
    groupSize.adaptTo([...group, ...rows.filter((row) => row !== null)]);
    yield* group.map(({ key, value, isLeased }, at): Pair => {
      const row = rows[at] ?? undefined;
      // A line has no lease ID, so only the values are compared.
      const present = row && { key, value: row.value, modRevision: row.modRevision, lease: 0n };
      return { key, wanted: { key, value, lease: 0n, hasLeaseEnded: isLeased }, present };
    });
  }
}

/** Returns the row of each key, or null if it does not exist. */
export function readKeys(
  client: Client,
  keys: readonly { readonly key: Uint8Array }[],
  revision = 0,
): Promise<(KeyValue | null)[]> {
  return withinLimits(keys, async (part) => {
    const txn = client.kv.txn().do(...part.map(({ key }) => op.get(key, { revision })));
    return (await txn.commit()).responses;
  });
}

/** Whether a member has rejected a transaction because of its --max-txn-ops or --max-request-bytes. */
export function exceedsLimits(thrown: unknown): boolean {
  return isTooLarge(thrown) || (thrown instanceof ClientError && thrown.is("tooManyOps"));
}

/** Calls `send` with all items, and with halves of them as long as the member rejects the request as too large. */
export async function withinLimits<Item, Result>(
  items: readonly Item[],
  send: (part: readonly Item[]) => Promise<readonly Result[]>,
): Promise<Result[]> {
  try {
    return [...(await send(items))];
  } catch (thrown) {
    if (items.length <= 1 || !exceedsLimits(thrown)) throw thrown;
    const half = Math.ceil(items.length / 2);
    const parts = [items.slice(0, half), items.slice(half)];
    return (await Promise.all(parts.map((part) => withinLimits(part, send)))).flat();
  }
}
