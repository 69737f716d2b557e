/** `npm run generate` writes the rule files in manifests/monitoring from the lists in operator/alerts. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { type RuleGroup, generalGroups, operatorGroups } from "./alerts/alerts.ts";

const OF_MEMBERS = `# Alerts for a Quorate cluster. Those that use etcd's metrics also work for an etcd cluster whose job name matches.
# A job of a PodMonitor is called NAMESPACE/NAME. Tested by test/conformance/alerts.test.ts.
`;
const OF_OPERATOR = `# Alerts that use the metrics of the operator and of its archivers. Tested by test/conformance/operator-alerts.test.ts.
`;

/** The text of each file, by its path from the repository's root. */
export function alertManifests(): Map<string, string> {
  return new Map([
    ["manifests/monitoring/alerts.yaml", render(OF_MEMBERS, generalGroups())],
    ["manifests/monitoring/operator-alerts.yaml", render(OF_OPERATOR, operatorGroups())],
  ]);
}

function render(head: string, groups: readonly RuleGroup[]): string {
  const body = stringify({ groups }, { lineWidth: 120, blockQuote: "literal" });
  return `${head}# Generated from operator/alerts by \`npm run generate\`. Do not edit.\n${body}`;
}

if (process.argv[1] === import.meta.filename)
  for (const [path, text] of alertManifests())
    writeFileSync(join(import.meta.dirname, "..", path), text);
