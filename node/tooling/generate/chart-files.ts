/** The files that `npm run generate` copies into the operator's Helm chart, which cannot read files outside its folder. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import {
  CLUSTER_RULES,
  EDIT_RULES,
  NAMESPACED_RULES,
  OWN_RULES,
  type Permission,
  type PolicyRule,
  VIEW_RULES,
} from "../../../operator/api/rbac.ts";

export const CHART_FILES = "charts/quorate-operator/files";
/** Folders below `manifests/` that are copied into the chart. */
const COPIED_FOLDERS: readonly string[] = ["crd", "monitoring"];

/** The rules of each Role and ClusterRole, as templates/rbac.yaml reads them. `own` is for the operator's own namespace. */
export const RULE_SETS: Readonly<
  Record<"namespaced" | "cluster" | "own" | "view" | "edit", readonly PolicyRule[]>
> = {
  namespaced: NAMESPACED_RULES.map(toRule),
  cluster: CLUSTER_RULES.map(toRule),
  own: OWN_RULES.map(toRule),
  view: VIEW_RULES.map(toRule),
  edit: EDIT_RULES.map(toRule),
};

/** The text of each file, by its path from the repository's root. */
export function chartFiles(root: string): Map<string, string> {
  const files = new Map([[`${CHART_FILES}/rbac.yaml`, renderRules()]]);
  for (const folder of COPIED_FOLDERS) {
    const from = join(root, "manifests", folder);
    for (const name of existsSync(from) ? readdirSync(from) : [])
      files.set(`${CHART_FILES}/${folder}/${name}`, readFileSync(join(from, name), "utf8"));
  }
  return files;
}

function renderRules(): string {
  const body = stringify(RULE_SETS, { aliasDuplicateObjects: false, lineWidth: 0 });
  return `# Generated from operator/api/rbac.ts by \`npm run generate\`. Do not edit.\n${body}`;
}

/** A `Permission` is a rule plus the reason why it is needed. This drops the reason, since a Role has no field for it. */
function toRule({ apiGroups, resources, verbs }: Permission): PolicyRule {
  return { apiGroups, resources, verbs };
}
