// @needs control-plane
/**
 * Runs the commands in the manual's pages about Kubernetes against a real API server. It has no nodes, so no command waits for a
 * pod.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { BLOCKS } from "../../support/kubernetes-pages.ts";
import { run, tool } from "../../support/tools.ts";
import { ROOT } from "../../support/scan.ts";
import { ApiServer } from "./crd/server.ts";

const IMAGE = `registry.example/team/quorate:${QUORATE_VERSION}-0a1b2c3d`;

/**
 * Makes kubectl use the test's server, and skip commands that need nodes, an operator or the plugin. Other programs do nothing.
 */
function prelude(kubeconfig: string): string {
  return `set -euo pipefail
kubectl() {
  case " $* " in
    *" wait "* | *" rollout "* | *" port-forward "* | " drain "* | " exec "* | " quorate "*) ;;
    " taint node "* | " delete node "*) ;;
    *) ${tool("kubectl")} --kubeconfig=${kubeconfig} "$@" ;;
  esac
}
git() { echo 0a1b2c3d; }
${BLOCKS.flatMap((block) => block.match(/^(REPOSITORY|TAG)=.*/gm) ?? []).join("\n")}
docker() { :; }
helm() { :; }
quorate() { :; }
npm() { :; }
`;
}

describe("the pages about Kubernetes", { timeout: 180_000 }, () => {
  let server: ApiServer;
  const folder = mkdtempSync(join(tmpdir(), "quorate-pages-"));

  before(async () => {
    for (const name of ["manifests", "charts"]) symlinkSync(join(ROOT, name), join(folder, name));
    server = await ApiServer.start();
    const files = ["ca.crt", "tls.crt", "tls.key"];
    // The reader brings these for the etcd of live-migration.md.
    for (const name of files) writeFileSync(join(folder, name), "of etcd");
    const literals = files.map((key) => `--from-literal=${key}=${key}`);
    const made = await server.kubectl("create", "secret", "generic", "web", ...literals);
    assert.equal(made.code, 0, made.stderr);
  });
  after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  it("have commands that the API server accepts, from the first to the last", async () => {
    assert.ok(BLOCKS.length >= 7);
    for (const block of BLOCKS) {
      const script = `${prelude(server.kubeconfig)}cd ${folder}\n${block}`;
      const { code, stderr } = await run(["bash", "-c", script]);
      assert.equal(code, 0, `${block}\n${stderr}`);
      assert.doesNotMatch(stderr, /unknown field|Warning/, block);
    }
    assert.equal(readFileSync(join(folder, "kv-tls/tls.key"), "utf8"), "tls.key");
    const path = "jsonpath={.spec.replicas} {.spec.storage.size} {.spec.unsafe.acceptPlaintext}";
    const { stdout } = await server.kubectl("get", "qc", "kv", "-o", path);
    assert.equal(stdout, "0 16Gi false");
  });

  it("can be installed a second time without a conflict", async () => {
    const block = BLOCKS.find((each) => each.includes("kustomization.yaml"));
    assert.ok(block !== undefined);
    const script = `${prelude(server.kubeconfig)}cd ${folder}\n${block}`;
    const { code, stderr } = await run(["bash", "-c", script]);
    assert.deepEqual([code, stderr], [0, ""]);
  });

  it("install the reader's image, for the operator and for its members", async () => {
    const { stdout } = await server.kubectl("get", "deployments", "--all-namespaces", "-o", "yaml");
    assert.deepEqual(stdout.match(/\S+\/quorate:\S+/g), [IMAGE, IMAGE]);
  });

  it("give the example pod the reader's image and the Secret of the sample user", async () => {
    const path = "jsonpath={.spec.containers[0].image} {.spec.volumes[0].secret.secretName}";
    const pod = await server.kubectl("get", "pod", "web", "-o", path);
    const user = await server.kubectl(
      "get",
      "quorateusers",
      "web",
      "-o",
      "jsonpath={.metadata.name}",
    );
    assert.equal(pod.stdout, `${IMAGE} ${user.stdout}`);
  });
});
