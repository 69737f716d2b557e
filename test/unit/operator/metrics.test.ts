/** The reference lists the operator's metrics as the code defines them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { METRICS_REFERENCE, renderMetricsReference } from "../../../operator/metrics-reference.ts";
import { ROOT } from "../../support/scan.ts";

describe(METRICS_REFERENCE, () => {
  const page = readFileSync(join(ROOT, METRICS_REFERENCE), "utf8");

  it("lists what the code defines; if not, run `npm run generate`", () => {
    assert.equal(page, renderMetricsReference());
  });

  it("has the labels and the type of a metric", () => {
    assert.ok(page.includes("`quorate_operator_reconciles_total{controller,result}` | counter |"));
  });
});
