/** The first step of `npm run generate`: copies the version from package.json into the files that cannot read it there. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../../..");
/** For each file, a regular expression that matches only the version in it. */
const COPIES: Readonly<Record<string, RegExp>> = {
  "src/base/version.ts": /(?<=QUORATE_VERSION = ")[^"]+/g,
  "src/client/package.json": /(?<="version": ")[^"]+/g,
  "package-lock.json": /(?<="name": "quorate",\n {2,6}"version": ")[^"]+/g,
  "charts/quorate-operator/Chart.yaml": /(?<=^(?:version|appVersion): ).+/gm,
  "manifests/samples/cluster-production.yaml": /(?<=^ {2}version: ).+/gm,
  "README.md": /(?<=team\/etcd:)\S+/g,
  "docs/kubeadm.md": /(?<=team\/etcd:|imageTag: )\S+/g,
  "docs/client-library.md": /(?<=quorate-client-)\d\S+(?=\.tgz)/g,
  "docs/etcd-compatibility.md": /(?<="quorate":")[^"]+/g,
  "docs/kubernetes.md": /(?<=^TAG=)\S+(?=-\$)/gm,
  "docs/kubernetes-operations.md": /(?<=quorate-)\d\S+(?=\.tgz)/g,
  "docs/three-machines.md": /(?<=quorate-)\d\S+(?=-linux)/g,
  "docs/running.md": /(?<=quorate-)\d\S+(?=\.tgz)/g,
};

/** Returns the corrected text of each file that names another version than package.json, by the file's path. */
export function outdatedCopies(): Map<string, string> {
  const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
  const { version } = JSON.parse(read("package.json")) as { version: string };
  const outdated = new Map<string, string>();
  for (const [path, pattern] of Object.entries(COPIES)) {
    const text = read(path);
    const found = text.match(pattern);
    if (found === null) throw new Error(`${path} does not name the version any more`);
    if (found.some((each) => each !== version))
      outdated.set(path, text.replaceAll(pattern, version));
  }
  return outdated;
}

if (process.argv[1] === import.meta.filename)
  for (const [path, text] of outdatedCopies()) writeFileSync(join(ROOT, path), text);
