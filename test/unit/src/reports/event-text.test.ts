import assert from "node:assert/strict";
import { it } from "node:test";
import { severityOf } from "../../../../src/reports/event-text.ts";

it("failed calls are a warning exactly if the cluster is to blame for their error", () => {
  const severity = (cause) => severityOf({ kind: "failedCalls", cause }, 1_000);
  for (const cause of ["noSpace", "corrupt", "tooManyRequests", "unhealthy", "timeout", "stopped"])
    assert.equal(severity(cause), "warning", cause);
  for (const cause of ["leaseNotFound", "permissionDenied", "compacted"])
    assert.equal(severity(cause), "info", cause);
});
