/** Declares which command runs which test files. Each entry is a folder or a file below `test`. */
import { isIn } from "./selection.ts";

/** Every commit runs these, what `npm test` runs, and the files that are tagged `@always`. */
const ALWAYS: readonly string[] = ["unit/node", "unit/src", "released"];

/** Each key repeats a case at another size, with another program, or in another setup. Its value has that case in `all`. */
export const VARIATIONS: Readonly<Record<string, string>> = {
  "conformance/backup-clouds.test.ts": "conformance/backup-transfer.test.ts",
  "conformance/benchmark.test.ts": "conformance/go-client.test.ts",
  "conformance/catchup.test.ts": "process/cluster.test.ts",
  "conformance/console-incidents.test.ts": "conformance/console.test.ts",
  "conformance/console-million.test.ts": "conformance/console.test.ts",
  "conformance/edge-settings.test.ts": "conformance/flags.test.ts",
  "conformance/etcd-switch-kills.test.ts": "conformance/etcd-data.test.ts",
  "conformance/etcd3gw.test.ts": "conformance/gateway.test.ts",
  "conformance/failover.test.ts": "process/cluster.test.ts",
  "conformance/follow-kubernetes.test.ts": "conformance/follow.test.ts",
  "conformance/follow-million.test.ts": "conformance/follow.test.ts",
  "conformance/kubernetes-compression.test.ts": "conformance/kubernetes-values.test.ts",
  "conformance/kubernetes-flood.test.ts": "process/prefix-limits.test.ts",
  "conformance/kubernetes-overrides.test.ts": "conformance/kubernetes.test.ts",
  "conformance/kubernetes-stall.test.ts": "process/impaired.test.ts",
  "conformance/npm-etcd3.test.ts": "conformance/grpc-js.test.ts",
  "conformance/operator/namespace-end.test.ts": "unit/operator/namespace-end.test.ts",
  "conformance/operator/reflector.test.ts": "unit/operator/kube/reflector.test.ts",
  "kubernetes/archive.test.ts": "model/operator/archive-restore.test.ts",
  "kubernetes/cert-manager.test.ts": "model/operator/trust.test.ts",
  "kubernetes/follow.test.ts": "model/operator/following.test.ts",
  "kubernetes/issuers.test.ts": "kubernetes/certificates.test.ts",
  "kubernetes/restore.test.ts": "model/operator/restore-nodes.test.ts",
  "kubernetes/rights.test.ts": "conformance/operator/rights.test.ts",
  "kubernetes/seed-again.test.ts": "model/operator/seed-again.test.ts",
  "kubernetes/strict-cluster.test.ts": "conformance/operator/strict.test.ts",
  "kubernetes/transport.test.ts": "process/move-to-tls.test.ts",
  "kubernetes/wrong-data.test.ts": "kubernetes/guards.test.ts",
  "model/simulation/service/repeat.test.ts": "model/simulation/service/service.test.ts",
  "process/flips.test.ts": "process/repair.test.ts",
};

/** The parts of `.ci/run release`. `sweep` and `variations` also have the long forms of the files outside these parts. */
export const RELEASE_PARTS: Readonly<Record<string, readonly string[]>> = {
  packaging: [
    "packaging",
    "bench",
    "conformance/installers.test.ts",
    "conformance/other-languages.test.ts",
    "conformance/operator/deploy.test.ts",
    "conformance/operator/kubernetes-pages.test.ts",
    "conformance/operator/newest-kubernetes.test.ts",
    "conformance/operator/oldest-kubernetes.test.ts",
    "process/client/examples.test.ts",
  ],
  kubeadm: ["kubernetes/kubeadm"],
  upgrades: [
    "kubernetes/upgrades",
    "conformance/downgrade.test.ts",
    "conformance/operator/releases.test.ts",
    "process/rollback.test.ts",
    "process/store-format.test.ts",
    "process/upgrade.test.ts",
  ],
  mutants: ["model/mutants"],
  sweep: [],
  variations: Object.keys(VARIATIONS),
};

/** The long forms of these files belong to `sweep`. */
const SWEEPS: readonly string[] = ["process/sweep", "unit/src/backend/soak.test.ts"];

/** These files have no fixed case, and take too long for `.ci/run all`. */
const SEARCH_ONLY: readonly string[] = ["kubernetes/chaos.test.ts"];

/**
 * What a change adds to the tests of a commit. A path is a folder or a file below the root. The time limit of `.ci/run` must hold
 * when all rows apply, so no row may need the newest Kubernetes, whose build takes ten minutes.
 */
export const CHANGES: readonly { paths: readonly string[]; adds: readonly string[] }[] = [
  {
    paths: ["operator", "test/model/operator"],
    adds: ["model/operator", "unit/operator", "model/mutants/operator.test.ts"],
  },
  {
    paths: ["operator", "charts", "manifests"],
    adds: ["conformance/operator/oldest-kubernetes.test.ts"],
  },
  {
    paths: ["operator", "node/cli/archive", "src/backup", "src/base", "src/process"],
    adds: ["packaging/restore-job.test.ts"],
  },
  {
    paths: ["charts", "manifests"],
    adds: ["conformance/operator-alerts.test.ts"],
  },
  { paths: ["Dockerfile", ".dockerignore"], adds: ["packaging/image.test.ts"] },
  { paths: ["README.md", "docs"], adds: ["packaging/manual.test.ts"] },
  {
    paths: [
      "package.json",
      "package-lock.json",
      "node/bin",
      "node/tooling/build",
      "node/tooling/commands.ts",
      "node/tooling/programs.ts",
      "node/tooling/scripts.js",
      "node/tsconfig.json",
    ],
    adds: ["fresh-clone", "launcher", "package", "restore-job", "tarball"].map(
      (name) => `packaging/${name}.test.ts`,
    ),
  },
  {
    paths: ["src/client"],
    adds: [
      "process/client",
      ...["coordination", "detours", "shared-stream"].map(
        (name) => `conformance/client-${name}.test.ts`,
      ),
    ],
  },
  {
    paths: ["src/client/examples"],
    adds: ["process/client/examples.test.ts", "conformance/client-service.test.ts"],
  },
  { paths: [".github"], adds: ["packaging/workflows.test.ts"] },
  {
    paths: [".ci", "test/support/runner"],
    adds: ["process/runner.test.ts", "process/time-limit.test.ts"],
  },
  {
    paths: ["test/model/simulation", "test/support/history"],
    adds: ["model/mutants/members.test.ts", "model/simulation/service/repeat.test.ts"],
  },
  {
    paths: [
      "node/server/rpc",
      "node/replica/peer",
      "test/model/simulation",
      "test/support/history",
    ],
    adds: ["model/simulation/service/busy-clients.test.ts"],
  },
];

export function isAmong(path: string, entries: readonly string[]): boolean {
  return entries.some((entry) => isIn(path, `test/${entry}`));
}

/** Returns "always", "all", "search", or the name of a part of `release`. `.ci/run all` runs the first two. */
export function suiteOf(
  path: string,
  { isAlways, isLong }: { readonly isAlways: boolean; readonly isLong: boolean },
): string {
  const part = Object.entries(RELEASE_PARTS).find(([, entries]) => isAmong(path, entries));
  if (part !== undefined) return part[0];
  if (isLong) return isAmong(path, SWEEPS) ? "sweep" : "variations";
  if (isAmong(path, SEARCH_ONLY)) return "search";
  return isAlways || isAmong(path, ALWAYS) ? "always" : "all";
}

/** The folders and files that these changed paths add. */
export function addedBy(changed: readonly string[]): string[] {
  return CHANGES.filter(({ paths }) =>
    paths.some((path) => changed.some((file) => isIn(file, path))),
  ).flatMap(({ adds }) => adds);
}
