/** Marks the objects that cannot be created again, so that GitOps tools and Helm do not delete them. */

/**
 * Without these annotations, Argo CD may mistake an object for one of its own leftovers if the object has the label
 * `app.kubernetes.io/instance` and no owner.
 */
export const NOT_PRUNED: Readonly<Record<string, string>> = {
  "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
  // Otherwise the Argo CD application would be out of sync forever.
  "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
  "kustomize.toolkit.fluxcd.io/prune": "disabled",
  "helm.sh/resource-policy": "keep",
};
