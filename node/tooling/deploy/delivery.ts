/**
 * Gets the image that `npm run deploy` has built onto the nodes: either through a registry, or with the tool that runs a local
 * Kubernetes cluster.
 */
import { join } from "node:path";
import { type Builder, pushImage, repositoryIn, saveImage } from "../build/image.ts";
import type { Kubectl } from "./kubectl.ts";
import { type Command, Failure, requireProgram, runVisibly, withFolder } from "../programs.ts";

/**
 * The image's name if there is no registry. It includes a host, so that the builder and the kubelet agree on it: podman and
 * buildah would store a bare `quorate` as `localhost/quorate`, but the kubelet would look for it on Docker Hub.
 */
const LOCAL_REPOSITORY = "localhost/quorate";

export interface Delivery {
  readonly repository: string;
  deliver(builder: Builder, image: string): void;
  /** What to do if a node does not get the image. */
  readonly advice: string;
}

export function chooseDelivery(kubectl: Kubectl, registry: string | undefined): Delivery {
  if (registry !== undefined) {
    return {
      repository: repositoryIn(registry),
      deliver: pushImage,
      advice:
        `The nodes must reach ${registry}, trust its certificate, and be allowed to pull from it. Correct that and run the command ` +
        'again. For a registry that needs a pull Secret, see "Install by hand" in docs/kubernetes.md.',
    };
  }
  const load = loadCommand(kubectl);
  const registryAdvice =
    "name a registry that the nodes can pull from: npm run deploy -- --registry=HOST/PATH";
  if (load === null)
    throw new Failure(
      `The context ${kubectl.name} is not one of kind, minikube or k3d, so ${registryAdvice}`,
    );
  requireProgram(load[0], `Install it, or ${registryAdvice}`);
  return {
    repository: LOCAL_REPOSITORY,
    // An archive works with every builder, whichever engine runs the nodes.
    deliver: (builder, image) =>
      withFolder((folder) => {
        const archive = join(folder, "image.tar");
        saveImage(builder, image, archive);
        runVisibly(
          [...load, archive],
          `If ${load[0]} does not manage this Kubernetes cluster, ${registryAdvice}`,
        );
      }),
    advice: `Run the command again to load the image into all nodes, or ${registryAdvice}`,
  };
}

/**
 * Returns the command that loads an image into a local cluster, or null. The tool is recognized by the kubeconfig's cluster name,
 * which stays when a context is renamed.
 */
function loadCommand({ context: { cluster, extensions = [] } }: Kubectl): Command | null {
  if (extensions.some(({ extension }) => extension?.provider === "minikube.sigs.k8s.io"))
    return ["minikube", "image", "load", `--profile=${cluster}`];
  const [, program, name] = /^(kind|k3d)-(.+)$/.exec(cluster) ?? [];
  if (program === "kind") return ["kind", "load", "image-archive", `--name=${name}`];
  if (program === "k3d") return ["k3d", "image", "import", `--cluster=${name}`];
  return null;
}
