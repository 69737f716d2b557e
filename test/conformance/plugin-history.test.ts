// @needs s3
/** `kubectl quorate history` finds an encrypted archive in a real S3 server, by the objects in a stub of the API server. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { ROOT } from "../support/scan.ts";
import { KubernetesStub, secret } from "../process/kubernetes-stub.ts";
import { Pki } from "../support/tls.ts";
import { type Finished, run, until } from "../support/tools.ts";
import { Archiver } from "../support/archiver.ts";
import { S3Server } from "./support/s3.ts";
import { withQuorate } from "./support/twins.ts";
import { PATIENT } from "../support/patient.ts";

const QUORATE = "/apis/quorate.io/v1alpha1/namespaces/data";
const CORE = "/api/v1/namespaces/data";

it("kubectl quorate history reads compacted versions from the cluster's archive", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "plugin-history-"));
  const [s3, stub] = [await S3Server.start(), new KubernetesStub(new Pki(folder))];
  context.after(async () => {
    stub.close();
    await s3.stop();
    rmSync(folder, { recursive: true });
  });
  const { bucket, endpoint, ca, credentials } = s3.settings;
  const environment = {
    AWS_ACCESS_KEY_ID: credentials?.accessKeyId ?? "",
    AWS_SECRET_ACCESS_KEY: credentials?.secretAccessKey ?? "",
  };
  const files = { "ca.crt": ca ?? "", "encryption-keys": randomBytes(32).toString("base64") };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const args = [`--s3-bucket=${bucket}`, `--s3-endpoint=${endpoint}`, "--s3-path-style"];
  args.push(`--s3-ca-file=${folder}/ca.crt`, `--encryption-key-file=${folder}/encryption-keys`);

  const ref = { name: "s3" };
  const setStore = (more: object): void =>
    void stub.objects.set(`${QUORATE}/quoratebackupstores/s3`, {
      metadata: ref,
      spec: { s3: { bucket, endpoint, forcePathStyle: true, caSecretRef: ref, ...more } },
    });
  stub.objects.set(`${CORE}/secrets/s3`, secret({ ...environment, ...files }));
  stub.objects.set(`${CORE}/pods`, { metadata: {}, items: [{ metadata: { name: "kv-0" } }] });
  stub.objects.set(`${QUORATE}/quorateclusters/kv`, {
    metadata: { name: "kv" },
    spec: { archive: { storeRef: ref, path: "a/b", encryptionKeySecretRef: ref } },
    status: { endpoint: "http://kv-client.data.svc:2379" },
  });
  // Credentials of this machine, which are for something else.
  const own = { AWS_PROFILE: "other", AWS_SESSION_TOKEN: "other" };
  const env = { KUBECONFIG: await stub.start(), TMPDIR: folder, ...own };
  const plugin = [process.execPath, join(ROOT, "operator/plugin/main.ts"), "history", "kv"];
  const history = async (...more: readonly string[]): Promise<Finished> =>
    await run([...plugin, ...more], { env, timeoutMs: 120_000 });

  const flags = ["--advertise-client-urls=http://kv-0.kv-peers.data.svc.cluster.local:2379"];
  await withQuorate({ members: 1, flags }, async (cluster) => {
    const { clientUrl } = cluster.member(0);
    stub.ports.set("kv-0", Number(new URL(clientUrl).port));
    const archive = new Archiver(cluster, { args, environment });
    context.after(archive.launch());
    await archive.untilRestorable();
    await using client = new Client({ endpoints: [clientUrl], ...PATIENT });
    const { revision } = await client.kv.put("color", "red");
    await client.kv.put("color", "blue");
    await client.kv.compact(revision + 1, { physical: true });
    await until("the archive has both versions", 60_000, async () => {
      return Number((await archive.tryResult("status"))["revision"]) > revision;
    });

    setStore({ credentialsSecretRef: ref });
    const found = await history("color", "--revision", String(revision));
    assert.deepEqual([found.code, found.stdout], [0, "red"], found.stderr);
    assert.ok(!readdirSync(folder).some((name) => name.startsWith("kubectl-quorate-")));

    setStore({});
    const { code, stdout, stderr } = await history("color");
    assert.deepEqual([code, /blue/.test(stdout), /red/.test(stdout)], [0, true, false], stderr);
    assert.match(stderr, /skipping the archive: its store has no Secret.* --s3-bucket=/);
  });
});
