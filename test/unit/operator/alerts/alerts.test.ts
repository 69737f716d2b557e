import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { alertManifests } from "../../../../operator/alerts-manifest.ts";
import { clusterRules } from "../../../../operator/alerts/alerts.ts";
import { ROOT } from "../../../support/scan.ts";

describe("the list of alerts", () => {
  for (const [path, text] of alertManifests())
    it(`is what ${path} has; if not, run \`npm run generate\``, () => {
      assert.equal(readFileSync(join(ROOT, path), "utf8"), text);
    });

  it("gives a cluster only rules that select its own pods", () => {
    const pods = 'pod="own"';
    const rules = clusterRules({ pods, replicas: 3, hasPodMonitor: true });
    const selectors = rules.flatMap(({ expr }) => expr.match(/\{.*?\}/g) ?? []);
    assert.ok(selectors.length >= rules.length);
    assert.deepEqual(
      selectors.filter((selector) => !selector.includes(pods)),
      [],
    );
  });
});
