/** Installs custom resources of other operators. Those operators are not installed: the tests do their work. */
import type { KubeObject, Resource } from "../../operator/kube/api.ts";
import type { KubeClient } from "../../operator/kube/client.ts";
import { CUSTOM_RESOURCE_DEFINITION } from "../../operator/kube/resources.ts";
import { until } from "./tools.ts";

function nameOf({ plural, group }: Resource): string {
  return `${plural}.${group}`;
}

/** Defines the kind if it is missing, with any fields. Resolves with true if it did, once the kind is served. */
export async function installKind(kube: KubeClient, resource: Resource): Promise<boolean> {
  const { group, version, kind, plural, namespaced } = resource;
  if (await kube.serves(resource)) return false;
  const schema = {
    openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
  };
  await kube.create<KubeObject & { spec: object }>(CUSTOM_RESOURCE_DEFINITION, {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    // Groups under k8s.io require this annotation.
    metadata: {
      name: nameOf(resource),
      annotations: { "api-approved.kubernetes.io": "unapproved" },
    },
    spec: {
      group,
      scope: namespaced ? "Namespaced" : "Cluster",
      names: { kind, plural, singular: kind.toLowerCase() },
      versions: [{ name: version, served: true, storage: true, schema }],
    },
  });
  await until(`${kind} is served`, 30_000, () => kube.serves(resource));
  return true;
}

export async function removeKind(kube: KubeClient, resource: Resource): Promise<void> {
  await kube.delete(CUSTOM_RESOURCE_DEFINITION, { namespace: null, name: nameOf(resource) });
}
