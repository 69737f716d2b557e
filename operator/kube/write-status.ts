import { isSameJson } from "../base/json.ts";
import type { KubeApi, KubeObject, Resource } from "./api.ts";
import { apiVersion } from "./resources.ts";

/** Writes the status unless it is unchanged. Resolves to whether it was written. */
export async function writeStatus(
  kube: KubeApi,
  resource: Resource,
  object: KubeObject & { readonly status?: object },
  status: object,
): Promise<boolean> {
  if (isSameJson(status, object.status ?? {})) return false;
  const { name, namespace } = object.metadata;
  const patch: KubeObject & { readonly status: object } = {
    apiVersion: apiVersion(resource),
    kind: resource.kind,
    metadata: { name, ...(namespace === undefined ? {} : { namespace }) },
    status,
  };
  await kube.applyStatus(resource, patch);
  return true;
}
