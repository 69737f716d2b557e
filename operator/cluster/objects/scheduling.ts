/** Affinity and topology constraints that spread members over nodes and zones. */
import type { DefaultedSchedulingSpec } from "../../api/gen/types.ts";
import { SURGE_LABEL, selectorOf } from "../model/names.ts";

const HOST = "kubernetes.io/hostname";
const ZONE = "topology.kubernetes.io/zone";

/**
 * Leaves out the surge member, an extra member that exists only while others are replaced. If it counted, the scheduler would
 * find the replaced member's zone or node no better than that of another member.
 */
const WITHOUT_SURGE = { matchExpressions: [{ key: SURGE_LABEL, operator: "DoesNotExist" }] };

/** Infers the layout revision of an existing template or pod. If the layouts make no difference to it, the result is "v1". */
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
  const term = { topologyKey: HOST, labelSelector };
  const apart =
    hosts === "Required"
      ? { requiredDuringSchedulingIgnoredDuringExecution: [term] }
      : {
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: term }],
        };
  const spread = {
    maxSkew: 1,
    topologyKey: ZONE,
    whenUnsatisfiable: zones === "Required" ? "DoNotSchedule" : "ScheduleAnyway",
    labelSelector,
  };
  return {
    ...(hosts === "Ignored" ? {} : { affinity: { podAntiAffinity: apart } }),
    ...(zones === "Ignored" ? {} : { topologySpreadConstraints: [spread] }),
  };
}
