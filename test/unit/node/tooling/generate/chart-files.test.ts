import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { chartFiles } from "../../../../../node/tooling/generate/chart-files.ts";
import { INSTALL_PATH, refreshedManifest } from "../../../../../node/tooling/install-manifest.ts";
import { ROOT } from "../../../../support/scan.ts";

describe("the chart's files", () => {
  const made = chartFiles(ROOT);

  it("are up to date; if not, run `npm run generate`", () => {
    for (const [path, text] of made)
      assert.equal(readFileSync(join(ROOT, path), "utf8"), text, `run npm run generate: ${path}`);
  });

  it("belong to a chart that requires the same Kubernetes version as the documents", () => {
    const text = (path: string): string => readFileSync(join(ROOT, path), "utf8");
    const chart = /^kubeVersion: ">=(1\.\d+)\.0-0"$/m.exec(
      text("charts/quorate-operator/Chart.yaml"),
    );
    assert.match(text("docs/kubernetes.md"), new RegExp(`Kubernetes ${chart?.[1]} or newer`));
  });

  it("include no file that is no longer generated", () => {
    const folder = "charts/quorate-operator/files";
    const found = readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(ROOT.length));
    assert.deepEqual(found.toSorted(), [...made.keys()].toSorted());
  });
});

it(`${INSTALL_PATH} is up to date`, () => {
  const isCurrent = readFileSync(join(ROOT, INSTALL_PATH), "utf8") === refreshedManifest(ROOT);
  assert.ok(isCurrent, "run npm run generate");
});
