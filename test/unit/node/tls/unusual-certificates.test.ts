// @slow
/** Certificates that a trusted CA may issue, and that few clients have. None may end the member. */
import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { after, describe, it } from "node:test";
import { subjectOf } from "../../../../src/x509/authority.ts";
import { issueCertificate } from "../../../../src/x509/certificate.ts";
import { bitString, oid, sequence, setOfOne, utf8 } from "../../../../src/x509/der.ts";
import { encodePem } from "../../../../src/x509/pem.ts";
import { HOUR_MS, Scene } from "./fixture.ts";

const attribute = (id: string, value: Uint8Array) => setOfOne(sequence(oid(id), value));
const commonName = (text: string) => attribute("2.5.4.3", utf8(text));
const uniqueIdentifier = attribute("2.5.4.45", bitString(Buffer.from([1, 2, 3])));
const hosts = (count: number) => Array.from({ length: count }, (_, at) => `t-${at}.example.org`);

const scene = new Scene();
after(() => scene.close());

function useClientCertificate(subject: Uint8Array, names: readonly string[]): void {
  const { authority } = scene.pki;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const fields = {
    serial: 7n,
    subject,
    issuer: subjectOf(new X509Certificate(authority.certificate).raw),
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
    ["with 4,000 host names", sequence(commonName("large")), hosts(4_000), "large"],
    ["with an empty subject", sequence(), hosts(1), "undefined"],
    ["with two common names", sequence(commonName("a"), commonName("b")), hosts(1), "b"],
    [
      "whose subject has a part that is no text",
      sequence(uniqueIdentifier, commonName("card")),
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
