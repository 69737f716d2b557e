/** Deletes a pod that stays unready, once. The StatefulSet creates it again. */
import type { Action } from "../../model/action.ts";
import { isReady, isTerminating } from "../../model/kube-types.ts";
import { finish } from "../../model/step.ts";
import { type ClusterView, slotOf } from "../../model/cluster-view.ts";
import type { Operation } from "../../model/journal.ts";

export function planRecreatePodStep(
  view: ClusterView,
  operation: Operation<"RecreatePod">,
): Action {
  const pod = slotOf(view, operation.member)?.pod ?? null;
  if (pod === null || pod.metadata.uid !== operation.podUid || isTerminating(pod))
    return finish(view, "Done", `the pod ${operation.member} was recreated`);
  if (isReady(pod))
    return finish(
      view,
      "Abandoned",
      `the pod ${operation.member} became ready without being recreated`,
    );
  return { kind: "deletePod", name: pod.metadata.name, uid: operation.podUid };
}
