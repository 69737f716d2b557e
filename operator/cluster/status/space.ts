/** The condition SpaceLow. It warns, and holds nothing up. */
import { type ClusterCondition, condition } from "../../api/conditions.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";
import { SPACE_LOW } from "../model/space.ts";
import { quotaShare, spaceAlarms, spaceRemedy } from "../plan/space-repair.ts";

export function buildSpaceLow(view: ClusterView | null): ClusterCondition<"SpaceLow"> {
  const isFull = view !== null && spaceAlarms(view).length > 0;
  if (view === null || (!isFull && quotaShare(view) < SPACE_LOW))
    return condition("SpaceLow", false, "None", "no member is known to be low on space");
  const what = isFull ? "has reached" : `uses ${SPACE_LOW * 100}% or more of`;
  const look = `see kubectl quorate usage ${view.observed.cluster.metadata.name}`;
  const message = `the database ${what} its quota${fillerText(view)}: ${look}, and ${REMEDIES.shrinkKeys()}, or ${spaceRemedy(view)}`;
  return condition("SpaceLow", true, isFull ? "NoSpace" : "NearQuota", message);
}

/** In steps of 10%, since each new message is an event. Empty if the members do not tell. */
export function fillerText({ observed: { largestPrefix } }: ClusterView): string {
  if (largestPrefix === null) return "";
  const tenths = Math.round(largestPrefix.share * 10);
  const share = tenths === 0 ? "less than 10%" : `about ${tenths * 10}%`;
  return `; the largest prefix is ${largestPrefix.name}, with ${share} of the data`;
}
