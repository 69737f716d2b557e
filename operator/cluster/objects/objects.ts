/** Builds all objects that a cluster needs now. */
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
import { withClass } from "../model/volumes.ts";

/** All objects except the StatefulSet. */
export function desiredObjects(view: ClusterView): AppliedObject[] {
  const { observed, spec, journal } = view;
  const { cluster, served, defaults } = observed;
  const wanted = spec.replicas === 0 ? 0 : Math.max(spec.replicas, journal.size);
  const kept = podsToKeep(view);
  // The disruption budget is only raised here. `plan/evictions.ts` lowers it, since it knows whether a voter is about to stop.
  const budget =
    kept === null ? null : buildBudget(cluster, Math.max(kept, podsKeptBy(liveBudget(view))));
  const has = (kind: string): boolean => served.has(kind);
  return [
    buildServiceAccount(cluster),
    buildPeerService(cluster, spec),
    buildClientService(cluster, spec),
    ...buildListeners(cluster, spec, wanted, has("TLSRoute")),
    ...(spec.networkPolicy === "Enabled"
      ? [buildNetworkPolicy(cluster, spec, defaults.namespace)]
      : []),
    ...(budget === null ? [] : [budget]),
    ...(spec.monitoring.podMonitor === "IfAvailable" && has("PodMonitor")
      ? [buildPodMonitor(cluster, spec)]
      : []),
    ...(spec.monitoring.rules === "IfAvailable" && has("PrometheusRule")
      ? [buildRules(cluster, spec)]
      : []),
    ...(has("Certificate") ? buildCertificates(view) : []),
  ];
}

/**
 * Builds the StatefulSet. If one exists, its replicas and its claim template are kept: scaling is a separate action, and
 * Kubernetes rejects changes of the claim template.
 */
export function desiredStatefulSet({ observed, spec, journal }: ClusterView): AppliedObject {
  const { cluster, statefulSet } = observed;
  const { size, volumeAttributesClassName } = spec.storage;
  const claim = statefulSet?.spec.volumeClaimTemplates?.[0];
  const { labels, annotations } = claim?.metadata ?? {};
  const { spec: template, pinned } = templateSource(journal);
  const { storageClassName } = claim?.spec ?? spec.storage;
  return buildStatefulSet({
    cluster,
    spec: { ...template, storage: withClass(template.storage, storageClassName) },
    pinned,
    replicas: statefulSet?.spec.replicas ?? journal.size,
    restartedAt: lastRestartRequest(observed),
    claimSize: claim?.spec?.resources?.requests?.storage ?? size,
    attributesClass:
      claim === undefined ? volumeAttributesClassName : claim.spec?.volumeAttributesClassName,
    ...(labels === undefined
      ? {}
      : { claimMetadata: { labels, ...(annotations === undefined ? {} : { annotations }) } }),
  });
}
