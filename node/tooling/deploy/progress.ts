/**
 * Waits for what `npm run deploy` has created, and prints each change of its state. `kubectl wait` and `kubectl rollout status`
 * cannot replace this: if a node cannot pull the image, they wait until their timeout, and then name no cause.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { findCondition } from "../../../operator/api/conditions.ts";
import type { QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { Kubectl } from "./kubectl.ts";
import { SAMPLE_SELECTOR, SAMPLE } from "./objects.ts";
import { Failure, say, toShellText } from "../programs.ts";

const POLL_MS = 1_000;
const WAIT_MINUTES_MAX = 10;
const PULL_FAILURES: ReadonlySet<string> = new Set([
  "ImagePullBackOff",
  "ErrImagePull",
  "InvalidImageName",
]);

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly message?: string;
}

interface PodSpec {
  readonly containers: readonly { readonly image: string }[];
}

export interface Deployment extends KubeObject {
  readonly spec: { readonly replicas: number; readonly template: { readonly spec: PodSpec } };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly updatedReplicas?: number;
    readonly readyReplicas?: number;
    readonly conditions?: readonly Condition[];
  };
}

interface Pod extends KubeObject {
  readonly spec: PodSpec;
  readonly status?: {
    readonly conditions?: readonly Condition[];
    readonly containerStatuses?: readonly {
      readonly state?: {
        readonly waiting?: { readonly reason?: string; readonly message?: string };
      };
    }[];
  };
}

export function isRolledOut({ metadata, spec, status = {} }: Deployment): boolean {
  const counts = [status.replicas, status.updatedReplicas, status.readyReplicas];
  return (
    status.observedGeneration === metadata.generation &&
    counts.every((count) => count === spec.replicas)
  );
}

export function isReady({ metadata, status }: QuorateCluster): boolean {
  return (
    status?.observedGeneration === metadata.generation &&
    findTrueCondition(status?.conditions, "Ready") !== undefined
  );
}

function findTrueCondition(
  conditions: readonly Condition[] | undefined,
  wanted: string,
): Condition | undefined {
  return conditions?.find(({ type, status }) => type === wanted && status === "True");
}

export class Progress {
  readonly #kubectl: Kubectl;
  readonly #image: string;
  readonly #advice: string;

  /** `advice` says what to do if a node cannot get `image`. */
  constructor(kubectl: Kubectl, image: string, advice: string) {
    this.#kubectl = kubectl;
    this.#image = image;
    this.#advice = advice;
  }

  /** Waits until the Deployment is rolled out. */
  async deployment(name: string, namespace: string): Promise<void> {
    await this.#waitUntilReady(
      `deployment/${name}`,
      namespace,
      `--selector=app.kubernetes.io/name=${name}`,
      (found: Deployment) => {
        if (isRolledOut(found)) return null;
        const rejected = findTrueCondition(found.status?.conditions, "ReplicaFailure")?.message;
        return (
          rejected ?? `${found.status?.readyReplicas ?? 0} of ${found.spec.replicas} pods are ready`
        );
      },
    );
  }

  /** Waits until the sample cluster, the QuorateCluster that `npm run deploy` creates, is ready. */
  async sample(): Promise<void> {
    await this.#waitUntilReady(
      `quoratecluster/${SAMPLE}`,
      this.#kubectl.namespace,
      SAMPLE_SELECTOR,
      (found: QuorateCluster) => {
        if (isReady(found)) return null;
        return (
          findCondition(found.status?.conditions, "Ready")?.message ?? "waiting for the operator"
        );
      },
    );
  }

  /**
   * Waits for an object, and prints each change of its state. `object` is written as `kind/name`, and `selector` is the kubectl
   * argument that selects its pods. `stateOf` describes the state, or returns null once the object is ready.
   */
  async #waitUntilReady<T extends KubeObject>(
    object: string,
    namespace: string,
    selector: string,
    stateOf: (found: T) => string | null,
  ): Promise<void> {
    const pods = (): Pod[] =>
      this.#kubectl
        .get<Pod>(["pods", selector], namespace)
        .filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    // An earlier run may have left pods that could not pull the image. They are deleted so that they are recreated, because the
    // kubelet may wait five minutes before it tries the pull again.
    this.#kubectl.send(
      ["delete", "--wait=false"],
      pods().filter((pod) => this.#pullError(pod) !== null),
    );
    const deadlineMs = performance.now() + WAIT_MINUTES_MAX * 60_000;
    let shown = "";
    while (performance.now() < deadlineMs) {
      const [found] = this.#kubectl.get<T>([object], namespace);
      if (found === undefined) throw new Failure(`${object} was deleted in the meantime.`);
      const state = stateOf(found);
      if (state === null) return say(`  ${object}: ready`);
      const line = [state, ...pods().flatMap((pod) => this.#checkPod(pod))].join("; ");
      if (line !== shown) say(`  ${object}: ${line}`);
      shown = line;
      await sleep(POLL_MS);
    }
    const describe = toShellText(this.#kubectl.command(["describe", object], namespace));
    throw new Failure(
      `${object} is not ready after ${WAIT_MINUTES_MAX} minutes: ${shown}\nSee \`${describe}\`. When the cause is gone, run the command again.`,
    );
  }

  /** Returns the kubelet's message, which may be empty, if the pod cannot pull the image of this run. Otherwise returns null. */
  #pullError({ spec, status }: Pod): string | null {
    const waiting = status?.containerStatuses?.[0]?.state?.waiting;
    const cannotPull =
      spec.containers[0]?.image === this.#image && PULL_FAILURES.has(waiting?.reason ?? "");
    return cannotPull ? (waiting?.message ?? "") : null;
  }

  /** Throws if the pod's node cannot get the image. Otherwise returns a line that says why the pod has not started, if known. */
  #checkPod(pod: Pod): string[] {
    const { metadata, status } = pod;
    const cause = this.#pullError(pod);
    if (cause !== null)
      throw new Failure(
        `The pod ${metadata.name} cannot pull the image ${this.#image}: ${cause}\n${this.#advice}`,
      );
    const schedulerMessage = status?.conditions?.find(
      ({ type }) => type === "PodScheduled",
    )?.message;
    const problem = schedulerMessage ?? status?.containerStatuses?.[0]?.state?.waiting?.message;
    return problem === undefined ? [] : [`${metadata.name}: ${problem}`];
  }
}
