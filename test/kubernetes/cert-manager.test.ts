// @needs cert-manager, s3
/** The production sample with cert-manager's own controllers, through a change of the issuer's CA and a revocation. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { parse } from "yaml";
import { Running, tool, until } from "../support/tools.ts";
import { textsOf, untilReplaced, untilShown } from "./support/certificates.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { IMAGE } from "./support/image.ts";
import { kubectl } from "./support/kubectl.ts";
import { NO_S3, ObjectStore } from "./support/object-store.ts";
import { createNamespace, installOperator } from "./support/operator.ts";
import { Toolbox } from "./support/toolbox.ts";
import { Witness } from "./support/witness.ts";

const NAMESPACE = "e2e-cert-manager";
const STEP_MS_MAX = 300_000;
const HOST = `orders-client.${NAMESPACE}.svc`;

const inNamespace = (words: string, input?: object): Promise<string> =>
  kubectl(["-n", NAMESPACE, ...words.split(" ")], input);
const apply = (kind: string, name: string, spec: object): Promise<string> =>
  inNamespace("apply -f -", { apiVersion: "cert-manager.io/v1", kind, metadata: { name }, spec });
const byIssuer = (name: string) => ({ issuerRef: { name, kind: "ClusterIssuer" } });

/** The sample, reduced to what three small nodes can run. */
function sample(): object {
  const resource = parse(readFileSync("manifests/samples/cluster-production.yaml", "utf8"));
  const { podTemplate: _pods, server: _server, storage: _storage, ...spec } = resource.spec;
  const text = JSON.stringify({
    ...resource,
    spec: { ...spec, replicas: 3, version: IMAGE.tag, storage: { size: "1Gi" } },
  });
  return JSON.parse(text.replaceAll("prod-s3", "s3"));
}

describe("the production sample with cert-manager", { skip: NO_S3 }, () => {
  const cluster = new ClusterUnderTest({ namespace: NAMESPACE, name: "orders" });
  const definitions = `${tool("cert-manager")}.yaml`;
  let certManager: Running;
  let store: ObjectStore;
  let witness: Witness;
  let box: Toolbox;

  before(async () => {
    await kubectl(["apply", "--server-side", "-f", definitions]);
    await kubectl(["wait", "--for=condition=Established", "-f", definitions]);
    await installOperator();
    await createNamespace(NAMESPACE);
    certManager = new Running([tool("cert-manager"), NAMESPACE], { timeoutMs: 10 * STEP_MS_MAX });
    await apply("ClusterIssuer", "self", { selfSigned: {} });
    await apply("Certificate", "company", {
      isCA: true,
      commonName: "company",
      secretName: "company",
      ...byIssuer("self"),
    });
    await apply("ClusterIssuer", "company", { ca: { secretName: "company" } });
    await apply("Certificate", "stranger", {
      commonName: "root",
      secretName: "stranger",
      ...byIssuer("company"),
    });
    store = await ObjectStore.start();
    await store.register(NAMESPACE);
    await inNamespace("create secret generic orders-root --from-literal=password=word");
    await inNamespace("create -f -", sample());
    await cluster.ready(STEP_MS_MAX);
    for (const name of ["web", "leaky"]) {
      const spec = { clusterRef: { name: "orders" }, permissions: [{ prefix: "witness/" }] };
      await inNamespace("create -f -", {
        apiVersion: "quorate.io/v1alpha1",
        kind: "QuorateUser",
        metadata: { name },
        spec,
      });
    }
    await inNamespace("wait quorateusers --all --for=condition=Ready --timeout=2m");
    const leaked = Object.entries(await textsOf(cluster, "leaky")).map(
      ([key, text]) => `--from-literal=${key}=${text}`,
    );
    await kubectl(["-n", NAMESPACE, "create", "secret", "generic", "leaked", ...leaked]);
    box = await Toolbox.start(cluster.ref, { secrets: ["stranger", "leaked", "web"] });
    witness = await Witness.start(cluster.ref, {
      members: 3,
      secret: { namespace: NAMESPACE, name: "web" },
    });
  });
  after(async () => {
    await inNamespace("delete quorateusers --all").finally(() => cluster.remove());
    certManager.child.kill();
    await store.stop();
    await kubectl(["delete", "-f", definitions]);
  });

  it("does not accept the issuer's certificate for the name root, and has no warning", async () => {
    const accepts = (folder: string) => box.isAccepted(HOST, 2379, folder);
    assert.deepEqual(
      [await accepts("/stranger"), await accepts("/web"), await accepts("/leaked")],
      [false, true, true],
    );
    await cluster.untilCondition("AccessAtRisk", "False", STEP_MS_MAX);
  });

  it("gives clients the issuer's new CA before members use it, and rejects a leaked certificate, without a failed write", async () => {
    const [lives, { failed }] = [await cluster.lives(), await witness.report()];
    const certificateIn = async (secret: string): Promise<string> =>
      (await textsOf(cluster, secret))["tls.crt"] ?? "";
    const [oldCa, shown] = [
      await certificateIn("company"),
      await certificateIn("orders-server-tls"),
    ];
    await inNamespace("annotate quorateuser leaky quorate.io/revoke-credentials=1");
    await inNamespace("delete secret company");
    const newCa = await untilReplaced(cluster, "company", oldCa, STEP_MS_MAX);
    await inNamespace("delete secret orders-server-issued");
    const renewed = await untilReplaced(cluster, "orders-server-issued", shown, STEP_MS_MAX);

    await cluster.says(/^ReplacingAuthority: clients must load the new CA/);
    const haveClientsLoaded = async (): Promise<boolean> =>
      (await witness.report()).reloads > 0 &&
      (await box.run("cat", "/tls/ca.crt")).includes(newCa.trim());
    await until("the clients have the new CA", STEP_MS_MAX, haveClientsLoaded, 2_000);
    assert.equal(await certificateIn("orders-server-tls"), shown);
    await inNamespace("annotate qc orders quorate.io/skip-overlap=1");
    await untilShown(cluster, box, "server", renewed, STEP_MS_MAX);
    await cluster.says(/^ReplacingAuthority: .*stays trusted until/);
    await inNamespace("annotate qc orders --overwrite quorate.io/skip-overlap=2");
    await cluster.says(/^Issued/);

    assert.equal((await textsOf(cluster, "orders-client-tls"))["ca.crt"], newCa);
    assert.equal(await box.isAccepted(HOST, 2379, "/leaked"), false);
    await cluster.untilCondition("ArchiveReady", "True", STEP_MS_MAX);
    assert.deepEqual([await cluster.lives(), (await witness.report()).failed], [lives, failed]);
    await witness.assertServed("the issuer's CA changes");
    await witness.assertTrue();
  });
});
