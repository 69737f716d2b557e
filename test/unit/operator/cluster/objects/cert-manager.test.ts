// @slow
/** Clusters whose certificates come from issuers that do not sign everything, or do not return their CA. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { CERTIFICATE } from "../../../../../operator/kube/resources.ts";
import {
  CertManager,
  type CertificateSpec,
  type Issuer,
  publicCa,
  vaultRole,
} from "../../../../model/operator/cert-manager.ts";
import { Company, textOf } from "../../../../model/operator/company.ts";
import { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

const ISSUER = { issuerRef: { name: "company" } };

/** Runs the operator with a new cluster that has these TLS settings. */
async function withCluster(
  seed: number,
  issuer: Issuer,
  tls: object,
  act: (sandbox: Sandbox, certManager: CertManager) => Promise<void>,
): Promise<void> {
  const sandbox = new Sandbox(seed);
  const certManager = new CertManager(sandbox, issuer);
  const stop = new AbortController();
  sandbox.create({ unsafe: { plaintext: false }, tls });
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox, certManager);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

async function untilReported(sandbox: Sandbox, says: RegExp): Promise<void> {
  const reported = (): string =>
    sandbox.cluster.status?.conditions?.find(({ type }) => type === "TLSReady")?.message ?? "";
  await sandbox.time
    .until(String(says), 2 * MINUTE, () => says.test(reported()))
    .catch((thrown: unknown) => assert.fail(`${String(thrown)}; TLSReady says: ${reported()}`));
}

async function untilSettled(sandbox: Sandbox): Promise<void> {
  await sandbox.time.until("it settles", 10 * MINUTE, () => sandbox.isSettled(3));
}

describe("a cluster with certificates from cert-manager", () => {
  it("says why Vault signs nothing, and can ask for what an ordinary role signs", async () => {
    const issuer = { certManager: ISSUER };
    const role = vaultRole(["svc", "cluster.local"]);
    await withCluster(1, role, { client: { issuer }, peer: { issuer } }, async (sandbox) => {
      await untilReported(
        sandbox,
        /kv-server-issued does not have .* cert-manager reports: the common_name field is required/,
      );
      const certManager = {
        ...ISSUER,
        commonName: "kv-client.data.svc",
        organizations: ["storage"],
        duration: "720h",
        renewBefore: "240h",
        privateKey: { algorithm: "RSA" },
      };
      sandbox.edit({
        tls: { client: { issuer: { certManager } }, peer: { issuer: { certManager } } },
      } as never);
      await untilReported(sandbox, /subject alternate name kv-client not allowed by this role/);
      sandbox.edit({ tls: { client: { names: "Services" } } });
      await untilSettled(sandbox);
      const ref = { namespace: NAMESPACE, name: "kv-server-issued" };
      const asked = sandbox.api.store.get(CERTIFICATE, ref) as unknown as { spec: CertificateSpec };
      const { subject, duration, renewBefore, privateKey } = asked.spec;
      assert.deepEqual(subject, { organizations: ["storage"] });
      assert.deepEqual([duration, renewBefore], ["720h", "240h"]);
      assert.deepEqual(privateKey, { algorithm: "RSA", size: 2_048, rotationPolicy: "Always" });
    });
  });

  it("serves clients with a certificate of a public CA, which does not admit everyone that has one", async () => {
    const client = { issuer: { certManager: ISSUER }, extraNames: ["kv.example.com"] };
    const before = getCACertificates("default");
    await withCluster(2, publicCa, { client }, async (sandbox, { company }) => {
      await untilReported(sandbox, /Domain name does not end with a valid public suffix/);
      setDefaultCACertificates([...before, company.certificate]);
      sandbox.edit({ tls: { client: { names: "ExtraNames" } } });
      await untilSettled(sandbox);
      for (const user of ["kv-client-tls", "kv-operator-tls"])
        assert.ok(textOf(sandbox, user, "ca.crt").includes(company.certificate), user);
      assert.ok(!textOf(sandbox, "kv-server-tls", "ca.crt").includes(company.certificate));
      assert.equal(sandbox.cluster.status?.endpoint, "https://kv.example.com:2379");
      // Tools that fetch public certificates store the CA beside them.
      const withCa = company.sign(["kv.example.com"]);
      company.put(sandbox, "fetched", withCa);
      sandbox.edit({
        tls: { client: { issuer: { certManager: null, secretRef: { name: "fetched" } } } },
      } as never);
      const isCopied = (): boolean =>
        textOf(sandbox, "kv-server-tls", "tls.crt") === withCa["tls.crt"];
      await sandbox.time.until("the fetched certificate is used", 10 * MINUTE, isCopied);
      assert.ok(!textOf(sandbox, "kv-server-tls", "ca.crt").includes(company.certificate));
      sandbox.edit({
        tls: { peer: { issuer: { operatorCA: null, secretRef: { name: "mine" } } } },
      } as never);
      const { "ca.crt": _ca, ...pair } = company.sign();
      company.put(sandbox, "mine", pair);
      await untilReported(sandbox, /public CA .* Use a CA of your own for spec\.tls\.peer\.issuer/);
    }).finally(() => setDefaultCACertificates(before));
  });

  it("takes the CA from another Secret if the issuer does not return it", async () => {
    const silent = { returnsCa: false, refusal: () => null };
    const client = { issuer: { certManager: ISSUER } };
    await withCluster(3, silent, { client }, async (sandbox, { company }) => {
      await untilReported(
        sandbox,
        /reference that Secret in spec\.tls\.client\.issuer\.certManager\.caSecretRef/,
      );
      company.put(sandbox, "company-ca", { "ca.crt": company.certificate });
      const certManager = { ...ISSUER, caSecretRef: { name: "company-ca" } };
      sandbox.edit({ tls: { client: { issuer: { certManager } } } });
      await untilSettled(sandbox);
      assert.ok(textOf(sandbox, "kv-client-tls", "ca.crt").includes(company.certificate));
      company.put(sandbox, "company-ca", { "ca.crt": new Company().certificate });
      await untilReported(sandbox, /was not signed by a CA in its ca\.crt/);
    });
  });
});
