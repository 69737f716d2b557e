// @slow
/** Certificates that a trusted CA may issue, and that few clients have. None may end the member. */
import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { after, describe, it } from "node:test";
import * as x509 from "@peculiar/asn1-x509";
import { buildName, issueCertificate } from "../../../../../src/x509/certificate.ts";
import { encodePem } from "../../../../../src/x509/pem.ts";
import { HOUR_MS, Scene } from "./fixture.ts";

const uniqueIdentifier = new x509.RelativeDistinguishedName([
  new x509.AttributeTypeAndValue({
    type: "2.5.4.45",
    // A bit string.
    value: new x509.AttributeValue({ anyValue: Uint8Array.fromHex("030400010203").buffer }),
  }),
]);
const hosts = (count: number) => Array.from({ length: count }, (_, at) => `t-${at}.example.org`);

const scene = new Scene();
after(() => scene.close());

function useClientCertificate(subject: x509.Name, names: readonly string[]): void {
  const { authority } = scene.pki;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const fields = {
    serial: 7n,
    subject,
    issuer: authority.subject,
    notBefore: new Date(Date.now() - HOUR_MS),
    notAfter: new Date(Date.now() + HOUR_MS),
    names,
    uses: ["client"] as const,
  };
  const der = issueCertificate(fields, publicKey, createPrivateKey(authority.key));
  const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  scene.pki.client = { certificate: encodePem("CERTIFICATE", der), key, serial: 7n };
}

describe("a client's certificate", () => {
  const cases = [
    ["with 4,000 host names", buildName("large"), hosts(4_000), "large"],
    ["with an empty subject", buildName(null), hosts(1), "undefined"],
    ["with two common names", new x509.Name([...buildName("a"), ...buildName("b")]), hosts(1), "b"],
    [
      "whose subject has a part that is no text",
      new x509.Name([uniqueIdentifier, ...buildName("card")]),
      hosts(1),
      "card",
    ],
  ] as const;

  for (const [what, subject, names, user] of cases) {
    it(`${what} is served`, async () => {
      const settings = scene.clientSettings("--client-cert-allowed-hostname=t-0.example.org");
      const url = await scene.served(await scene.opened(settings));
      useClientCertificate(subject, names);
      assert.equal(await scene.asked(url), user);
    });
  }
});
