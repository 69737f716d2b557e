/**
 * Builds the Kubernetes objects of a QuorateCluster as they should be now. `plan/lifecycle/owned-objects.ts` compares them with
 * the live objects, and applies them.
 */
import type { AppliedObject } from "../model/action.ts";
import { liveBudget, podsKeptBy, podsToKeep } from "../model/budget.ts";
import { templateSource } from "../model/journal.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { lastRestartRequest } from "../model/restart-request.ts";
import { buildCertificates } from "./cert-manager.ts";
import { buildListeners } from "./listeners.ts";
import { buildPodMonitor, buildRules } from "./monitors.ts";
import { buildBudget, buildNetworkPolicy, buildServiceAccount } from "./policies.ts";
import { buildClientService, buildPeerService } from "./services.ts";
import { buildStatefulSet } from "./stateful-set.ts";
import { withStorageClass } from "../model/volumes.ts";

/** Builds all objects except the StatefulSet. An object of an optional kind is left out if the API server lacks that kind. */
export function desiredObjects(view: ClusterView): AppliedObject[] {
  const { observed, spec, journal } = view;
  const { cluster, served, defaults } = observed;
  // `journal.size` is the current number of pods, which exceeds `spec.replicas` during a scale-in or with a surge member.
  const memberCount = spec.replicas === 0 ? 0 : Math.max(spec.replicas, journal.size);
  const minAvailable = podsToKeep(view);
  // The disruption budget is only raised here. `plan/evictions.ts` lowers it, since it knows whether a voter is about to stop.
  const budget =
    minAvailable === null
      ? null
      : buildBudget(cluster, Math.max(minAvailable, podsKeptBy(liveBudget(view))));
  const isKindServed = (kind: string): boolean => served.has(kind);
  const awaitsAuth = journal.authentication === "Awaited";
  return [
    buildServiceAccount(cluster),
    buildPeerService(cluster, spec),
    buildClientService(cluster, spec, awaitsAuth),
    ...buildListeners(cluster, spec, memberCount, isKindServed("TLSRoute"), awaitsAuth),
    ...(spec.networkPolicy === "Enabled"
      ? [buildNetworkPolicy(cluster, spec, defaults.namespace)]
      : []),
    ...(budget === null ? [] : [budget]),
    ...(spec.monitoring.podMonitor === "IfAvailable" && isKindServed("PodMonitor")
      ? [buildPodMonitor(cluster, spec)]
      : []),
    ...(spec.monitoring.rules === "IfAvailable" && isKindServed("PrometheusRule")
      ? [buildRules(cluster, spec)]
      : []),
    ...(isKindServed("Certificate") ? buildCertificates(view) : []),
  ];
}

/**
 * Builds the StatefulSet. If one exists, its replicas and its claim template are kept: scaling is a separate action, and
 * Kubernetes rejects changes of the claim template.
 */
export function desiredStatefulSet({ observed, spec, journal }: ClusterView): AppliedObject {
  const { cluster, statefulSet } = observed;
  const { size, volumeAttributesClassName } = spec.storage;
  const liveClaim = statefulSet?.spec.volumeClaimTemplates?.[0];
  const { labels, annotations } = liveClaim?.metadata ?? {};
  // This is the accepted spec or, after a failed rollout, the last good one.
  const { spec: templateSpec, pinned } = templateSource(journal);
  const { storageClassName } = liveClaim?.spec ?? spec.storage;
  return buildStatefulSet({
    cluster,
    spec: { ...templateSpec, storage: withStorageClass(templateSpec.storage, storageClassName) },
    pinned,
    replicas: statefulSet?.spec.replicas ?? journal.size,
    restartedAt: lastRestartRequest(observed),
    claimSize: liveClaim?.spec?.resources?.requests?.storage ?? size,
    attributesClass:
      liveClaim === undefined
        ? volumeAttributesClassName
        : liveClaim.spec?.volumeAttributesClassName,
    // Without `claimMetadata`, the claim template gets its metadata from the spec.
    ...(labels === undefined
      ? {}
      : { claimMetadata: { labels, ...(annotations === undefined ? {} : { annotations }) } }),
  });
}
