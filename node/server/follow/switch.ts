/**
 * Runs a switch, in which this cluster takes over the writes from the source, the cluster that it follows. The switch freezes the
 * source with an alarm that stops writes, applies the last changes, and ends the following. In between, both clusters reject
 * writes. This cluster's log decides whether the switch has happened: it gets either an entry that ends the following, or one
 * that gives the switch up.
 *
 * If several standbys switch at once, the source's log decides between them. Each standby raises its own alarm, lists the alarms,
 * and continues only if it finds no other freeze. The second standby always finds the alarm of the first, because an alarm stays
 * unless its switch was given up.
 */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { describeRivalFreeze, freezeId } from "../../../src/api/freeze-alarm.ts";
import { FollowAction, FollowSource, FollowState } from "../../../src/api/gen/command.ts";
import { followSwitchResponse, type FollowSwitchResponse } from "../../../src/api/gen/follow.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { differentRevisions } from "./compare-hashes.ts";
import type { Connection } from "./connection.ts";
import { findFreeze, freezeSource, thawSource } from "./freeze.ts";
import { preconditionError, proposeChange } from "./propose-change.ts";
import { unlessAborted } from "./run-together.ts";
import { statusOfOther } from "./successor.ts";

/** A switch begins only if this cluster is at most this far behind the source. */
const LAG_MS_MAX = 1_000;
/** How many times a condition of the switch is checked before the switch is rejected. */
const ATTEMPTS = 5;
const COMPARE_AGAIN_MS = 500;
/** If the data cannot be compared now, an earlier comparison that found it equal is accepted up to this age. */
const LAST_EQUAL_AGE_MS_MAX = 3_600_000;
const COMPARE_MS_MAX = 600_000;
/**
 * The hashes are compared once before the freeze. They are compared again during the freeze only if that first comparison took at
 * most this share of `maxFreezeMs`, for example 50 ms of 2 s.
 */
const HASH_SHARE_MAX = 1 / 40;
/** How long to wait for the source to list or clear alarms. If clearing the freeze times out, the next connection clears it. */
const ANSWER_MS_MAX = 5_000;
/** How long to wait for another standby to give up its switch. After this time, that switch has probably completed. */
const RIVAL_MS_MAX = 2_000;
const LOOK_EVERY_MS = 50;

const FROZEN_ETCD_WARNING =
  "A frozen etcd still answers reads and watches with its old data, and renews leases. Those leases are kept alive here while this cluster reaches it. Stop the etcd as soon as its clients have moved.";

/**
 * Runs a switch, and rejects if the switch is not possible or was given up. `lastEqual` says when the data of both clusters was
 * last found equal; it is null if there is no such result. The switch is given up if it does not complete within `maxFreezeMs` of
 * the freeze.
 */
export async function switchOver(
  replica: Replica,
  connection: Connection,
  lastEqual: { readonly unixMs: number } | null,
  maxFreezeMs: number,
): Promise<FollowSwitchResponse> {
  // A rival is the ID of a freeze that another standby has raised at the source.
  const rival = await findFreeze(replica, connection.client, AbortSignal.timeout(ANSWER_MS_MAX));
  if (rival !== null)
    throw preconditionError(`${describeRivalFreeze(rival)}: only one cluster takes over`);
  await assertUpToDate(connection);
  const comparingAtMs = performance.now();
  await assertEqual(connection, lastEqual);
  const comparesWhileFrozen = performance.now() - comparingAtMs <= maxFreezeMs * HASH_SHARE_MAX;
  const unreported = await connection.source.unreported?.(AbortSignal.timeout(COMPARE_MS_MAX));
  await connection.log.add(unreported ?? []);
  await assertUpToDate(connection); // again, because those steps may have taken minutes
  const id = freezeId(randomInt(2 ** 32));
  await proposeChange(replica, { action: FollowAction.freeze, freezeId: id });
  const frozenAtMs = performance.now();
  // This signal aborts the takeover when the freeze has lasted too long.
  const limit = AbortSignal.timeout(maxFreezeMs);
  try {
    await unlessAborted(limit, takeOver(replica, connection, { id, comparesWhileFrozen }, limit));
  } catch (thrown) {
    // This rejects, unless the switch has completed after all.
    await giveUpUnlessCompleted(replica, connection, id, reasonOf(thrown, limit, maxFreezeMs));
  }
  const refusedMs = Math.ceil(performance.now() - frozenAtMs);
  const { revision } = replica.machine.store;
  replica.logger.info({ refusedMs, revision }, "switch completed; this cluster now accepts writes");
  const warnings =
    replica.machine.following.record.source === FollowSource.etcd ? [FROZEN_ETCD_WARNING] : [];
  return followSwitchResponse({ refusedMs, revision, warnings });
}

/** Freezes the source, applies its last changes, checks that both clusters have the same data, and ends the following. */
async function takeOver(
  replica: Replica,
  connection: Connection,
  { id, comparesWhileFrozen }: { readonly id: bigint; readonly comparesWhileFrozen: boolean },
  limit: AbortSignal,
): Promise<void> {
  const { client, log, source } = connection;
  await freezeSource(client, id, limit);
  await Promise.all([
    awaitOnlyFreeze(replica, connection, id, limit),
    assertSourceFollowsNoCluster(replica, connection, limit),
    // Waits until this cluster has applied every write that the source has acknowledged.
    connection.awaitSourcePosition(limit),
  ]);
  // Add the changes that the source's stream does not report: the last changes to etcd's leases.
  await log.add((await source.remainder?.(limit)) ?? []);
  await log.drain();
  const { revision } = replica.machine.store;
  if (revision !== source.revision)
    throw dataDiffersError(differentRevisions(revision, source.revision));
  const comparison = comparesWhileFrozen ? await connection.compare(limit) : null;
  if (comparison?.kind === "different") throw dataDiffersError(comparison);
  limit.throwIfAborted();
  await proposeChange(replica, { action: FollowAction.end, freezeId: id });
}

/**
 * Resolves once this switch's freeze is the only one at the source, and otherwise rejects. If two switches find each other, the
 * one with the higher ID gives up and the other one waits for that, so that they do not both fail.
 */
async function awaitOnlyFreeze(
  replica: Replica,
  { client }: Connection,
  id: bigint,
  limit: AbortSignal,
): Promise<void> {
  const endMs = performance.now() + RIVAL_MS_MAX;
  for (;;) {
    const rival = await findFreeze(replica, client, limit);
    if (rival === null) return;
    if (rival < id || performance.now() >= endMs)
      throw new QuorateError("aborted", describeRivalFreeze(rival));
    await sleep(LOOK_EVERY_MS, null, { signal: limit });
  }
}

/**
 * Rejects if the source itself follows a third cluster, whose writes the freeze would not stop. A Quorate cluster that begins to
 * follow stops serving its log, so a standby that reads the log needs no check. But with --follow=etcd, a standby reads watch
 * events instead, and the source still sends those.
 */
async function assertSourceFollowsNoCluster(
  { machine }: Replica,
  { client }: Connection,
  limit: AbortSignal,
): Promise<void> {
  const status = machine.following.followsEtcd ? await statusOfOther(client, limit) : null;
  if ((status?.follow?.state ?? FollowState.off) !== FollowState.off)
    throw new QuorateError("aborted", "the followed cluster follows another one itself");
}

function dataDiffersError({ reason }: { readonly reason: string }): QuorateError {
  return new QuorateError("aborted", `the data differs: ${reason}`);
}

/**
 * Gives the switch up, unfreezes the source, and rejects with `reason`. Resolves instead if the switch turns out to have
 * happened.
 */
async function giveUpUnlessCompleted(
  replica: Replica,
  { client }: Connection,
  id: bigint,
  reason: string,
): Promise<void> {
  try {
    await proposeChange(replica, { action: FollowAction.thaw, freezeId: id });
  } catch (error) {
    // The proposal also fails if the entry that ends the following was committed first.
    if (await hasSwitchCompleted(replica, id)) return;
    throw new QuorateError(
      "unavailable",
      `quorate: the switch was interrupted (${reason}). Unless it has already completed, the next leader of this cluster will cancel it: check the follow status`,
      error,
    );
  }
  const isThawed = await thawSource(client, id, AbortSignal.timeout(ANSWER_MS_MAX)).then(
    () => true,
    () => false,
  );
  const outcome = isThawed
    ? "the followed cluster takes writes again"
    : "the followed cluster will take writes again as soon as it is reachable";
  throw preconditionError(`the switch was canceled, and ${outcome}: ${reason}`);
}

/** Whether the switch with this ID has completed. Rejects if this member cannot reach a quorum. */
async function hasSwitchCompleted(replica: Replica, id: bigint): Promise<boolean> {
  await linearize(replica);
  const { isActive, record } = replica.machine.following;
  return !isActive && record.freezeId === id;
}

/** Rejects if this cluster lags behind the source. Checks several times, because one slow answer should not prevent a switch. */
async function assertUpToDate(connection: Connection): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++)
    if (await connection.isUpToDate(LAG_MS_MAX)) return;
  throw preconditionError(
    "this cluster is more than a second behind the followed one: try again later",
  );
}

/** Rejects unless the data of both clusters is equal. If the data cannot be compared now, a recent comparison is enough. */
async function assertEqual(
  connection: Connection,
  lastEqual: { readonly unixMs: number } | null,
): Promise<void> {
  const wasRecentlyEqual =
    lastEqual !== null && Date.now() - lastEqual.unixMs < LAST_EQUAL_AGE_MS_MAX;
  for (let attempt = 1; ; attempt++) {
    const comparison = await connection.compare(AbortSignal.timeout(COMPARE_MS_MAX));
    // "unfit" means that the clusters cannot be compared now.
    if (comparison.kind === "equal" || (comparison.kind === "unfit" && wasRecentlyEqual)) return;
    if (comparison.kind === "different" || attempt === ATTEMPTS)
      throw preconditionError(`the data differs or could not be compared: ${comparison.reason}`);
    await sleep(COMPARE_AGAIN_MS); // a member of the source may be behind, or a compaction in progress
  }
}

function reasonOf(thrown: unknown, limit: AbortSignal, maxFreezeMs: number): string {
  if (limit.aborted) return `it did not complete within ${maxFreezeMs} ms`;
  return QuorateError.from(thrown).message;
}
