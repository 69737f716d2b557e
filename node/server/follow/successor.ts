/**
 * Asks "the other cluster", which is the one at --follow-endpoints, whether it follows this cluster or has taken over from it. A
 * cluster that has taken over is a successor, and `successor-watch.ts` then stops this cluster's writes.
 */
import { isFreeze } from "../../../src/api/freeze-alarm.ts";
import { type StoredFollow, storedFollow } from "../../../src/api/gen/command.ts";
import type { FollowRoleResponse, FollowStatusResponse } from "../../../src/api/gen/follow.ts";
import { alarmRequest } from "../../../src/api/gen/maintenance.ts";
import { Follow, Maintenance } from "../../../src/api/gen/methods.ts";
import type { Client } from "../../../src/client/client.ts";
import { nullIfUnimplemented } from "../../../src/client/error.ts";
import type { FollowConfig } from "../../base/config/follow.ts";
import { connectToOtherCluster } from "./connection.ts";
import { roleOf } from "./role.ts";

/** Returns the role of the other cluster. Rejects if that cluster does not answer, or rejects the request. */
export async function askRole(
  config: FollowConfig,
  signal: AbortSignal,
): Promise<FollowRoleResponse> {
  await using anonymous = await connectToOtherCluster({ ...config, user: null });
  const role = await anonymous.call(Follow.role, {}, "read", { signal }).catch(nullIfUnimplemented);
  if (role !== null) return role;
  // etcd and older Quorate releases lack Follow.role. Other calls give the same facts, but only to an authenticated user.
  await using client = await connectToOtherCluster(config, signal);
  const { clusterId, follow, isFrozen } = await readStanding(client, signal);
  return roleOf(clusterId, follow, isFrozen);
}

/** What the other cluster tells an authenticated user about its role. */
export interface Standing {
  readonly clusterId: bigint;
  readonly follow: StoredFollow;
  readonly isFrozen: boolean;
}

export async function readStanding(client: Client, signal: AbortSignal): Promise<Standing> {
  const { alarms, header } = await client.call(Maintenance.alarm, alarmRequest(), "read", {
    signal,
  });
  // A cluster without a follow status gets an empty record: it follows no cluster.
  const follow = (await statusOfOther(client, signal))?.follow ?? storedFollow();
  return { clusterId: header?.clusterId ?? 0n, follow, isFrozen: alarms.some(isFreeze) };
}

/** Returns the other cluster's follow status, or null if that cluster is etcd or a Quorate release without standbys. */
export async function statusOfOther(
  client: Client,
  signal?: AbortSignal,
): Promise<FollowStatusResponse | null> {
  return await client.call(Follow.status, {}, "read", { signal }).catch(nullIfUnimplemented);
}
