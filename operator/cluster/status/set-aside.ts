/** Reports the data that restores and seeds have set aside, with the commands that restore and delete it. Pure. */
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { inNamespace } from "../model/remedies.ts";
import { setAsideCopies } from "../model/set-aside.ts";
import { deletionCommand, setAsidePath } from "../plan/restore/set-aside.ts";
import { firstMemberOf } from "../plan/restore/restore-cancel.ts";

export function setAsideStatusOf(view: ClusterView): Pick<QuorateClusterStatus, "setAside"> {
  const setAside = setAsideCopies(view).map(({ id, bytes, isFromSeed }) => ({
    id,
    cause: isFromSeed ? ("Seed" as const) : ("Restore" as const),
    member: firstMemberOf(view),
    path: setAsidePath(id),
    size: roundedQuantity(bytes, 2),
    restoreCommand: inNamespace(
      view,
      `kubectl quorate restore ${view.observed.cluster.metadata.name} --set-aside ${id} --acknowledge-data-loss`,
    ),
    deleteCommand: deletionCommand(view, id),
  }));
  return setAside.length === 0 ? {} : { setAside };
}
