import assert from "node:assert/strict";
import { it } from "node:test";
import { eraseOnMinikube } from "../../../../../node/tooling/deploy/minikube.ts";
import { chooseStorage } from "../../../../../node/tooling/deploy/prerequisites.ts";

const HOSTPATH = "k8s.io/minikube-hostpath";

function storageOn(nodes: number, provisioner: string): object {
  const found = {
    storageclasses: [{ metadata: { name: "standard" }, provisioner }],
    nodes: Array.from({ length: nodes }, () => ({})),
  };
  return chooseStorage({ get: ([kind]) => found[kind] ?? [] }, "standard");
}

it("npm run deploy rejects the default storage of minikube on several nodes", () => {
  assert.throws(() => storageOn(2, HOSTPATH), /works only on the first node/);
  assert.partialDeepStrictEqual(storageOn(1, HOSTPATH), { storageClassName: "standard" });
  assert.partialDeepStrictEqual(storageOn(2, "csi.example"), { storageClassName: "standard" });
});

it("npm run undeploy names the directories that minikube would give to new claims", () => {
  const claimOf = (provisioner: string) => {
    const annotations = { "volume.kubernetes.io/storage-provisioner": provisioner };
    return { metadata: { namespace: "data", name: "data-kv-0", annotations } };
  };
  assert.equal(
    eraseOnMinikube("dev", [claimOf(HOSTPATH)])?.join(" "),
    "minikube ssh --profile=dev -- sudo rm -rf /tmp/hostpath-provisioner/data/data-kv-0",
  );
  assert.equal(eraseOnMinikube("dev", [claimOf("csi.example")]), null);
});
