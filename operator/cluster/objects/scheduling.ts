/** Affinity and topology constraints that spread members over nodes and zones. */
import type { DefaultedSchedulingSpec } from "../../api/gen/types.ts";
import { SURGE_LABEL, selectorOf } from "../model/names.ts";

const HOST = "kubernetes.io/hostname";
const ZONE = "topology.kubernetes.io/zone";

/** A surge member leaves again. If it counted, a replacement would find its own place no better than that of another member. */
const WITHOUT_SURGE = { matchExpressions: [{ key: SURGE_LABEL, operator: "DoesNotExist" }] };

/** The layout of an existing template or pod, as far as it makes a difference there. */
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
