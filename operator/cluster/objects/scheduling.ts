/**
 * Builds the affinity and the topology constraints that spread members over nodes and zones.
 *
 * They depend on the cluster's layout revision, the version of the pod template that the operator generates (`layout.ts`). In
 * "v1", they count all pods of the cluster. From "v2" on, they leave out the surge member.
 */
import type { DefaultedSchedulingSpec } from "../../api/gen/types.ts";
import { SURGE_LABEL, selectorOf } from "../model/names.ts";

const HOST = "kubernetes.io/hostname";
const ZONE = "topology.kubernetes.io/zone";

/**
 * Leaves out the surge member, an extra member that exists only while others are replaced. Suppose that three members are in the
 * zones a, b, and c, and that the one in c is replaced while the surge member is there too. If the surge member counted, all
 * three zones would look equally full, and the replacement might go to a or b.
 */
const WITHOUT_SURGE = { matchExpressions: [{ key: SURGE_LABEL, operator: "DoesNotExist" }] };

/**
 * Infers the layout revision of an existing template or pod from whether its spec mentions the surge label. A spec without
 * spreading rules is the same in both layouts, and counts as "v1".
 */
export function layoutOf(podOrTemplate: object): string {
  return JSON.stringify(Reflect.get(podOrTemplate, "spec") ?? {}).includes(SURGE_LABEL)
    ? "v2"
    : "v1";
}

export function schedulingOf(
  cluster: string,
  { hosts, zones }: DefaultedSchedulingSpec,
  layout: string,
): object {
  const labelSelector = {
    matchLabels: selectorOf(cluster),
    ...(layout === "v1" ? {} : WITHOUT_SURGE),
  };
  const hostTerm = { topologyKey: HOST, labelSelector };
  const antiAffinity =
    hosts === "Required"
      ? { requiredDuringSchedulingIgnoredDuringExecution: [hostTerm] }
      : {
          preferredDuringSchedulingIgnoredDuringExecution: [
            { weight: 100, podAffinityTerm: hostTerm },
          ],
        };
  const zoneSpread = {
    maxSkew: 1,
    topologyKey: ZONE,
    whenUnsatisfiable: zones === "Required" ? "DoNotSchedule" : "ScheduleAnyway",
    labelSelector,
  };
  return {
    ...(hosts === "Ignored" ? {} : { affinity: { podAntiAffinity: antiAffinity } }),
    ...(zones === "Ignored" ? {} : { topologySpreadConstraints: [zoneSpread] }),
  };
}
