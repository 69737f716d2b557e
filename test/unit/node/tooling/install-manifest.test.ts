import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { imageIn } from "../../../../node/tooling/build/image.ts";
import {
  DEFAULT_IMAGE,
  INSTALL_PATH,
  withImage,
} from "../../../../node/tooling/install-manifest.ts";
import { ROOT } from "../../../support/scan.ts";

const MANIFEST = readFileSync(join(ROOT, INSTALL_PATH), "utf8");
const OWN = imageIn("registry.example/quorate", "1.0.0");

/** The operator's image, the image that it is told, and its pull policy. */
function imagesIn(manifest: string): unknown[] {
  const deployment = manifest.split("---\n").find((text) => /^kind: Deployment$/m.test(text));
  const [{ image, env, imagePullPolicy }] = parse(deployment ?? "").spec.template.spec.containers;
  return [image, env.find(({ name }) => name === "OPERATOR_IMAGE").value, imagePullPolicy];
}

describe(INSTALL_PATH, () => {
  it("runs an image that was loaded under the default name, and never pulls one", () => {
    assert.deepEqual(imagesIn(MANIFEST), [DEFAULT_IMAGE, DEFAULT_IMAGE, "Never"]);
  });

  it("pulls the image of a release or of npm run deploy", () => {
    assert.deepEqual(imagesIn(withImage(MANIFEST, OWN)), [OWN.name, OWN.name, "IfNotPresent"]);
  });
});
