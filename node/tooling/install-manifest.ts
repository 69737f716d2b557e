/**
 * Builds the install manifest for `kubectl apply`, which is helm's output without hooks and helm's labels. The manifest is
 * committed with a checksum of the chart's templates, so that it can be refreshed without helm while the templates are unchanged.
 *
 * No image is published under the default name, so the manifest has the pull policy Never. `withImage` puts in a real image, and
 * allows pulling it.
 */
import { createHash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseAllDocuments, stringify } from "yaml";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { DEFAULT_REPOSITORY } from "../../operator/runtime/config.ts";
import { RULE_SETS } from "./generate/chart-files.ts";
import type { Image } from "./build/image.ts";

/** Path from the repository's root. */
export const INSTALL_PATH = "manifests/install.yaml";
export const NAMESPACE = "quorate-system";
export const CHART_PATH = "charts/quorate-operator";
export const DEFAULT_IMAGE: string = `${DEFAULT_REPOSITORY}:${QUORATE_VERSION}`;
const HELM_KEYS: ReadonlySet<string> = new Set(["app.kubernetes.io/managed-by", "helm.sh/chart"]);
/** Matches the comment about the default image, which is in the install manifest and in the chart's values. */
const UNPUBLISHED_COMMENT = /^ *# No image is published under the default name.*\n/gm;
const HEADER_COMMENT = `# Generated from charts/quorate-operator by \`npm run generate\`.
# No image is published under the default name, and none is pulled: replace it as docs/kubernetes.md shows.
`;
const CRD = "CustomResourceDefinition";
/** What templates/rbac.yaml gives each role with the default values. test/conformance/chart.test.ts compares it with helm. */
const RULES_BY_ROLE: Readonly<Record<string, readonly object[]>> = {
  "quorate-operator": [...RULE_SETS.namespaced, ...RULE_SETS.cluster],
  "quorate-operator-leader": RULE_SETS.own,
  "quorate-operator-view": RULE_SETS.view,
  "quorate-operator-edit": RULE_SETS.edit,
};

interface ManifestObject {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly labels?: Readonly<Record<string, string>>;
  };
}

/** The arguments with which helm renders the chart for `installManifest`. `root`: the repository's root. */
export function templateArguments(root: string): string[] {
  const chart = join(root, CHART_PATH);
  return ["template", "quorate-operator", chart, `--namespace=${NAMESPACE}`, "--kube-version=1.36"];
}

/** Adds the namespace, which enforces the Pod Security profile `restricted`, and drops helm's hooks. */
export function installManifest(root: string, rendered: string): string {
  const objects = objectsOf(rendered).filter(
    ({ metadata }) => metadata.annotations?.["helm.sh/hook"] === undefined,
  );
  return format(root, [namespace(), ...objects.map(withoutHelmMetadata)]);
}

/**
 * Returns the committed manifest with the current CRDs and permissions, which the chart's templates only copy. Returns null if
 * helm is needed, because the templates, their values, or the set of CRDs have changed.
 */
export function refreshedManifest(root: string): string | null {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const committed = read(INSTALL_PATH);
  if (!committed.includes(checksumLine(root))) return null;
  const objects = objectsOf(committed).map((object) => {
    const { kind, metadata } = object;
    if (kind.endsWith("Role")) return { ...object, rules: RULES_BY_ROLE[metadata.name] };
    if (kind !== CRD) return object;
    const [plural] = metadata.name.split(".");
    return parse(read(`${CHART_PATH}/files/crd/${plural}.yaml`)) as ManifestObject;
  });
  return format(root, objects);
}

function objectsOf(text: string): ManifestObject[] {
  return parseAllDocuments(text)
    .map((document) => document.toJS() as ManifestObject | null)
    .filter((object) => object !== null);
}

function format(root: string, objects: readonly ManifestObject[]): string {
  const documents = objects.map((object) => {
    // helm sorts the keys of what it copies.
    const sortMapEntries = object.kind === CRD;
    return stringify(object, { aliasDuplicateObjects: false, lineWidth: 0, sortMapEntries });
  });
  return HEADER_COMMENT + checksumLine(root) + documents.join("---\n");
}

/** Returns the line with a checksum of the chart's handwritten files and of the names of the CRDs. */
function checksumLine(root: string): string {
  const cwd = join(root, CHART_PATH);
  const hash = createHash("sha256").update(globSync("files/crd/*", { cwd }).toSorted().join());
  for (const path of globSync(["*.yaml", "templates/*.{yaml,tpl}"], { cwd }).toSorted())
    hash.update(readFileSync(join(cwd, path)));
  return `# Checksum of the templates: ${hash.digest("hex").slice(0, 16)}\n`;
}

/**
 * Returns the install manifest or the chart's values, with the default image replaced by this image. In the values, the tag stays
 * empty if it equals the version, which the chart uses by default.
 */
export function withImage(text: string, { name, repository, tag }: Image): string {
  return text
    .replaceAll(UNPUBLISHED_COMMENT, "")
    .replace("imagePullPolicy: Never", "imagePullPolicy: IfNotPresent")
    .replaceAll(DEFAULT_IMAGE, name)
    .replace(`repository: ${DEFAULT_REPOSITORY}`, `repository: ${repository}`)
    .replace('tag: ""', `tag: "${tag === QUORATE_VERSION ? "" : tag}"`);
}

function namespace(): ManifestObject & { apiVersion: string } {
  return {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: {
      name: NAMESPACE,
      labels: { "pod-security.kubernetes.io/enforce": "restricted" },
    },
  };
}

function withoutHelmMetadata(object: ManifestObject): ManifestObject {
  const { annotations, labels, ...metadata } = object.metadata;
  const nonHelmEntries = (map: Readonly<Record<string, string>> = {}): [string, string][] =>
    Object.entries(map).filter(([key]) => !HELM_KEYS.has(key) && !key.startsWith("helm.sh/"));
  return {
    ...object,
    metadata: {
      ...metadata,
      ...(labels === undefined ? {} : { labels: Object.fromEntries(nonHelmEntries(labels)) }),
      ...(nonHelmEntries(annotations).length === 0
        ? {}
        : { annotations: Object.fromEntries(nonHelmEntries(annotations)) }),
    },
  };
}
