/** `quorate ctl member promote --wait`: repeats the promotion of a learner until it succeeds. */
import { setTimeout as sleep } from "node:timers/promises";
import type { MemberPromoteResponse } from "../../../src/api/gen/cluster.ts";
import { Cluster } from "../../../src/api/gen/methods.ts";
import { ClientError } from "../../../src/client/error.ts";
import type { Context } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { type DescribeBadId, memberIdAmong, membersMatching } from "./member-id.ts";

const RETRY_MS = 500;
const UNSTARTED = "no member has that name, but a learner has yet to start";
const TOO_FEW = "too few members are connected for the larger quorum";

export interface Promotion {
  readonly id: bigint;
  readonly answer: MemberPromoteResponse;
  readonly wasVoter: boolean;
}

export async function promote(ctl: Context, id: bigint): Promise<Promotion> {
  const answer = await (await ctl.client()).call(Cluster.memberPromote, { id }, "write");
  return { id, answer, wasVoter: false };
}

/** `given` is the member's ID or name. Says on standard error what it waits for. */
export async function awaitPromotion(
  ctl: Context,
  given: string,
  describe: DescribeBadId,
): Promise<Promotion> {
  const limitMs = ctl.isSet("command-timeout") ? ctl.flags["command-timeout"] : Infinity;
  const deadlineMs = performance.now() + limitMs;
  for (let lastReason: string | null = null; ;) {
    const outcome: Promotion | string = await attempt(ctl, given, describe).catch(
      (thrown: unknown) => reasonToWait(thrown, lastReason !== null),
    );
    if (typeof outcome !== "string") return outcome;
    if (performance.now() >= deadlineMs)
      throw new CtlError(
        Exit.error,
        `the member was not promoted within --command-timeout: ${outcome}`,
      );
    if (outcome !== lastReason) ctl.warn(`Waiting: ${outcome}.`);
    lastReason = outcome;
    await sleep(RETRY_MS, undefined, { signal: ctl.io.signal });
  }
}

async function attempt(
  ctl: Context,
  given: string,
  describe: DescribeBadId,
): Promise<Promotion | typeof UNSTARTED> {
  const list = await (await ctl.client()).call(Cluster.memberList, { linearizable: true }, "read");
  // The cluster learns a member's name only when that member starts.
  const isListed = membersMatching(list.members, given).length > 0;
  if (!isListed && list.members.some(({ name, isLearner }) => isLearner && name === ""))
    return UNSTARTED;
  const id = memberIdAmong(list.members, given, describe);
  const isVoter = list.members.some((member) => member.id === id && !member.isLearner);
  return isVoter ? { id, answer: list, wasVoter: true } : await promote(ctl, id);
}

/** Throws if waiting cannot help. That includes a cluster that has never answered, because the endpoints may be wrong. */
function reasonToWait(thrown: unknown, hasAnswered: boolean): string {
  if (!(thrown instanceof ClientError)) throw thrown;
  if (thrown.is("learnerNotReady")) return "the learner has not caught up";
  if (thrown.is("memberNotLearner")) return "another client has just promoted the learner";
  if (thrown.is("unhealthy") || thrown.is("notEnoughStarted")) return TOO_FEW;
  const isTransient = thrown.code === "unavailable" || thrown.code === "deadlineExceeded";
  if (isTransient && hasAnswered) return "the cluster does not answer";
  throw thrown;
}
