/** Machines of test/support/cluster, on which kubeadm creates a cluster. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, cpSync, existsSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { QUORATE_VERSION } from "../../../src/base/version.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import { ROOT } from "../../support/scan.ts";
import { CACHE, Running, succeed, tool } from "../../support/tools.ts";

const NAME = "q8s-kubeadm";
const STATE = join("/var/tmp", NAME);
const ENV = { Q8S_NAME: NAME, Q8S_STATE: STATE, Q8S_IMAGES: join(CACHE, "kubeadm-images") };
const ENDPOINT = "10.87.0.1";
const STEP_MS_MAX = 600_000;
const API = "kubeadm.k8s.io/v1beta4";
const TOKEN = "abcdef.0123456789abcdef";
const CERTIFICATE_KEY = "0".repeat(64);
const BUILT = { controlPlane: "localhost/control-plane:1", etcd: "localhost/etcd:1" };

export const REPOSITORY = "registry.example/team";
export const QUORATE: string = `${REPOSITORY}/etcd:${QUORATE_VERSION}`;

/** The machine may have swap or cgroup v1, the cluster has no CoreDNS, and the pause image does not end a Job. */
export const IGNORED_CHECKS: readonly string[] = [
  "SystemVerification",
  "Swap",
  "CoreDNSUnsupportedPlugins",
  "CoreDNSMigration",
  "CreateJob",
];

const KUBELET = {
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  kind: "KubeletConfiguration",
  // As in test/support/cluster/node.
  failCgroupV1: false,
  failSwapOn: false,
  cgroupDriver: "cgroupfs",
  enforceNodeAllocatable: [],
  localStorageCapacityIsolation: false,
  evictionHard: { "memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%" },
  imageGCHighThresholdPercent: 100,
};

function script(name: string, ...words: readonly (string | number)[]): Promise<string> {
  const command = [join(ROOT, "test/support/cluster", name), ...words.map(String)];
  return succeed(command, { env: ENV, timeoutMs: STEP_MS_MAX });
}

/** Starts a program of this folder in the network that connects the machines. */
export function startProgram(file: string, ...words: readonly string[]): Running {
  const program = [process.execPath, join(import.meta.dirname, file), ...words];
  return new Running([join(ROOT, "test/support/cluster/run"), ...program], {
    env: ENV,
    timeoutMs: 6 * STEP_MS_MAX,
  });
}

export async function buildImages({ withEtcd = false } = {}): Promise<void> {
  const programs = join(tool("kube-apiserver"), "..");
  const recipe = (name: string): string => join(import.meta.dirname, `${name}.Dockerfile`);
  await script("node-image");
  // With the arguments of test/kubernetes/here, whose first layers are then in the cache.
  const target = ["--build-arg", `REVISION=${ownCommit()}`, "--target", "etcd"];
  await Promise.all([
    script("image", QUORATE, ROOT, join(ROOT, "Dockerfile"), ...target),
    script("image", BUILT.controlPlane, programs, recipe("control-plane")),
    withEtcd && script("image", BUILT.etcd, programs, recipe("etcd")),
  ]);
}

export class Machine {
  readonly number: number;
  readonly name: string;
  readonly ip: string;

  constructor(number: number) {
    this.number = number;
    this.name = `node${number}`;
    this.ip = `10.87.0.${10 + number}`;
  }

  /** Where the test finds a file that was written on the machine. A relative path is in the shell's directory. */
  pathOf(path: string): string {
    const folder = path.startsWith("/etc") ? "upper" : path.startsWith("/") ? "" : "home";
    return join(STATE, this.name, folder, path);
  }

  /** The image in the manifest of the store. */
  get image(): string {
    const manifest = readFileSync(this.pathOf("/etc/kubernetes/manifests/etcd.yaml"), "utf8");
    return parse(manifest).spec.containers[0].image;
  }

  /** Resolves with the output of commands, which must all succeed. `etcdctl` and `etcdutl` are those of Quorate's image. */
  sh(commands: string): Promise<string> {
    const setup = "PATH=/run/image/usr/local/bin:$PATH; export NODE_COMPILE_CACHE=/run/compiled";
    return script("machine", "run", this.number, "bash", "-ec", `${setup}\n${commands}`);
  }

  /** Resolves with the file's name. */
  async write(name: string, ...documents: readonly object[]): Promise<string> {
    await this.sh(
      `cat >${name} <<'END'\n${documents.map((each) => stringify(each)).join("---\n")}END`,
    );
    return name;
  }

  copyTo(other: Machine, name: string): void {
    copyFileSync(this.pathOf(name), other.pathOf(name));
  }

  /** Gives the machine the images that kubeadm would pull. */
  async start({ withEtcd = false } = {}): Promise<void> {
    await script("machine", "up", this.number);
    const list = 'kubeadm config images list --kubernetes-version "$(kubeadm version -o short)"';
    const images = (await this.sh(list)).split("\n");
    const load = (image: string, names: RegExp): Promise<string> =>
      script("machine", "load", this.number, image, ...images.filter((each) => names.test(each)));
    await load(BUILT.controlPlane, /\/kube-/);
    if (withEtcd) await load(BUILT.etcd, /\/etcd:/);
    await script("machine", "load", this.number, QUORATE);
    await this.sh(`
      ctr -n k8s.io images tag localhost/pause:1 ${images.find((each) => each.includes("/pause:"))}
      mkdir /run/image && ctr -n k8s.io images mount ${QUORATE} /run/image`);
  }

  /** `local` is `etcd.local`. The add-ons are left out, since they never use the store. */
  async init(local: object): Promise<void> {
    const cluster = {
      apiVersion: API,
      kind: "ClusterConfiguration",
      kubernetesVersion: (await this.sh("kubeadm version -o short")).trim(),
      controlPlaneEndpoint: `${ENDPOINT}:6443`,
      dns: { disabled: true },
      proxy: { disabled: true },
      etcd: { local },
    };
    const own = {
      apiVersion: API,
      kind: "InitConfiguration",
      bootstrapTokens: [{ token: TOKEN }],
      certificateKey: CERTIFICATE_KEY,
      nodeRegistration: { ignorePreflightErrors: IGNORED_CHECKS },
    };
    const file = await this.write("init.yaml", own, cluster, KUBELET);
    await this.sh(`kubeadm init --config ${file} --upload-certs`);
  }

  async join(): Promise<void> {
    await this.sh(`kubeadm join ${ENDPOINT}:6443 --token ${TOKEN} --discovery-token-unsafe-skip-ca-verification \
      --control-plane --certificate-key ${CERTIFICATE_KEY} --ignore-preflight-errors ${IGNORED_CHECKS.join(",")}`);
  }
}

function deleteMachines(): void {
  const options = { env: { ...process.env, ...ENV }, encoding: "utf8" } as const;
  const { status, stderr } = spawnSync(
    join(ROOT, "test/support/cluster/down"),
    ["--wipe"],
    options,
  );
  assert.equal(status, 0, stderr);
}

/** Runs `body` with new machines, and deletes them afterwards. Keeps their logs if it fails. */
export async function withMachines(
  machines: readonly Machine[],
  options: { readonly withEtcd?: boolean },
  body: () => Promise<void>,
): Promise<void> {
  // An interrupted run may have left some.
  deleteMachines();
  process.once("exit", deleteMachines);
  try {
    await buildImages(options);
    await script("namespace");
    await Promise.all(machines.map((machine) => machine.start(options)));
    const balancer = startProgram("balancer.ts", ENDPOINT, ...machines.map(({ ip }) => ip));
    await body().finally(() => balancer.child.kill());
  } catch (error) {
    const folder = mkdtempSync(join(tmpdir(), "kubeadm-"));
    for (const machine of machines) {
      const logs = machine.pathOf("/var/log");
      if (existsSync(logs)) cpSync(logs, join(folder, machine.name), { recursive: true });
    }
    console.log(`the logs of the machines are in ${folder}`);
    throw error;
  } finally {
    process.off("exit", deleteMachines);
    deleteMachines();
  }
}
