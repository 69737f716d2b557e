/**
 * The Usage service reports what fills the store, and which clients write the most. A count adds up the sizes of keys in groups,
 * for example by prefix, and has one row for each of the largest groups. A call normally makes its own count. The member also
 * counts all keys periodically, and saves those counts to measure growth.
 */
import { API_ERRORS, type ApiError } from "../../../../../src/api/api-errors.ts";
import {
  decodeUsageRequest,
  decodeWritersRequest,
  encodeUsageResponse,
  encodeWritersResponse,
  type PrefixLimitState,
  type UsageCount,
  usageGroup,
  UsageGrouping,
  type UsageRequest,
  type WriterCount,
  type WritersRequest,
} from "../../../../../src/api/gen/usage.ts";
import type { Interval } from "../../../../../src/auth/permission.ts";
import { fromKey, type Key, prefixEnd, toKey } from "../../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import type { ServerCall, UnaryCall } from "../../../../../src/grpc/service.ts";
import { TREND_MS_MIN } from "../../../../../src/reports/usage-report.ts";
import {
  bytesOf,
  PREFIX_BYTES_MAX,
  ROWS_DEFAULT,
  ROWS_MAX,
} from "../../../../../src/reports/usage-tally.ts";
import { fail, failWith } from "../../../../replica/consensus/fail.ts";
import { type Forecast, soonest } from "../../../../recorder/quota-forecast.ts";
import type { WantedRows } from "../../../../recorder/usage.ts";
import { systemScheduler } from "../../../../base/runtime/scheduler.ts";
import type { Replica } from "../../../../replica/consensus/replica.ts";
import { headerOf } from "../../headers.ts";
import { authRevisionError, type Principal } from "../../access/principal.ts";
import type { Unary } from "../../row.ts";
import { answerInSlot } from "../reply-slots.ts";
import type { ReportContext } from "./context.ts";

/** If a call's own count takes longer than this, the call is answered from the member's last periodic count, where possible. */
const OWN_COUNT_TIMEOUT_MS = 1_200;
/** The most counts in progress at a time. Each takes a slice of every iteration of the event loop. */
const COUNTS_MAX = 4;
/** The most calls that count or wait to count. */
const CALLS_MAX = 64;
/** How often a waiting call checks whether fewer than `COUNTS_MAX` counts are in progress. */
const SLOT_POLL_MS = 10;
const DAY_MS = 86_400_000;

function checkUsage({ prefix, by, depth, limit }: UsageRequest): ApiError | null {
  const invalid = (text: string): ApiError => ({
    code: "invalidArgument",
    text: `quorate: ${text}`,
  });
  if (prefix.length > PREFIX_BYTES_MAX)
    return invalid(`the prefix is longer than ${PREFIX_BYTES_MAX} bytes`);
  if (!Object.values<number>(UsageGrouping).includes(by)) return invalid(`${by} is not a grouping`);
  if (depth < 0) return invalid("the depth is negative");
  return limit < 0 || limit > ROWS_MAX ? invalid(`the limit is not from 0 to ${ROWS_MAX}`) : null;
}

/** Handles a request for a count. */
export const count: Unary<ReportContext> = (context, call, message, principal) => {
  const request = decodeUsageRequest(message);
  const error = checkUsage(request);
  if (error !== null) fail(call, error);
  else
    replyWithCount(context, call, request, principal).catch((thrown: unknown) =>
      failWith(call, thrown),
    );
};

/**
 * Lists the clients that write the most. What a user sees depends on its permissions:
 * - Any user sees its own clients.
 * - A user who may read all keys also sees the forecast, and what other clients write, but not who they are.
 * - Root sees everything, as in the Events service.
 *
 * `fullInMs` is -1 if there is no forecast that the user may see.
 */
export const listWriters: Unary<ReportContext> = (context, call, message, principal) => {
  const request = decodeWritersRequest(message);
  answerInSlot(context, call, () => replyWithWriters(context, call, request, principal));
};

function replyWithWriters(
  context: ReportContext,
  call: UnaryCall,
  request: WritersRequest,
  principal: Principal | null,
): void {
  const { replica, writers, usage } = context;
  const { machine } = replica;
  const isRoot = principal === null || machine.auth.grantsOf(principal.user)?.root === true;
  const seesAllKeys = mayReadAllKeys(replica, principal);
  // Returns the writer in full, without its identity (`isOthers`), or not at all.
  const visiblePart = (one: WriterCount): WriterCount[] => {
    if (isRoot || one.user === principal.user) return [one];
    return seesAllKeys ? [{ ...one, host: "", user: "", program: "", isOthers: true }] : [];
  };
  call.reply(
    encodeWritersResponse({
      header: headerOf(replica, machine.store.revision),
      writers: writers.counts(request).flatMap(visiblePart),
      windowMs: Math.round(
        performance.now() - (request.sinceStart ? writers.startedMs : writers.sinceMs),
      ),
      isPartial: !isRoot,
      fullInMs: seesAllKeys ? (usage.forecast?.fullInMs ?? -1) : -1,
      limits: readableLimits(context, principal),
    }),
  );
}

/** Stops the count of a call that the client has canceled. `replyWithCount` puts the controller into `call.context`. */
export function cancel(call: ServerCall): void {
  if (call.context instanceof AbortController) call.context.abort();
}

/**
 * Answers a request for a count. Up to three counts are involved:
 * - `periodicCount` has the requested rows of the member's last periodic count.
 * - `currentCount` is the one that the response shows: a new count of the keys that the user may read, or else `periodicCount`.
 * - `earlierCount` is an older periodic count, by default from about a day ago. Growth is measured against it.
 */
async function replyWithCount(
  context: ReportContext,
  call: UnaryCall,
  request: UsageRequest,
  principal: Principal | null,
): Promise<void> {
  const { replica, usage } = context;
  const { config } = replica;
  const { by, depth, limit, sinceUnixMs } = request;
  const prefix = toKey(request.prefix);
  const readable = readableKeys(replica, principal, prefix);
  if (readable.ranges.length === 0) {
    fail(call, API_ERRORS.permissionDenied);
    return;
  }
  const seesAllKeys = mayReadAllKeys(replica, principal);
  const abort = new AbortController();
  call.context = abort;
  const savedCounts = await usage.load();
  // `CALLS_MAX` does not limit the calls that the periodic count answers.
  await systemScheduler.turn(call);
  const wantedRows = { prefix, by, depth: depth || 1, limit: limit || ROWS_DEFAULT };
  // Only a user who may read all keys gets the periodic count. It keeps the largest groups and values of the whole store, so
  // even its rows under a readable prefix depend on other keys.
  const periodicCount = seesAllKeys ? usage.lastFor(wantedRows) : null;
  const currentCount = await countOrUsePeriodic(
    context,
    { ...request, wantedRows, periodicCount },
    readable,
    abort.signal,
  );
  // Users or roles may have changed during the count, and `readable` would then be out of date.
  const error = authRevisionError(replica, principal);
  if (error !== null) {
    fail(call, error);
    return;
  }
  // A user who may read only some keys under the prefix sees no growth, because the earlier count includes the other keys.
  const earlierCount = readable.isPartial
    ? null
    : savedCounts.nearestSample(sinceUnixMs || Date.now() - DAY_MS, currentCount.unixMs);
  // The forecast says when the quota will be reached. It is the sooner of two: one from the latest rate of growth, and the trend
  // since `earlierCount`. The quota applies to all keys, so a request with a prefix takes the trend from the last periodic count.
  const countOfAllKeys = prefix === "" ? currentCount : usage.last;
  const trend = trendOf(replica, countOfAllKeys, earlierCount);
  const forecast = seesAllKeys && !usage.isFull ? soonest([usage.forecast, trend]) : null;
  call.reply(
    encodeUsageResponse({
      header: headerOf(replica, replica.machine.store.revision),
      // `compare` adds each group's earlier size to its row.
      count: usage.compare(currentCount, prefix, earlierCount),
      ageMs: Math.max(0, Date.now() - currentCount.unixMs),
      isPartial: readable.isPartial,
      earlierUnixMs: earlierCount?.unixMs ?? 0,
      dbBytes: replica.space.bytes,
      quotaBytes: Number.isFinite(config.quotaBytes) ? config.quotaBytes : -1,
      quotaUsedBytes: replica.space.quotaUsedBytes,
      fullInMs: forecast?.fullInMs ?? -1,
      growthMs: forecast?.growthMs ?? 0,
      limits: readableLimits(context, principal),
    }),
  );
}

interface ReadableKeys {
  readonly ranges: readonly Interval[];
  /** Whether the user may not read some of the keys under the prefix. */
  readonly isPartial: boolean;
}

function readableKeys(replica: Replica, principal: Principal | null, prefix: Key): ReadableKeys {
  const all: Interval = { from: (prefix || "\0") as Key, end: prefixEnd(prefix) };
  const grants = principal && replica.machine.auth.grantsOf(principal.user);
  if (principal === null || grants?.root === true || grants?.read.covers(all) === true)
    return { ranges: [all], isPartial: false };
  return { ranges: grants?.read.within(all) ?? [], isPartial: true };
}

function mayReadAllKeys(replica: Replica, principal: Principal | null): boolean {
  return !readableKeys(replica, principal, "" as Key).isPartial;
}

function readableLimits(context: ReportContext, principal: Principal | null): PrefixLimitState[] {
  return context.prefixLimits.states
    .filter(({ prefix }) => !readableKeys(context.replica, principal, prefix).isPartial)
    .map(({ prefix, limitBytes, usedBytes }) => ({
      prefix: fromKey(prefix),
      limitBytes,
      usedBytes,
    }));
}

interface CountRequest extends Pick<UsageRequest, "wait" | "maxAgeMs"> {
  /** How to group the keys, and how many groups to return. */
  readonly wantedRows: WantedRows;
  /** Those rows of the last periodic count; null if that count lacks them, or if the user may not see it. */
  readonly periodicCount: UsageCount | null;
}

/**
 * Counts the keys, or returns the last periodic count instead. The periodic count is used if it is younger than `maxAgeMs`.
 * Unless the request says `wait`, it is also used if too many calls are counting, or if counting takes too long.
 */
async function countOrUsePeriodic(
  { usage }: ReportContext,
  { wantedRows, periodicCount, wait, maxAgeMs }: CountRequest,
  { ranges }: ReadableKeys,
  signal: AbortSignal,
): Promise<UsageCount> {
  if (periodicCount !== null && Math.abs(Date.now() - periodicCount.unixMs) < maxAgeMs)
    return periodicCount;
  const fallback = wait ? null : periodicCount;
  if (usage.calls >= CALLS_MAX) {
    if (fallback !== null) return fallback;
    const text = `quorate: the member is already counting keys for ${CALLS_MAX} calls: try again later`;
    throw new QuorateError("resourceExhausted", text);
  }
  const deadlineMs = fallback === null ? Infinity : performance.now() + OWN_COUNT_TIMEOUT_MS;
  const tooLong = new QuorateError("deadlineExceeded", "the count takes too long");
  // Awaited between the slices of the count, and while it waits to begin. Throwing ends the count.
  const pause = async (): Promise<void> => {
    await systemScheduler.turn();
    signal.throwIfAborted();
    if (performance.now() > deadlineMs) throw tooLong;
  };
  // Calls that wait for their turn are counted here too. A call takes one of the `COUNTS_MAX` slots only when its count begins.
  usage.calls++;
  try {
    while (usage.runningCounts >= COUNTS_MAX) await systemScheduler.sleep(SLOT_POLL_MS).then(pause);
    usage.runningCounts++;
    return await usage.count([wantedRows], ranges, pause).finally(() => usage.runningCounts--);
  } catch (error) {
    if (error !== tooLong || fallback === null) throw error;
    // Brings the next periodic count forward, since clients now depend on it.
    usage.requestPeriodicCountSoon();
    return fallback;
  } finally {
    usage.calls--;
  }
}

/**
 * Returns when the quota will be reached at the growth between `earlier` and `later`, which are counts of all keys. Returns null
 * if one of them is missing, if the store has not grown, or if the counts are too close together.
 */
function trendOf(
  replica: Replica,
  later: UsageCount | null,
  earlier: UsageCount | null,
): Forecast | null {
  if (earlier === null || later === null) return null;
  const grewBytes = bytesOf(later.total ?? usageGroup()) - bytesOf(earlier.total ?? usageGroup());
  const leftBytes = Math.max(0, replica.space.roomBytes);
  const growthMs = later.unixMs - earlier.unixMs;
  const fullInMs = Math.round((leftBytes / grewBytes) * growthMs);
  const isTrend = growthMs >= TREND_MS_MIN && grewBytes > 0 && Number.isSafeInteger(fullInMs);
  return isTrend ? { fullInMs, growthMs } : null;
}
