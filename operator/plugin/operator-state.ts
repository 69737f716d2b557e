/**
 * Checks whether an operator is keeping a cluster's status up to date, for `kubectl quorate status` and `members`. The age of the
 * status does not show that, because the status is written only when it changes. Instead, the status names the operator's leader
 * election Lease, which a running operator keeps renewing.
 */
import type { QuorateCluster } from "../api/gen/types.ts";
import { KubeError } from "../kube/api.ts";
import type { Lease } from "../kube/election.ts";
import { LEASE } from "../kube/resources.ts";
import type { Session } from "./session.ts";
import { age } from "../../src/base/columns.ts";

export interface OperatorState {
  /** True if no operator is running. False if one is running, or if that is unknown. */
  readonly isAbsent: boolean;
  readonly text: string;
}

export async function readOperatorState(
  { api, time }: Session,
  { status }: QuorateCluster,
): Promise<OperatorState> {
  const transitionTimes = (status?.conditions ?? []).map((each) =>
    Date.parse(each.lastTransitionTime),
  );
  if (transitionTimes.length === 0)
    return { isAbsent: true, text: "no operator has seen this cluster yet" };
  const lastChange = `a condition last changed ${age(time.wall() - Math.max(...transitionTimes))} ago`;
  const [namespace = "", name] = status?.operatorLease?.split("/") ?? [];
  if (name === undefined)
    return {
      isAbsent: false,
      text: `unknown, because the status does not name a Lease; ${lastChange}`,
    };
  const leaseText = `the Lease ${namespace}/${name}`;
  let lease: Lease | null;
  try {
    lease = await api.get<Lease>(LEASE, { namespace, name });
  } catch (thrown) {
    if (!(thrown instanceof KubeError) || thrown.code !== "forbidden") throw thrown;
    return {
      isAbsent: false,
      text: `unknown, because you are not allowed to read ${leaseText}; ${lastChange}`,
    };
  }
  const { holderIdentity, renewTime, leaseDurationSeconds } = lease?.spec ?? {};
  const warning = "so this status may be out of date";
  if (renewTime == null)
    return { isAbsent: true, text: `not running: ${leaseText} is gone, ${warning}; ${lastChange}` };
  const agoMs = time.wall() - Date.parse(renewTime);
  const hasHolder = (holderIdentity ?? "") !== "";
  const isCurrent = agoMs <= (leaseDurationSeconds ?? 0) * 1000;
  return hasHolder && isCurrent
    ? { isAbsent: false, text: `running, seen ${age(agoMs)} ago` }
    : {
        isAbsent: true,
        text: `not running: last seen ${age(agoMs)} ago in ${leaseText}, ${warning}`,
      };
}
