import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ALERTS_MANIFEST, renderAlertsManifest } from "../../../../operator/alerts-manifest.ts";
import { clusterRules } from "../../../../operator/alerts/alerts.ts";
import { ROOT } from "../../../support/scan.ts";

describe("the list of alerts", () => {
  it(`is what ${ALERTS_MANIFEST} has; if not, run \`npm run generate\``, () => {
    assert.equal(readFileSync(join(ROOT, ALERTS_MANIFEST), "utf8"), renderAlertsManifest());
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
