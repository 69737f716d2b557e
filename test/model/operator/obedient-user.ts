/** A user who knows nothing but the status and the result of the last move, and does what they say. */
import { findCondition } from "../../../operator/api/conditions.ts";
import { quantityOf } from "../../../operator/api/quantity.ts";
import { REMEDIES } from "../../../operator/cluster/model/remedies.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";

const LOOK_MS = 20_000;

export class ObedientUser {
  /** What the user has done, in order. */
  readonly steps: string[] = [];
  readonly #sandbox: Sandbox;
  readonly #note: (step: string) => void;
  /** The task whose result the user has not read yet. */
  #task: string | null = null;

  constructor(sandbox: Sandbox, note: (step: string) => void = () => {}) {
    this.#sandbox = sandbox;
    this.#note = note;
  }

  start(): void {
    this.#look();
    this.#sandbox.time.after(LOOK_MS, () => this.start());
  }

  /** Like the plugin, the user waits for each task before anything else. */
  #look(): void {
    const result = this.#task === null ? null : this.#sandbox.taskStatus(this.#task);
    if (this.#task !== null && result?.completedAt === undefined) return;
    this.#task = null;
    if (result?.phase === "Failed" && this.#followTask(result.message ?? "")) return;
    const { metadata, status } = this.#sandbox.cluster;
    if (status === undefined || status.observedGeneration !== metadata.generation) return;
    const stalled = findCondition(status.conditions, "Stalled");
    if (stalled?.status === "True") this.#followStatus(stalled.message);
    // `kubectl quorate status` advises a move for the members in this field.
    else if (status.outdatedVolumes !== undefined && status.operation === undefined) this.#move();
  }

  #followTask(message: string): boolean {
    const sandbox = this.#sandbox;
    const hasWidestClass = sandbox.cluster.spec.storage.storageClassName === "wide";
    if (hasWidestClass && message.includes(REMEDIES.allowLessSpread(CLUSTER)))
      this.#run("accepts less spread", { moveVolumes: { allowLessSpread: true } });
    else if (message.includes(REMEDIES.chooseWiderClass())) {
      this.#did("chooses a wider class");
      sandbox.edit({ storage: { ...sandbox.cluster.spec.storage, storageClassName: "wide" } });
    } else if (message.includes(REMEDIES.makeDataFit())) this.#raiseSize();
    else return false;
    return true;
  }

  #followStatus(message: string): void {
    const [, member] = /kubectl quorate replace \S+ ([\w-]+)/.exec(message) ?? [];
    const [, claim, pod, namespace] =
      /kubectl delete pvc\/(\S+) pod\/(\S+) -n ([\w-]+)/.exec(message) ?? [];
    if (pod !== undefined) {
      this.#did(`frees the node of ${pod}`);
      const { store } = this.#sandbox.api;
      for (const [kind, name] of [
        [PERSISTENT_VOLUME_CLAIM, claim],
        [POD, pod],
      ] as const)
        if (store.get(kind, { namespace, name }) !== null) store.delete(kind, { namespace, name });
    } else if (member !== undefined) this.#run(`replaces ${member}`, { replaceMember: { member } });
    else if (message.includes(REMEDIES.raiseVolumeSize())) this.#raiseSize();
    else if (message.includes(REMEDIES.moveVolumes(CLUSTER))) this.#move();
  }

  #raiseSize(): void {
    this.#did("raises the size");
    const gibibytes = quantityOf(this.#sandbox.cluster.spec.storage.size) / 2 ** 30;
    this.#sandbox.edit({ storage: { size: `${2 * gibibytes}Gi` } });
  }

  #move(): void {
    this.#run("moves the volumes", { moveVolumes: {} });
  }

  #run(step: string, action: Parameters<Sandbox["task"]>[1]): void {
    this.#did(step);
    this.#task = `step-${this.steps.length}`;
    this.#sandbox.task(this.#task, action);
  }

  #did(step: string): void {
    this.steps.push(step);
    this.#note(`the user ${step}`);
  }
}
