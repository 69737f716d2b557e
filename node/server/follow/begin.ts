/**
 * Implements `quorate ctl follow begin`, which turns a former primary into a standby of the cluster that has taken over from it.
 * That works only after a switch. The switch froze this cluster while both clusters had the same data, so no data has to be
 * copied. A cluster with any other history is rejected.
 */
import { toError } from "../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../src/api/follow-errors.ts";
import {
  FollowAction,
  FollowSource,
  FollowState,
  type StoredFollow,
  storedFollow,
} from "../../../src/api/gen/command.ts";
import { type Client, LogGoneError } from "../../../src/client/client.ts";
import { standbyReaderName } from "../../replica/consensus/log-readers.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { connectToOtherCluster } from "./connection.ts";
import type { StandbyContext } from "./context.ts";
import { preconditionError, proposeChange } from "./propose-change.ts";
import { statusOfOther } from "./successor.ts";

const CREATE_AGAIN =
  "save a snapshot if you need this data, and then create this cluster again from a snapshot of the other one";

export async function beginFollowing(context: StandbyContext): Promise<void> {
  const { replica } = context;
  await linearize(replica);
  const { alarms, following } = replica.machine;
  if (following.isActive) throw toError(FOLLOW_ERRORS.alreadyFollowing);
  if (!alarms.isFrozen)
    throw preconditionError(
      "no cluster has taken over from this one by a switch, which would have frozen it",
    );
  const client = await connectToOtherCluster(replica.config.follow);
  try {
    const status = await statusOfOther(client);
    if (status === null)
      throw preconditionError("--follow-endpoints points to etcd, not to Quorate");
    const { follow, header } = status;
    // The other cluster's record of its takeover. The `ended…` fields say where in its own log it stopped following this cluster.
    const takeover = follow ?? storedFollow();
    const reason = whyCannotFollow(replica, takeover);
    if (reason !== null) throw preconditionError(reason);
    // This cluster reads the other one's log from the entry after the takeover.
    const begin = storedFollow({
      source: FollowSource.quorate,
      clusterId: header?.clusterId ?? 0n,
      index: takeover.endedIndex,
      term: takeover.endedTerm,
      sourceVersion: takeover.sourceVersion,
      alarms: takeover.alarms,
    });
    await assertReadable(replica, client, begin);
    const { freezeId } = takeover;
    await proposeChange(replica, { action: FollowAction.begin, freezeId, begin });
  } finally {
    client.close();
  }
}

/** Returns why this cluster cannot follow the other one from the point of the takeover, or null if it can. */
function whyCannotFollow(
  { identity, machine }: Pick<Replica, "identity" | "machine">,
  takeover: StoredFollow,
): string | null {
  const ownId = identity.clusterId.toString(16);
  if (takeover.state !== FollowState.off)
    return "the other cluster follows another one itself: switch to it first";
  if (takeover.clusterId !== identity.clusterId)
    return takeover.clusterId === 0n
      ? "the cluster at --follow-endpoints has never taken over from another one"
      : `the cluster at --follow-endpoints has taken over from ${takeover.clusterId.toString(16)}, and not from this one, ${ownId}`;
  if (takeover.freezeId === 0n)
    return `the other cluster was promoted without a switch, so this one may have writes that it lacks: ${CREATE_AGAIN}`;
  // A freeze is stored as a CORRUPT alarm, with the ID of the switch (`freezeId`) in place of a member ID.
  if (!machine.alarms.isCorrupt(takeover.freezeId))
    return `the other cluster took over in a different switch from the one that froze this cluster: ${CREATE_AGAIN}`;
  if (takeover.source !== FollowSource.quorate)
    return `the other cluster followed this one with --follow=etcd, so users and leases may differ: ${CREATE_AGAIN}`;
  const { revision } = machine.store;
  if (takeover.endedRevision !== revision)
    return `the other cluster has taken over at revision ${takeover.endedRevision}, and this one has revision ${revision}: ${CREATE_AGAIN}`;
  return null;
}

/** Rejects if the other cluster no longer has the log entries after `index`. */
async function assertReadable(
  { identity }: Pick<Replica, "identity">,
  client: Client,
  { clusterId, index, term }: StoredFollow,
): Promise<void> {
  const reader = standbyReaderName(identity.clusterId);
  const position = { clusterId, fromIndex: index + 1, previousTerm: term };
  try {
    (await client.log.read({ reader, ...position })).close();
  } catch (error) {
    if (!(error instanceof LogGoneError)) throw error;
    throw preconditionError(
      `the other cluster no longer has the log since the switch, which it keeps for only a few minutes: ${CREATE_AGAIN}`,
    );
  }
}
