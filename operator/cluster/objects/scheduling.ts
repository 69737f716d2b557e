/**
 * Builds the affinity and the topology constraints that spread members over nodes and zones.
 *
 * They depend on the cluster's layout revision, the version of the pod template that the operator generates (`layout.ts`). In
 * "v1", they count all pods of the cluster. From "v2" on, they leave out the surge member.
 */
import type {
  V1LabelSelector,
  V1PodAffinityTerm,
  V1PodAntiAffinity,
  V1PodSpec,
  V1TopologySpreadConstraint,
} from "@kubernetes/client-node";
import type { DefaultedSchedulingSpec } from "../../api/gen/types.ts";
import { HOSTNAME_LABEL, SURGE_LABEL, ZONE_LABEL, selectorOf } from "../model/names.ts";

/**
 * Leaves out the surge member. Suppose that three members are in the zones a, b, and c, and that the one in c is replaced while
 * the surge member is there too. If the surge member counted, all three zones would look equally full, and the replacement might
 * go to a or b.
 */
const WITHOUT_SURGE: Readonly<V1LabelSelector> = {
  matchExpressions: [{ key: SURGE_LABEL, operator: "DoesNotExist" }],
};

/** Whether the rules of an existing template or pod leave out the surge member. */
export function leavesOutSurge(podOrTemplate: object): boolean {
  return JSON.stringify(Reflect.get(podOrTemplate, "spec") ?? {}).includes(SURGE_LABEL);
}

export function schedulingOf(
  cluster: string,
  { hosts, zones }: DefaultedSchedulingSpec,
  layout: string,
): Pick<V1PodSpec, "affinity" | "topologySpreadConstraints"> {
  const labelSelector: V1LabelSelector = {
    matchLabels: selectorOf(cluster),
    ...(layout === "v1" ? {} : WITHOUT_SURGE),
  };
  const hostTerm: V1PodAffinityTerm = { topologyKey: HOSTNAME_LABEL, labelSelector };
  const antiAffinity: V1PodAntiAffinity =
    hosts === "Required"
      ? { requiredDuringSchedulingIgnoredDuringExecution: [hostTerm] }
      : {
          preferredDuringSchedulingIgnoredDuringExecution: [
            { weight: 100, podAffinityTerm: hostTerm },
          ],
        };
  const zoneSpread: V1TopologySpreadConstraint = {
    maxSkew: 1,
    topologyKey: ZONE_LABEL,
    whenUnsatisfiable: zones === "Required" ? "DoNotSchedule" : "ScheduleAnyway",
    labelSelector,
  };
  return {
    ...(hosts === "Ignored" ? {} : { affinity: { podAntiAffinity: antiAffinity } }),
    ...(zones === "Ignored" ? {} : { topologySpreadConstraints: [zoneSpread] }),
  };
}
