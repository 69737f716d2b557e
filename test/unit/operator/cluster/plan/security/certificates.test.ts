// @slow
/** A certificate that a user supplies. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { buildConditions } from "../../../../../../operator/cluster/status/conditions.ts";
import { planCertificates } from "../../../../../../operator/cluster/plan/security/certificates.ts";
import type { Secret } from "../../../../../../operator/cluster/model/kube-types.ts";
import { buildView } from "../../../../../../operator/cluster/model/cluster-view.ts";
import { CertificateAuthority } from "../../../../../../src/x509/authority.ts";
import { observedStateOf } from "../../../../../support/fixtures/observed.ts";

const PAST = {
  notBefore: new Date(Date.UTC(2024, 0, 1)),
  notAfter: new Date(Date.UTC(2025, 0, 1)),
};

function secret(name: string, data: Readonly<Record<string, string>>): [string, Secret] {
  return [name, { apiVersion: "v1", kind: "Secret", metadata: { name, namespace: "data" }, data }];
}

function encoded(text: string): string {
  return Buffer.from(text).toString("base64");
}

it("a supplied certificate is checked once in a reconcile, for the plan and the status", () => {
  const authority = CertificateAuthority.create("company", PAST);
  const { certificate, key } = authority.issue({
    commonName: null,
    names: ["kv-client.data.svc"],
    uses: ["server"],
    ...PAST,
  });
  let looks = 0;
  const given = {
    "tls.crt": encoded(certificate),
    "ca.crt": encoded(authority.certificate),
    get "tls.key"(): string {
      looks++;
      return encoded(key);
    },
  };
  const own = { "tls.crt": encoded(authority.certificate), "tls.key": encoded(key) };
  const held = ["server", "peer", "client", "operator"].map((of) => secret(`kv-${of}-tls`, own));
  const issuer = { secretRef: { name: "company" } };
  const spec = { tls: { client: { issuer } }, unsafe: { plaintext: false } };
  const { journal } = observedStateOf({ spec });
  assert.ok(journal !== null);
  const { pinned } = journal.document;
  const secrets = new Map([secret("kv-ca", own), secret("company", given), ...held]);
  const observed = observedStateOf({ spec, journal: { pinned }, observed: { secrets } });
  const view = buildView(observed, observed.journal?.document ?? journal.document);
  planCertificates(view);
  assert.equal(looks, 1, "by the plan");
  const conditions = buildConditions(observed, view, {
    action: { kind: "settled" },
    setbacks: [],
    problems: [],
  });
  const reported = conditions.find(({ type }) => type === "TLSReady");
  assert.equal(reported?.reason, "RefusedCertificate");
  assert.match(reported.message, /the Secret company expired at/);
  assert.equal(looks, 1, "and not again by the status");
});
