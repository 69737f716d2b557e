/**
 * Promotes a standby cluster, for `quorate ctl follow promote`. The standby begins to accept writes without the cooperation of
 * the cluster that it has followed, for example after that cluster was lost.
 *
 * The followed cluster may have used later revisions, which its clients remember in watches and comparisons. So this cluster
 * continues at a much higher revision, and compacts everything before it.
 */
import { toError } from "../../../src/api/api-errors.ts";
import { bumpAt } from "../../../src/api/bump-revision.ts";
import { describeRivalFreeze } from "../../../src/api/freeze-alarm.ts";
import { encodePromotion } from "../../../src/api/gen/command.ts";
import type { FollowPromoteResponse } from "../../../src/api/gen/follow.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Connection } from "./connection.ts";
import type { StandbyContext } from "./context.ts";
import { findFreeze } from "./freeze.ts";

/** How long to wait for the followed cluster's answer. The wait is short, because that cluster is probably lost. */
const ANSWER_MS_MAX = 1_000;

const NOT_FROZEN_WARNING =
  "The other cluster takes writes until this one reaches it and freezes it. Keep its clients away until then, and promote no other standby of it.";
const NEVER_REACHED_WARNING =
  "This cluster has never reached the other one, and therefore cannot recognize and freeze it: stop it.";
const REPLACED_WARNING =
  "Another standby had frozen the followed cluster, and may have taken over from it. Stop that standby, or both clusters will accept writes.";

/**
 * Promotes this cluster, and returns its revisions and warnings for the administrator. `wasReplaced` says that, at the last
 * contact, another cluster had frozen the followed cluster (stopped its writes) in order to take over. `connection` is
 * this member's connection to the followed cluster, if it has one.
 */
export async function promote(
  context: StandbyContext,
  connection: Connection | null,
  wasReplaced: boolean,
): Promise<Pick<FollowPromoteResponse, "revision" | "raisedRevision" | "warnings">> {
  const { replica } = context;
  if (connection !== null) await assertNoRival(replica, connection);
  // The followed cluster's ID is stored at the first contact.
  const hasReachedFollowed = replica.machine.following.record.clusterId !== 0n;
  const warnings = [
    hasReachedFollowed ? NOT_FROZEN_WARNING : NEVER_REACHED_WARNING,
    ...(wasReplaced ? [REPLACED_WARNING] : []),
  ];
  // The entry carries the number, so that no member reads its own clock.
  const bumpRevision = bumpAt(replica.machine.store.revision, Date.now());
  const body = Buffer.from(encodePromotion({ bumpRevision }));
  const reply = await proposeInternal(replica, CommandField.promotion, body);
  if (reply.kind === "error") throw toError(reply.error);
  return { revision: reply.revision - bumpRevision, raisedRevision: reply.revision, warnings };
}

/** Rejects if the followed cluster still answers, and reports that another standby has frozen it in order to take over. */
async function assertNoRival(replica: Replica, { client }: Connection): Promise<void> {
  const timeout = AbortSignal.timeout(ANSWER_MS_MAX);
  const rival = await findFreeze(replica, client, timeout).catch(() => null);
  if (rival === null) return;
  throw new QuorateError(
    "failedPrecondition",
    `quorate: ${describeRivalFreeze(rival)}. If the cluster that has taken over is lost, stop the followed cluster too, and then promote this one`,
  );
}
