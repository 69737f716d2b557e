/**
 * Reports members whose volumes no node can mount. The operator replaces such a member by itself only if the volume names a host
 * that is gone. Any other label may stand for a zone, which can be without nodes for a while, so the user must decide.
 */
import { type ClusterView, type MemberSlot, canRemove } from "../model/cluster-view.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";
import { hasNoNodeForVolume, reportsEmptyDisk } from "../plan/pod-diagnosis.ts";
import { hasWaitedLong } from "./cordoned.ts";

export function volumesWithoutNodeMessage(view: ClusterView): string | null {
  const messages = view.slots
    .filter((slot) => hasNoNodeForVolume(view, slot) && hasWaitedLong(view, slot))
    .map((slot) => messageOf(view, slot));
  return messages.length === 0 ? null : messages.join("; ");
}

function messageOf(view: ClusterView, slot: MemberSlot): string {
  const node = view.spec.scheduling.hosts === "Required" ? "node without another member" : "node";
  const message = `no ${node} matches the volume of ${slot.name}: ${REMEDIES.addNodeForVolume()}`;
  if (!canRemove(view, slot)) return `${message}${freeNodeText(view, slot)}`;
  const command = inNamespace(
    view,
    REMEDIES.replaceMember(view.observed.cluster.metadata.name, slot.name),
  );
  return `${message}. If that is not possible, an empty member can take its place: ${command}`;
}

/** Returns advice if a pod without data has taken a node that the member needs. Without a quorum, that pod can never join. */
function freeNodeText(view: ClusterView, slot: MemberSlot): string {
  const nodes = view.observed.claimsWithoutNode.get(slot.claim?.metadata.name ?? "") ?? [];
  const empty = view.slots.find(
    (each) => reportsEmptyDisk(each) && nodes.includes(each.pod?.spec?.nodeName ?? ""),
  );
  if (empty?.claim == null) return "";
  const command = inNamespace(view, REMEDIES.freeNode(empty.claim.metadata.name, empty.name));
  return `. ${empty.name} has such a node and an empty disk, so you can free that node: ${command}`;
}
