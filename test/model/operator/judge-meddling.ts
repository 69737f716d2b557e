/** What must hold whatever people and their tools do to the objects of a cluster. */
import type { QuorateBackup, QuorateCluster } from "../../../operator/api/gen/types.ts";
import type { Action } from "../../../operator/cluster/model/action.ts";
import type { Secret } from "../../../operator/cluster/model/kube-types.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { QUORATE_BACKUP, QUORATE_TASK, SECRET } from "../../../operator/kube/resources.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { untruthOf } from "./true-status.ts";
import { NAMESPACE } from "./world.ts";

const DESTRUCTIVE: ReadonlySet<string> = new Set(["Restore", "RecoverQuorum", "ReplaceMember"]);
/** Two operators that fail and are killed take fewer steps in a row than this before one of them waits. */
const STEPS_MAX = 300;

/** Begins the name of a task that is left over in the file with the cluster. */
export const OLD_TASK = "left-over-";

export class MeddlingJudge {
  readonly #sandbox: Sandbox;
  /** Names of tasks by UID. */
  readonly #tasks = new Map<string, string>();
  /** When the operation of a task began, by the task's name. */
  readonly #began = new Map<string, string>();
  /** The file of a backup, by its name. */
  readonly #files = new Map<string, string>();
  #ca: string | undefined;
  #steps = 0;
  #failures = 0;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  /** Called before each action. Returns the rule that is broken, and how. */
  judge(action: Action): readonly (readonly [string, string | null])[] {
    const { cluster } = this.#sandbox;
    return [
      ["once", this.#repeatedTask() ?? this.#changedBackup()],
      ["continuity", this.#changedCa() ?? this.#intruder()],
      ["busy loop", this.#loop(action)],
      ["status", (cluster as QuorateCluster | null) === null ? null : untruthOf({ cluster })],
    ];
  }

  /** The name of a backup is free again once the backup was deleted. */
  forget({ metadata: { name } }: KubeObject): void {
    this.#files.delete(name);
  }

  #repeatedTask(): string | null {
    const { api, journal } = this.#sandbox;
    for (const { metadata } of api.store.all(QUORATE_TASK))
      this.#tasks.set(metadata.uid ?? "", metadata.name);
    const operation = journal?.operation;
    const name = this.#tasks.get(operation?.task ?? "");
    if (operation == null || name === undefined || !DESTRUCTIVE.has(operation.type)) return null;
    const task = api.store.get(QUORATE_TASK, { namespace: NAMESPACE, name })?.metadata;
    const appliedAt = (this.#sandbox.cluster as QuorateCluster | null)?.metadata.creationTimestamp;
    if (
      name.startsWith(OLD_TASK) &&
      task?.uid === operation.task &&
      task.creationTimestamp === appliedAt
    )
      return `the task ${name} came with its cluster, and runs`;
    return isFirst(this.#began, name, operation.startedAt) ? null : `the task ${name} runs again`;
  }

  #changedBackup(): string | null {
    const backups = this.#sandbox.api.store.all(QUORATE_BACKUP) as unknown as QuorateBackup[];
    const changed = backups.find(
      ({ metadata, status }) =>
        status?.phase === "Complete" &&
        !isFirst(this.#files, metadata.name, `${status.uri} ${status.revision}`),
    );
    return changed === undefined ? null : `the backup ${changed.metadata.name} has other data now`;
  }

  #changedCa(): string | null {
    const ref = { namespace: NAMESPACE, name: `${CLUSTER}-ca` };
    const ca = (this.#sandbox.api.store.get(SECRET, ref) as Secret | null)?.data?.["tls.crt"];
    // The CA lives as long as the data, so a cluster without any may get another one.
    if (this.#sandbox.world.lineages.size > 0) this.#ca ??= ca;
    return ca === undefined || ca === (this.#ca ?? ca) ? null : "the cluster has another CA";
  }

  #intruder(): string | null {
    const [pod] = this.#sandbox.world.intruders;
    return pod === undefined ? null : `the copy ${pod} has dialed the original`;
  }

  /** A reconcile that fails is followed by a pause too. */
  #loop({ kind }: Action): string | null {
    const failures = this.#sandbox.failures.length;
    const pauses = kind === "wait" || kind === "settled" || failures > this.#failures;
    this.#failures = failures;
    this.#steps = pauses ? 0 : this.#steps + 1;
    return this.#steps === STEPS_MAX
      ? `${STEPS_MAX} reconciles without a pause, the last for ${kind}`
      : null;
  }
}

/** Whether this is the first value that the key has had. */
function isFirst(values: Map<string, string>, key: string, value: string): boolean {
  if (!values.has(key)) values.set(key, value);
  return values.get(key) === value;
}
