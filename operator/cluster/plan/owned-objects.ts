/**
 * Creates, updates, and deletes the Kubernetes objects that the cluster owns, in every reconcile and also during an operation.
 */
import { type Action, type AppliedObject, stalled } from "../model/action.ts";
import {
  CERTIFICATE,
  NETWORK_POLICY,
  POD_DISRUPTION_BUDGET,
  POD_MONITOR,
  PROMETHEUS_RULE,
  SERVICE,
  SERVICE_ACCOUNT,
  TLS_ROUTE,
} from "../../kube/resources.ts";
import type { Resource } from "../../kube/api.ts";
import { routeProblems } from "../objects/listeners.ts";
import { desiredObjects, desiredStatefulSet } from "../objects/objects.ts";
import { belongsTo, changedField, differs, isOwned, withAssignedFamily } from "../model/drift.ts";
import { BOOT_ANNOTATION, ROLE_LABEL, SURGE_LABEL, clusterNames } from "../model/names.ts";
import { isTerminating } from "../model/kube-types.ts";
import { isOnDeletedClaim } from "../model/safe-copies.ts";
import { isSurge } from "../model/surge.ts";
import { deleteDown } from "./pod-diagnosis.ts";
import { keepsFailedTemplate } from "./rollout-rollback.ts";
import {
  type ClusterView,
  bootFileOf,
  isFencedByUser,
  isOutdated,
  isDown,
} from "../model/cluster-view.ts";
import { digestOf } from "../../base/digest.ts";
import { REMEDIES } from "../model/remedies.ts";

/**
 * Writes the ConfigMap of the boot files if it differs from the journal. A member's boot file has its boot ticket, and says which
 * disk the member may run with.
 */
export function planBootConfigMap({ observed, journal }: ClusterView): Action | null {
  const { bootFiles } = observed;
  if (bootFiles !== null && digestOf(bootFiles.files) === digestOf(journal.boot)) return null;
  return { kind: "bootFiles" };
}

/** Whether the cluster has never had a member, or a pod for one. */
export function isNew({ journal, observed }: ClusterView): boolean {
  return journal.clusterId === null && observed.statefulSet === null && observed.pods.size === 0;
}

/** Creates the objects without which no pod starts or finds its peers. A new cluster also waits for its network policy. */
export function planPodObjects(view: ClusterView): readonly Action[] {
  const { cluster, owned } = view.observed;
  const { peerService } = clusterNames(cluster.metadata.name);
  const missing = desiredObjects(view).filter(({ resource, object: { kind, metadata } }) => {
    const isNeeded =
      resource === SERVICE_ACCOUNT ||
      (resource === SERVICE && metadata.name === peerService) ||
      (resource === NETWORK_POLICY && isNew(view));
    const live = owned.get(`${kind}/${metadata.name}`);
    // A new cluster also waits if an object with the needed name belongs to another owner. `applied` reports that object.
    return isNeeded && (live === undefined || (isNew(view) && !belongsTo(live, cluster)));
  });
  return applied(view, missing);
}

export function planOwnedObjects(view: ClusterView): readonly Action[] {
  const desired = desiredObjects(view);
  const unrouted = routeProblems(view.spec, view.observed.served.has(TLS_ROUTE.kind));
  return [
    ...applied(view, desired),
    ...planObsoleteObjects(view, desired),
    ...unrouted.map((message) => stalled("NoRoute", message)),
  ];
}

/** Applies the StatefulSet. Called after `planPodObjects`, since pods need those objects. */
export function planStatefulSet(view: ClusterView): readonly Action[] {
  return applied(view, [desiredStatefulSet(view)]);
}

/** Returns one action that applies the missing and changed objects, and a stalled wait for each object that has another owner. */
function applied(view: ClusterView, wanted: readonly AppliedObject[]): Action[] {
  const wrong: AppliedObject[] = [];
  const foreign: Action[] = [];
  for (const desired of wanted) {
    const { kind, metadata } = desired.object;
    const live = view.observed.owned.get(`${kind}/${metadata.name}`);
    if (live === undefined) wrong.push(desired);
    else if (!belongsTo(live, view.observed.cluster)) {
      const message = `${kind} ${metadata.name} already exists and belongs to another owner: ${REMEDIES.deleteForeignObject()}`;
      foreign.push(stalled("ForeignObject", message));
    } else if (differs(desired.object, live)) {
      const field = changedField(desired.object, live);
      const object = withAssignedFamily(desired.object, live);
      wrong.push({ ...desired, object, ...(field === null ? {} : { changedField: field }) });
    }
  }
  return wrong.length === 0 ? foreign : [{ kind: "apply", objects: wrong }, ...foreign];
}

/** Kinds that the spec may turn off. */
const OPTIONAL: readonly Resource[] = [
  POD_DISRUPTION_BUDGET,
  NETWORK_POLICY,
  POD_MONITOR,
  PROMETHEUS_RULE,
  CERTIFICATE,
  SERVICE,
  TLS_ROUTE,
];

/** Deletes objects that the spec does not ask for any more. If the member list cannot be read, the disruption budget stays. */
function planObsoleteObjects(view: ClusterView, desired: readonly AppliedObject[]): Action[] {
  const { cluster, owned } = view.observed;
  const wanted = new Set(desired.map(({ object }) => `${object.kind}/${object.metadata.name}`));
  return [...owned].flatMap(([key, live]): Action[] => {
    const resource = OPTIONAL.find(({ kind }) => key.startsWith(`${kind}/`));
    // The Service of a load balancer stays until the cloud has released it.
    if (resource === undefined || wanted.has(key) || isTerminating(live)) return [];
    if (resource === POD_DISRUPTION_BUDGET && view.memberList === null) return [];
    const { name, uid = "" } = live.metadata;
    return isOwned(live, cluster) ? [{ kind: "deleteOwned", resource, name, uid }] : [];
  });
}

export function planStatefulSetReplicas({ observed, journal }: ClusterView): Action | null {
  const set = observed.statefulSet;
  if (set === null || set.spec.replicas === journal.size) return null;
  const resourceVersion = set.metadata.resourceVersion ?? "";
  return { kind: "scale", replicas: journal.size, resourceVersion };
}

/**
 * Updates the labels and annotations of the pods. One label has the member's role, and becomes a label of the metrics. Another
 * marks the surge member. An annotation has the digest of the boot file, because a change of the pod makes the kubelet refresh
 * the mounted file at once.
 */
export function planPodLabels(view: ClusterView): readonly Action[] {
  return view.slots.flatMap((slot): Action[] => {
    const { pod, member, name } = slot;
    if (pod === null || isTerminating(pod)) return [];
    const role = member !== null && !member.isLearner ? "voter" : "learner";
    const digest = digestOf(bootFileOf(view, name));
    const isRoleKnown = view.memberList !== null;
    const hasRole = !isRoleKnown || pod.metadata.labels?.[ROLE_LABEL] === role;
    const surge = isSurge(view, slot) ? "true" : null;
    const hasSurge = (pod.metadata.labels?.[SURGE_LABEL] ?? null) === surge;
    if (hasRole && hasSurge && pod.metadata.annotations?.[BOOT_ANNOTATION] === digest) return [];
    const labels = {
      ...(isRoleKnown ? { [ROLE_LABEL]: role } : {}),
      ...(hasSurge ? {} : { [SURGE_LABEL]: surge }),
    };
    const annotations = { [BOOT_ANNOTATION]: digest };
    return [{ kind: "labelPod", name, uid: pod.metadata.uid ?? "", labels, annotations }];
  });
}

/**
 * Deletes an outdated pod in which nothing runs, since the new template may repair it. An outdated pod whose peers reject its
 * member is deleted too, unless a rollout is waiting for another pod.
 */
export function planStuckPodDeletion(view: ClusterView): Action | null {
  const { operation } = view.journal;
  const isRestarting = operation?.type === "Roll" && operation.current !== null;
  const stuck = view.slots.find(
    (slot) =>
      isOutdated(view, slot) &&
      // After a failed rollout, a new pod would get the earlier version, which may be unable to read this member's disk.
      !keepsFailedTemplate(view, slot) &&
      !isOnDeletedClaim(view, slot) &&
      !isFencedByUser(view.journal, slot.name) &&
      (isDown(slot) || (!isRestarting && slot.boot?.refusal !== undefined)),
  );
  if (stuck?.pod == null) return null;
  return deleteDown(stuck.pod);
}
