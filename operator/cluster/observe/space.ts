/** Asks a member about the causes of rejected writes for which it raises no alarm: a full disk, and a prefix at its limit. */
import type { Admin, MemberState } from "../../members/port.ts";
import type { Pod } from "../model/kube-types.ts";
import { CONTAINER } from "../model/names.ts";
import { argumentsOf } from "../model/transport.ts";
import { PREFIX_LIMITS_FLAG } from "../objects/arguments.ts";

export type SpaceState = Pick<MemberState, "disk" | "reachedLimits">;

/** Resolves to what the member reports about its space. Never rejects, because a healthy member may lack these calls. */
export async function askSpace(
  admin: Admin,
  name: string,
  pod: Pod | undefined,
): Promise<SpaceState> {
  // The pod has the limits that are in force. The limits in the spec may still be waiting for a rollout.
  const hasLimits = argumentsOf(pod, CONTAINER)?.some((arg) => arg.startsWith(PREFIX_LIMITS_FLAG));
  const [disk, reachedLimits] = await Promise.all([
    admin.disk(name).catch(() => null),
    hasLimits === true ? admin.reachedLimits(name).catch(() => null) : null,
  ]);
  return {
    ...(disk === null ? {} : { disk }),
    ...(reachedLimits === null ? {} : { reachedLimits }),
  };
}
