/** Reports the data that restores and seeds have set aside, with the commands that restore and delete it. Pure. */
import type { QuorateClusterStatus } from "../../api/gen/types.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";
import { setAsideCopies } from "../model/set-aside.ts";
import { deletionCommand, setAsidePath } from "../plan/restore/set-aside.ts";
import { firstMemberOf } from "../plan/restore/restore-cancel.ts";

export function setAsideStatusOf(view: ClusterView): Pick<QuorateClusterStatus, "setAside"> {
  const { name, namespace = "" } = view.observed.cluster.metadata;
  const setAside = setAsideCopies(view).map(({ id, bytes, isFromSeed, time, revision }) => ({
    id,
    cause: isFromSeed ? ("Seed" as const) : ("Restore" as const),
    member: firstMemberOf(view),
    path: setAsidePath(id),
    size: roundedQuantity(bytes, 2),
    ...(time === undefined ? {} : { time }),
    ...(revision === undefined ? {} : { revision }),
    restoreCommand: REMEDIES.restoreState(name, namespace, `--set-aside ${id}`),
    deleteCommand: deletionCommand(view, id),
  }));
  return setAside.length === 0 ? {} : { setAside };
}
