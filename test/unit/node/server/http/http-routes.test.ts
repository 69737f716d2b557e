import assert from "node:assert/strict";
import { it } from "node:test";
import { reportingRejections } from "../../../../../node/server/http/http-routes.ts";

it("the reason for a rejected request names the API's version, but nothing that may be a key", () => {
  const reasons = [];
  const handler = reportingRejections(
    (_request, respond) => respond({ status: 404 }),
    (_caller, reason) => reasons.push(reason),
  );
  for (const target of ["/", "/v2/keys/secret", "/v3alpha/kv/put", "/secret", "/v2secret"])
    handler({ target, headers: new Map() }, () => {});
  assert.deepEqual(
    reasons,
    ["/v2", "/v3alpha", "another path", "another path"].map((at) => `HTTP status 404 for ${at}`),
  );
});
