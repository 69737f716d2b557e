/** Role-based access control: whether a list of rules permits a call. */
import type { PolicyRule } from "../../../../operator/api/rbac.ts";
import { KubeError, type Resource } from "../../../../operator/kube/api.ts";
import type { Call } from "./faults.ts";

/** The RBAC verbs that each call needs, on the resource or a subresource. */
const NEEDED: Readonly<Record<Call["verb"], readonly (readonly [verb: string, sub: string])[]>> = {
  get: [["get", ""]],
  list: [["list", ""]],
  watch: [["watch", ""]],
  create: [["create", ""]],
  update: [["update", ""]],
  // Server-side apply creates a missing object.
  apply: [
    ["patch", ""],
    ["create", ""],
  ],
  applyStatus: [["patch", "/status"]],
  patch: [["patch", ""]],
  resize: [["patch", "/resize"]],
  delete: [["delete", ""]],
  evict: [["create", "/eviction"]],
  logs: [["get", "/log"]],
  // Every client may read the discovery documents.
  discover: [],
};

/** Throws a "forbidden" error with the API server's text. */
export function judge(rules: readonly PolicyRule[], verb: Call["verb"], resource: Resource): void {
  const { group, plural } = resource;
  for (const [needed, sub] of NEEDED[verb]) {
    const asked = `${plural}${sub}`;
    const permitted = rules.some(
      ({ apiGroups, resources, verbs }) =>
        apiGroups.includes(group) && resources.includes(asked) && verbs.includes(needed),
    );
    if (!permitted) {
      const text = `${asked} is forbidden: cannot ${needed} resource "${asked}" in API group "${group}"`;
      throw new KubeError("forbidden", text, { status: 403 });
    }
  }
}
