/** What the manual says about ML-DSA keys. If Go's client connects under such a CA one day, delete that paragraph. */
import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyPairKeyObjectResult, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { AsnConvert } from "@peculiar/asn1-schema";
import { AlgorithmIdentifier, Certificate, Extensions } from "@peculiar/asn1-x509";
import { authorityKeyIdentifier, buildName, issueCertificate } from "../../src/x509/certificate.ts";
import { encodePem } from "../../src/x509/pem.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { Pki } from "../support/tls.ts";
import { run, tool } from "../support/tools.ts";

const ML_DSA_65 = new AlgorithmIdentifier({ algorithm: "2.16.840.1.101.3.4.3.18" });
const REJECTION = "no suitable signature algorithm";
const ecdsa = generateKeyPairSync("ec", { namedCurve: "P-256" });

function certify(subject: KeyPairKeyObjectResult, ca: KeyPairKeyObjectResult): string {
  const fields = {
    serial: subject === ca ? 1n : 2n,
    subject: buildName(subject === ca ? "ca" : "member"),
    issuer: buildName("ca"),
    notBefore: new Date(Date.now() - 3_600_000),
    notAfter: new Date(Date.now() + 3_600_000),
    names: ["127.0.0.1"],
    uses: subject === ca ? (["authority"] as const) : (["server", "client"] as const),
  };
  const der = Buffer.from(issueCertificate(fields, subject.publicKey, ecdsa.privateKey));
  if (ca === ecdsa) return encodePem("CERTIFICATE", der);
  // Quorate does not sign with ML-DSA, so the issuer's key, the algorithm, and the signature are replaced.
  const certificate = AsnConvert.parse(der, Certificate);
  const body = certificate.tbsCertificate;
  const issuerId = authorityKeyIdentifier(ca.privateKey);
  body.extensions = new Extensions(
    body.extensions?.map((each) => (each.extnID === issuerId.extnID ? issuerId : each)),
  );
  body.signature = certificate.signatureAlgorithm = ML_DSA_65;
  const signature = sign(null, Buffer.from(AsnConvert.serialize(body)), ca.privateKey);
  certificate.signatureValue = Uint8Array.from(signature).buffer;
  return encodePem("CERTIFICATE", Buffer.from(AsnConvert.serialize(certificate)));
}

for (const [what, ca] of Object.entries({
  ECDSA: ecdsa,
  "ML-DSA": generateKeyPairSync("ml-dsa-65"),
}))
  it(`a member with an ML-DSA key and an ${what} CA serves the clients that the manual names`, async () => {
    using folder = scratch();
    const tls = new Pki(folder.path);
    const pair = generateKeyPairSync("ml-dsa-65");
    const key = pair.privateKey.export({ type: "pkcs8", format: "pem" }).toString();
    tls.writeTrusted(certify(ca, ca));
    for (const name of ["server", "peer", "client"] as const)
      tls[name] = tls.write(name, { certificate: certify(pair, ca), key, serial: 2n });
    await using cluster = await Cluster.start({ product: "quorate", members: 1, tls });
    const member = cluster.member(0);
    const put = [`--endpoints=${member.clientUrl}`, ...tls.clientFlags, "put", "a", "b"];
    assert.equal((await run([...commandOf("quorate"), "ctl", ...put])).code, 0);
    const { code } = await run([tool("etcdctl"), ...put]);
    assert.deepEqual([code === 0, member.hasLogged(REJECTION)], [ca === ecdsa, ca !== ecdsa]);
    const manual = readFileSync(new URL("../../docs/tls.md", import.meta.url), "utf8");
    assert.match(manual, new RegExp(`ML-DSA[^]*${REJECTION}`));
  });
