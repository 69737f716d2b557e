/** Marks the objects that cannot be created again, so that GitOps tools and Helm do not delete them. */

/** Argo CD may take an object with the label `app.kubernetes.io/instance` and without an owner for a leftover of its own. */
export const NOT_PRUNED: Readonly<Record<string, string>> = {
  "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
  // The application would be out of sync for ever otherwise.
  "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
  "kustomize.toolkit.fluxcd.io/prune": "disabled",
  "helm.sh/resource-policy": "keep",
};
