import assert from "node:assert/strict";
import { it } from "node:test";
import { imageIn } from "../../../../../node/tooling/build/image.ts";
import { NAMESPACE } from "../../../../../node/tooling/install-manifest.ts";
import { OPERATOR } from "../../../../../node/tooling/deploy/objects.ts";
import {
  describeMemberUpgrades,
  describeOperatorUpgrades,
} from "../../../../../node/tooling/deploy/upgrade.ts";

const IMAGE = imageIn("registry.example/quorate", "0.6.0-abc");
const RELEASE = "meta.helm.sh/release-name";

function upgradesOf(...installed) {
  const operators = installed.map((metadata) => ({
    kind: "Deployment",
    metadata: { name: OPERATOR, namespace: NAMESPACE, ...metadata },
  }));
  return describeOperatorUpgrades(
    { name: "kind", command: (words) => ["kubectl", ...words] },
    operators,
    IMAGE,
  );
}

it("an operator from Flux or Argo CD gets the image, and no command that would bypass Git", () => {
  for (const metadata of [
    { annotations: { [RELEASE]: "q" }, labels: { "helm.toolkit.fluxcd.io/name": "q" } },
    { labels: { "kustomize.toolkit.fluxcd.io/name": "q" } },
    { annotations: { "argocd.argoproj.io/tracking-id": "q:apps/Deployment:a/b" } },
    { labels: { "app.kubernetes.io/managed-by": "Helm" } },
  ]) {
    const [text] = upgradesOf(metadata);
    assert.match(text, /^\nAnother tool manages .* registry\.example\/quorate:0\.6\.0-abc\.$/);
  }
});

it("an operator from the manifest gets commands, with a warning for a tool that left no trace", () => {
  assert.match(upgradesOf({})[0], /kubectl apply --server-side.*If a GitOps tool/s);
});

it("the Helm release that was installed first is upgraded first", () => {
  const texts = upgradesOf(
    { annotations: { [RELEASE]: "later" }, creationTimestamp: "2026-02-01T00:00:00Z" },
    { annotations: { [RELEASE]: "owner" }, creationTimestamp: "2026-01-01T00:00:00Z" },
  );
  assert.deepEqual(
    texts.map((text) => /helm upgrade (\w+)/.exec(text)?.[1]),
    ["owner", "later"],
  );
});

it("a cluster that would skip a minor version is told the next one, and gets no command", () => {
  const clusters = Object.entries({
    near: { image: "registry.example/quorate:0.6.0-0a1b2c3d", version: "0.6.0" },
    far: { image: "registry.example/quorate:0.5.0", version: "0.5.0" },
    halfway: { image: "registry.example/quorate:0.6.0", version: "0.5.0" },
    asleep: { image: "registry.example:5000/quorate:0.5.0" },
  }).map(([name, status]) => ({ metadata: { namespace: "data", name }, status }));
  const [commands, ...detours] = describeMemberUpgrades(
    { name: "kind", command: (words) => ["kubectl", ...words] },
    clusters,
    imageIn("registry.example/quorate", "0.7.0-0a1b2c3d"),
  );
  assert.deepEqual(commands.match(/patch qc \w+/g), ["patch qc near"]);
  assert.deepEqual(
    detours.map((text) => /data\/(\w+) runs 0\.5\.0, .* to 0\.6 first/.exec(text)?.[1]),
    ["far", "halfway", "asleep"],
  );
});

it("the command for a cluster with a digest removes the digest, which would win over the tag", () => {
  const status = { image: `registry.example/quorate:0.6.0@sha256:${"a".repeat(64)}` };
  const [text] = describeMemberUpgrades(
    { name: "kind", command: (words) => ["kubectl", ...words] },
    [{ metadata: { namespace: "data", name: "kv" }, status }],
    IMAGE,
  );
  assert.match(text, /\{"version":"0\.6\.0-abc","image":\{"digest":null\}\}/);
});

it("a cluster of an unsupported release is told to use the operator of 0.5.0", () => {
  const status = { image: "registry.example/quorate:0.4.0" };
  const texts = describeMemberUpgrades(
    { name: "kind", command: (words) => ["kubectl", ...words] },
    [{ metadata: { namespace: "data", name: "kv" }, status }],
    IMAGE,
  );
  assert.match(texts.join(), /^\nThe cluster data\/kv runs 0\.4\.0, .* the operator of 0\.5\.0/);
});
