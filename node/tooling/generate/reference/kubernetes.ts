/** Renders docs/reference/kubernetes.md: the custom resources and the permissions that the chart grants. */
import {
  emitReference,
  escape,
  introduction,
} from "../../../../operator/api/generate/emit-reference.ts";
import { RESOURCE_SCHEMAS } from "../../../../operator/api/schema/catalog.ts";
import {
  CLUSTER_RULES,
  EDIT_RULES,
  NAMESPACED_RULES,
  OWN_RULES,
  type Permission,
  VIEW_RULES,
} from "../../../../operator/api/rbac.ts";

export const REFERENCE_PATH = "docs/reference/kubernetes.md";

export function renderReference(): string {
  return [
    introduction(RESOURCE_SCHEMAS),
    emitReference(RESOURCE_SCHEMAS),
    ...permissionSection(),
  ].join("\n");
}

function permissionSection(): string[] {
  return [
    "## Permissions",
    "",
    "The operator's ServiceAccount has these permissions in every namespace, or only in those of the chart's `watchNamespaces`:",
    "",
    ...permissionTable(NAMESPACED_RULES),
    "The next permissions need a ClusterRole, which `rbac.clusterReads: false` removes. You must then replace a member yourself if its node",
    "and local volume are lost, and new clusters get the access mode `ReadWriteOnce` unless their spec sets one:",
    "",
    ...permissionTable(CLUSTER_RULES),
    "The operator has these permissions in its own namespace:",
    "",
    ...permissionTable(OWN_RULES),
    "Unless `rbac.aggregate` is false, the chart adds these permissions to the roles `view`, `edit`, and `admin`:",
    "",
    ...permissionTable(VIEW_RULES),
    "It adds these only to `edit` and `admin`:",
    "",
    ...permissionTable(EDIT_RULES),
  ];
}

function permissionTable(permissions: readonly Permission[]): string[] {
  return [
    "| resources | verbs | reason |",
    "| --- | --- | --- |",
    ...permissions.map(({ resources, verbs, why }) => {
      const names = resources.map((name) => `\`${name}\``).join(", ");
      return `| ${names} | ${verbs.join(", ")} | ${escape(why)} |`;
    }),
    "",
  ];
}
