// @needs control-plane
/** What the kustomize in kubectl makes of `manifests`. This needs no API server. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { type TestContext, describe, it } from "node:test";
import { parse } from "yaml";
import { DEFAULT_REPOSITORY } from "../../operator/runtime/config.ts";
import { succeed, tool } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";
import { operatorImageOf } from "./support/operator-image.ts";

const BASE = join(ROOT, "manifests");
const OWN = "registry.example/team/quorate";
/** The grammar of a tag in the OCI distribution specification. A kubelet asks no registry for any other. */
const TAG = /^\w[\w.-]{0,127}$/;

/** The operator's image, the image that it is told, and its pull policy. */
async function imagesIn(folder: string): Promise<string[]> {
  const documents = (await succeed([tool("kubectl"), "kustomize", folder])).split("\n---\n");
  const deployment = documents.find((text) => /^kind: Deployment$/m.test(text));
  const { template } = parse(deployment ?? "").spec;
  const [{ image, imagePullPolicy }] = template.spec.containers;
  return [image, operatorImageOf(template), imagePullPolicy];
}

function overlay(context: TestContext, change: object): string {
  const folder = mkdtempSync(join(tmpdir(), "overlay-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const images = [{ name: DEFAULT_REPOSITORY, newName: OWN, ...change }];
  const text = JSON.stringify({ resources: [relative(folder, BASE)], images });
  writeFileSync(join(folder, "kustomization.yaml"), text);
  return folder;
}

describe("manifests/kustomization.yaml", () => {
  it("names no image that a node could pull", async () => {
    const [image = ""] = await imagesIn(BASE);
    const [repository, tag = "latest"] = image.split(":");
    assert.deepEqual([repository, TAG.test(tag)], [DEFAULT_REPOSITORY, false]);
  });

  it("pulls the tag or the digest from `images`, and tells the operator the same image", async (context) => {
    const digest = `sha256:${"a".repeat(64)}`;
    for (const [change, image] of [
      [{ newTag: "1.0.0" }, `${OWN}:1.0.0`],
      [{ digest }, `${OWN}@${digest}`],
    ] as const)
      assert.deepEqual(await imagesIn(overlay(context, change)), [image, image, "IfNotPresent"]);
  });

  it("leaves the variables of other Deployments alone", async (context) => {
    const folder = overlay(context, {});
    const container = { name: "app", image: "app", env: [{ name: "CACHE", value: "redis:6379" }] };
    const spec = { template: { spec: { containers: [container] } } };
    const app = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "app" }, spec };
    writeFileSync(join(folder, "app.yaml"), JSON.stringify(app));
    const resources = [relative(folder, BASE), "app.yaml"];
    const images = [{ name: "redis", newTag: "7.4" }];
    writeFileSync(join(folder, "kustomization.yaml"), JSON.stringify({ resources, images }));
    const [, value] =
      /name: CACHE\s+value: (.*)/.exec(await succeed([tool("kubectl"), "kustomize", folder])) ?? [];
    assert.equal(value, "redis:6379");
  });
});
