/**
 * Part of `npm run generate`. Writes the files that the Helm chart copies from elsewhere, the reference page of the custom
 * resources, and the install manifest. Tests check that they are up to date. helm renders the manifest only if the templates have
 * changed, or with `--helm` (`npm run generate -- --helm`).
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CHART_FILES, chartFiles } from "./chart-files.ts";
import {
  INSTALL_PATH,
  installManifest,
  refreshedManifest,
  templateArguments,
} from "../install-manifest.ts";
import { REFERENCE_PATH, renderReference } from "./reference/kubernetes.ts";

const root = join(import.meta.dirname, "../../..");
const files = chartFiles(root).set(REFERENCE_PATH, renderReference());
rmSync(join(root, CHART_FILES), { recursive: true, force: true });
for (const [path, text] of files) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
const manifestWithoutHelm = process.argv.includes("--helm") ? null : refreshedManifest(root);
writeFileSync(
  join(root, INSTALL_PATH),
  manifestWithoutHelm ?? installManifest(root, renderChart()),
);

function renderChart(): string {
  const { status, stdout, stderr, error } = spawnSync("helm", templateArguments(root), {
    encoding: "utf8",
  });
  if (status === 0) return stdout;
  const reason = error === undefined ? stderr : `helm must be on PATH (${error.message})`;
  console.error(`cannot render the chart to ${INSTALL_PATH}: ${reason}`);
  return process.exit(1);
}
