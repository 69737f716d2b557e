/** Checks a Kubernetes cluster before `npm run deploy` builds or changes anything. */
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { Kubectl } from "./kubectl.ts";
import { MINIKUBE_PROVISIONER } from "./minikube.ts";
import { Failure, capture } from "../programs.ts";

/** The oldest supported minor version of Kubernetes. The chart's `kubeVersion` has the same limit. */
const KUBERNETES_MINOR_MIN = 31;
const DEFAULT_CLASS_ANNOTATION = "storageclass.kubernetes.io/is-default-class";

export function checkVersion(kubectl: Kubectl): void {
  let text: string;
  try {
    text = capture(kubectl.command(["get", "--raw=/version", "--request-timeout=20s"]));
  } catch (thrown) {
    if (!(thrown instanceof Failure)) throw thrown;
    throw new Failure(
      `${thrown.message}\nStart this Kubernetes cluster or log in to it, or choose another with --context.`,
    );
  }
  const { gitVersion } = JSON.parse(text) as { gitVersion: string };
  if (Number(gitVersion.split(".")[1]) < KUBERNETES_MINOR_MIN)
    throw new Failure(
      `This Kubernetes cluster runs ${gitVersion}. Upgrade it to 1.${KUBERNETES_MINOR_MIN} or newer.`,
    );
}

/**
 * Chooses the StorageClass for the sample QuorateCluster that `npm run deploy` creates, and returns it as fields of
 * `spec.storage`. `className` is the value of --storage-class. Without it, the default class is chosen.
 */
export function chooseStorage(
  kubectl: Pick<Kubectl, "get">,
  className: string | undefined,
): object {
  const classes = kubectl.get<KubeObject & { provisioner: string }>([
    "storageclasses",
    "--sort-by=.metadata.creationTimestamp",
  ]);
  // Of several defaults, Kubernetes takes the newest.
  const chosen = classes.findLast(({ metadata }) =>
    className === undefined
      ? metadata.annotations?.[DEFAULT_CLASS_ANNOTATION] === "true"
      : metadata.name === className,
  );
  if (chosen === undefined) {
    const missing =
      className === undefined ? "no default StorageClass" : `no StorageClass "${className}"`;
    const advice =
      classes.length === 0
        ? "Install a storage provisioner, such as your cloud's CSI driver or local-path-provisioner."
        : `Choose one with --storage-class: ${classes.map(({ metadata }) => metadata.name).join(", ")}.`;
    throw new Failure(`The members need volumes, and there is ${missing}. ${advice}`);
  }
  if (chosen.provisioner === MINIKUBE_PROVISIONER && kubectl.get(["nodes"]).length > 1)
    throw new Failure(
      `The StorageClass ${chosen.metadata.name} works only on the first node of minikube, so members on the others could not write. ` +
        "Use one node, or enable the addons volumesnapshots and csi-hostpath-driver and add --storage-class=csi-hostpath-sc.",
    );
  return { storageClassName: chosen.metadata.name };
}

/** Returns the build flags that are needed if the nodes have another processor architecture than this machine. */
export function platformFlags(kubectl: Kubectl): string[] {
  const nodeArchitectures = kubectl
    .get(["nodes"])
    .flatMap(({ metadata }) => metadata.labels?.["kubernetes.io/arch"] ?? []);
  const localArchitecture = process.arch === "x64" ? "amd64" : process.arch;
  return nodeArchitectures.length === 0 || nodeArchitectures.includes(localArchitecture)
    ? []
    : [`--platform=linux/${nodeArchitectures[0]}`];
}
