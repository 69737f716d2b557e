/** What the status of a cluster must never say. */
import { findCondition } from "../../../operator/api/conditions.ts";
import type { Condition } from "../../../operator/api/gen/types.ts";
import type { Sandbox } from "./sandbox.ts";

/** How the stored status contradicts itself; null if it does not. It is judged alone, so it may be older than the cluster. */
export function untruthOf({ cluster }: Pick<Sandbox, "cluster">): string | null {
  const { conditions = [], alarms = [], observedGeneration, operation } = cluster.status ?? {};
  const of = (type: string): Condition | null => findCondition(conditions, type);
  const is = (type: string): boolean => of(type)?.status === "True";
  const ready = of("Ready");
  if (is("Ready") && is("Stalled")) return "Ready although it is stalled";
  if (is("Ready") && ready?.reason !== "Hibernating") {
    if (!is("Available") || is("Degraded")) return "Ready without all members";
    if (alarms.length > 0) return `Ready despite ${alarms.join(", ")}`;
    if (operation !== undefined) return `Ready during ${operation.type}`;
    const isCurrent = ready?.observedGeneration === observedGeneration;
    if (isCurrent && of("Updated")?.status === "False") return "Ready with outdated pods";
  }
  if (is("Degraded") && of("Stalled")?.message === "no action needed")
    return "no action needed although it is degraded";
  if (
    of("Degraded")?.message === "all members are healthy" &&
    of("Available")?.reason === "NoQuorum"
  )
    return "all members are healthy without a quorum";
  for (const { message } of conditions) {
    const [text, part, all] = /(\d+) of (\d+) (?:members|voters)/.exec(message) ?? [];
    if (Number(part) > Number(all)) return `it says ${text}`;
  }
  return null;
}
