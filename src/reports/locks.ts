/**
 * Reports which client holds each lock, and which clients wait for it. A lock is a queue of keys named `NAME/LEASE_ID`, and the
 * oldest key holds the lock. An election is the same kind of queue, but its keys have values.
 *
 * `quorate ctl locks`, the console, and the doctor use this report. It is made in three steps: find the names of the locks, read
 * the queue of each, and ask the members about the leases in those queues.
 */
import { Holders } from "../api/gen/methods.ts";
import { lockNameOf } from "../api/lease-ends.ts";
import { hex16 } from "../base/hex.ts";
import { EMPTY, fromKey, type Key, toKey } from "../base/bytes.ts";
import type { Client, KeyValue } from "../client/client.ts";
import type { ShownVitals } from "./events-report.ts";
import type { Contender, Locks } from "./holders-report.ts";
import { findLeases, gatherPermitted } from "./leases.ts";
import { askEach, type Survey, surveyMembers, whyCallFailed } from "./members.ts";
import { idText, printable, type Report, shownKey } from "./report.ts";

/** The most locks in a report. Even if each has `WAITERS_MAX` waiters, one request can ask about all of their leases. */
export const LOCKS_MAX = 200;
const WAITERS_MAX = 20;
const VALUE_BYTES_MAX = 64;
const SEARCHED_KEYS_MAX = 100_000;
const SEARCHED_PER_PAGE = 10_000;
/**
 * Matches a key that seems to be in a lock's queue, because it ends with a lease ID like those that servers choose. etcd 3.7
 * leaves out a key's lease when it is read with `keysOnly`, so `searchNames` cannot always compare the key with its lease.
 */
const LIKELY_QUEUE_KEY = /^(.*)\/[\da-f]{12,19}$/s;

export interface LocksOptions {
  readonly prefix?: Uint8Array | undefined;
  /** At most `LOCKS_MAX`, which is also the default. */
  readonly limit?: number | undefined;
}

interface LockNames extends Report {
  readonly names: readonly Key[];
  /** Whether the limit has left out some names. */
  readonly more: boolean;
}

interface Queue {
  readonly name: Key;
  /** The oldest key, which holds the lock. */
  readonly first: KeyValue;
  /** The next keys, at most `WAITERS_MAX`. */
  readonly waiting: readonly KeyValue[];
  /** The number of all keys in the queue, including the first. */
  readonly count: number;
}

export async function readLocks(
  client: Client,
  { prefix = EMPTY, limit = LOCKS_MAX }: LocksOptions = {},
): Promise<Locks> {
  const survey = await surveyMembers(client);
  // Without a leader, only serializable reads succeed.
  const hasLeader = survey.reached.some(({ id, status }) => status.leader === id);
  return await readSurveyedLocks(client, survey, { prefix, limit, serializable: !hasLeader });
}

/** Makes the report, asking only the members that `survey` has reached about locks and leases. */
async function readSurveyedLocks(
  client: Client,
  survey: Survey,
  { prefix, limit, serializable }: { prefix: Uint8Array; limit: number; serializable: boolean },
): Promise<Locks> {
  const { names, more, gaps } =
    (await askNames(client, survey, prefix, limit)) ??
    (await searchNames(client, prefix, limit, serializable));
  // Queues that the user may not read are left out.
  const queues = await gatherPermitted(names, (name) => readQueue(client, name, serializable));
  if (queues.length === 0) return { locks: [], more, gaps };
  const rows = queues.flatMap(({ first, waiting }) => [first].concat(waiting));
  const ids = [...new Set(rows.map(({ lease }) => lease))].filter((id) => id !== 0n);
  const revisions = rows.map(({ createRevision }) => createRevision);
  const found = await findLeases(client, survey, { ids, revisions, limit: ids.length });
  const leasesById = new Map(found.leases.map((lease) => [lease.id, lease]));
  // A client joined its queue when its key was created. The members report 0 or nothing if they do not know that time.
  const unixMsByRevision = new Map(
    revisions.map((revision, at) => [revision, found.revisionUnixMs[at] || null]),
  );
  const toContender = ({ key, value, createRevision, lease }: KeyValue): Contender => ({
    key: shownKey(key),
    value:
      printable(value.subarray(0, VALUE_BYTES_MAX)) + (value.length > VALUE_BYTES_MAX ? "..." : ""),
    createRevision,
    queuedUnixMs: unixMsByRevision.get(createRevision) ?? null,
    lease: leasesById.get(hex16(lease)) ?? null,
  });
  const locks = queues.map(({ name, first, waiting, count }) => {
    return {
      name: shownKey(fromKey(name)),
      holder: toContender(first),
      waiters: waiting.map(toContender),
      waiterCount: count - 1,
    };
  });
  return { locks, more, gaps: [...gaps, ...found.gaps] };
}

export interface LockWait {
  readonly name: string;
  /** For how long the first waiter has been waiting. */
  readonly waitMs: number;
}

/**
 * Returns the waits for the first `LOCKS_MAX` locks, the longest first. Candidates of an election do not count. A failure is
 * added to `gaps`.
 */
export async function readLockWaits(
  client: Client,
  { reached }: Survey,
  vitals: readonly ShownVitals[],
  gaps: string[],
): Promise<LockWait[]> {
  // The current time comes from the leader's vitals. Two cases are skipped:
  // - There is no leader, so every client waits.
  // - The leader has no vitals, as with etcd. Finding its locks would mean reading all keys.
  const leader = reached.find(({ id, status }) => status.leader === id);
  const nowMs = vitals.find(({ memberId }) => memberId === idText(leader?.id ?? 0n))?.unixMs;
  if (leader === undefined || nowMs === undefined) return [];
  try {
    const options = { prefix: EMPTY, limit: LOCKS_MAX, serializable: true };
    const { locks } = await readSurveyedLocks(
      client,
      { reached: [leader], unreached: [] },
      options,
    );
    const waits = locks.flatMap(({ name, waiters: [first] }) =>
      first?.value === "" ? { name: name.text, waitMs: nowMs - (first.queuedUnixMs ?? nowMs) } : [],
    );
    return waits.toSorted((a, b) => b.waitMs - a.waitMs);
  } catch (thrown) {
    gaps.push(`Could not list the locks: ${whyCallFailed(thrown)}.`);
    return [];
  }
}

/**
 * Asks the members for the names of the locks, which they find among the keys that have a lease. Returns null if no member can
 * answer.
 */
async function askNames(
  client: Client,
  survey: Survey,
  prefix: Uint8Array,
  limit: number,
): Promise<LockNames | null> {
  const { answers } = await askEach(client, survey, Holders.listLocks, { prefix, limit }, "locks");
  if (answers.length === 0) return null;
  const names = new Set(answers.flatMap(({ response }) => response.names.map(toKey)));
  const more = names.size > limit || answers.some(({ response }) => response.more);
  return { names: [...names].toSorted().slice(0, limit), more, gaps: [] };
}

/** Finds the names of the locks by listing the keys. This is the fallback for servers that cannot list locks, such as etcd. */
async function searchNames(
  client: Client,
  prefix: Uint8Array,
  limit: number,
  serializable: boolean,
): Promise<LockNames> {
  const names = new Set<Key>();
  const result = (more: boolean, gaps: readonly string[]): LockNames => ({
    names: [...names].toSorted(),
    more,
    gaps,
  });
  let searched = 0;
  for await (const { rows } of client.kv.pages(
    { prefix },
    { keysOnly: true, pageSize: SEARCHED_PER_PAGE, serializable },
  )) {
    if (searched >= SEARCHED_KEYS_MAX)
      return result(false, [
        `Only the first ${SEARCHED_KEYS_MAX} keys were searched for locks. To search the others, give a longer prefix.`,
      ]);
    searched += rows.length;
    for (const row of rows) {
      const key = toKey(row.key);
      // A lease of 0 may mean that the server has left it out, so only the form of the key can tell.
      const name =
        row.lease === 0n
          ? (LIKELY_QUEUE_KEY.exec(key)?.[1] as Key | undefined)
          : lockNameOf(key, row.lease);
      if (name === undefined || name === null || names.has(name)) continue;
      if (names.size === limit) return result(true, []);
      names.add(name);
    }
  }
  return result(false, []);
}

/**
 * Returns the lock's queue as its clients read it, or null if the keys form no queue. The oldest key below the name holds the
 * lock, whatever that key looks like.
 */
async function readQueue(client: Client, name: Key, serializable: boolean): Promise<Queue | null> {
  const { rows, count } = await client.kv.range(
    { prefix: fromKey(`${name}/` as Key) },
    { sort: { by: "create", order: "ascend" }, limit: 1 + WAITERS_MAX, serializable },
  );
  const [first, ...waiting] = rows;
  const isQueue = rows.some(
    ({ key, lease }) => lease !== 0n && lockNameOf(toKey(key), lease) !== null,
  );
  return first !== undefined && isQueue ? { name, first, waiting, count } : null;
}
