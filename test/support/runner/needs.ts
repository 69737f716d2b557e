/** What a test file can ask for with `// @needs`. */
import { spawnSync } from "node:child_process";

/**
 * The groups of `test/support/cluster/build`, in the order in which they are built, with the programs that tests may then
 * use.
 */
export const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  etcd: ["etcd", "etcdctl", "etcdutl", "benchmark"],
  "control-plane": ["kube-apiserver", "kube-controller-manager", "kubectl"],
  "old-etcd": [
    "etcd-3.4",
    "etcdctl-3.4",
    "etcd-3.5",
    "etcdctl-3.5",
    "etcdutl-3.5",
    "etcd-3.6",
    "etcdctl-3.6",
    "etcdutl-3.6",
  ],
  "oldest-kubernetes": ["oldest-kube-apiserver", "oldest-kubectl"],
  "next-kubernetes": ["next-kube-apiserver"],
  helm: ["helm", "helm-4"],
  buildah: [],
  nodes: [],
  kubeadm: ["kubeadm"],
  "cert-manager": ["cert-manager"],
  s3: ["versitygw"],
  prometheus: ["prometheus", "promtool"],
  judge: ["judge"],
  kubeload: ["kubeload"],
  python: ["python-clients"],
  gcs: ["fake-gcs-server"],
  azure: ["azurite-blob"],
  h2spec: ["h2spec"],
  otlp: ["otlp-receiver"],
  "newest-node": ["newest-node"],
  "released-node": ["released-node"],
  actionlint: ["actionlint"],
  shells: ["zsh", "fish"],
  browser: ["chromium"],
  java: ["java-client"],
  systemd: ["systemd-analyze"],
};

const HAS_ROOT = '[ "$(id -u)" = 0 ] && unshare --net --mount true';
const HAS_NODES = `${HAS_ROOT} && command -v apt-get && [ -w /sys/fs/cgroup ]`;
/** The other needs, each with a shell command that succeeds if this machine meets it. */
const PROBES: Readonly<Record<string, string>> = {
  /** Mounts and network namespaces. */
  root: HAS_ROOT,
  /** The three-node cluster of test/support/cluster. */
  kubernetes: HAS_NODES,
  /** Machines of test/support/cluster, which the file starts itself. */
  kubelets: HAS_NODES,
};

export const NEEDS: readonly string[] = [...Object.keys(PROBES), ...Object.keys(PROGRAMS)];

const ON_KUBERNETES = ["kubernetes", "etcd", "control-plane", "helm", "nodes"];
/** What every file in a folder needs. The last matching entry applies. */
export const FOLDER_NEEDS: Readonly<Record<string, readonly string[]>> = {
  conformance: ["etcd"],
  kubernetes: ON_KUBERNETES,
  "kubernetes/kubeadm": [],
  "packaging/deploy.test.ts": ON_KUBERNETES,
};

export function unmetNeeds(): string[] {
  return Object.entries(PROBES)
    .filter(([, probe]) => spawnSync("sh", ["-c", probe]).status !== 0)
    .map(([need]) => need);
}

/** Without this check, a missing declaration would show only on a machine with an empty cache. */
export function assertDeclared(program: string): void {
  const declared = process.env["TEST_NEEDS"]?.split(",");
  const group = Object.keys(PROGRAMS).find((name) => PROGRAMS[name]?.includes(program));
  if (declared !== undefined && group !== undefined && !declared.includes(group))
    throw new Error(`the test file uses ${program}: add ${group} to its line "// @needs"`);
}
