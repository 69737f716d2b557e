/**
 * Loses all of Kubernetes at random moments, and applies the manifests again, in any order. The seed decides whether there is an
 * archive, backups, or both, and whether the manifests always have `restoreNewest` or only sometimes.
 */
import type { QuorateClusterSpec } from "../../../../operator/api/gen/types.ts";
import { sleep } from "../../../../src/process/time.ts";
import type { Sandbox } from "../sandbox.ts";
import type { Scene, Theme } from "../themes.ts";
import { Bucket, type StoredState } from "./bucket.ts";
import {
  ARCHIVE,
  BACKUPS,
  applySchedule,
  applyStore,
  conditionOf,
  dismissAsTold,
  loseKubernetes,
} from "./manifests.ts";

class Drill {
  readonly #scene: Scene;
  readonly bucket: Bucket;
  readonly #hasArchive: boolean;
  readonly #hasBackups: boolean;
  readonly #isAlwaysPrepared: boolean;
  /** The clusters that have served so far. */
  readonly #seen = new Set<string>();
  /** The clusters that HistoryLeftBehind has named at the end. */
  readonly #named = new Set<string>();

  constructor(scene: Scene) {
    const { sandbox, random } = scene;
    this.#scene = scene;
    this.bucket = new Bucket(sandbox);
    this.#hasArchive = random.chance(0.7);
    this.#hasBackups = !this.#hasArchive || random.chance(0.6);
    this.#isAlwaysPrepared = random.chance(0.6);
    sandbox.edit(this.#spec());
    applyStore(sandbox);
    if (this.#hasBackups) applySchedule(sandbox);
    this.#watch();
  }

  #spec(): Partial<QuorateClusterSpec> {
    const restoreNewest = this.#hasBackups ? { backups: BACKUPS } : {};
    const isPrepared = this.#isAlwaysPrepared || this.#scene.random.chance(0.5);
    return {
      ...(this.#hasArchive ? { archive: ARCHIVE } : {}),
      ...(isPrepared ? { bootstrap: { restoreNewest } } : {}),
    };
  }

  async strike(): Promise<void> {
    const { sandbox, judges, chaos, random } = this.#scene;
    const pause = (msMax: number): Promise<unknown> =>
      sleep(sandbox.time, random.between(0, msMax));
    await pause(random.chance(0.5) ? 1_000 : 120_000);
    chaos.note(`Kubernetes is lost during ${sandbox.journal?.operation?.type ?? "no operation"}`);
    judges.isGivenUp = true;
    await loseKubernetes(sandbox);
    // The operator ends with Kubernetes. The model's one keeps running, so its last reconcile needs time to end.
    await sleep(sandbox.time, 120_000);
    await loseKubernetes(sandbox);
    judges.goBack([]);
    judges.startAnew();
    judges.isGivenUp = false;
    const isStoreLate = random.chance(0.5);
    if (!isStoreLate) applyStore(sandbox);
    const spec = this.#spec();
    chaos.note(`the manifests are applied: ${JSON.stringify(spec)}`);
    sandbox.create({ replicas: chaos.replicas, ...spec });
    await pause(20_000);
    if (isStoreLate) applyStore(sandbox);
    if (this.#hasBackups) applySchedule(sandbox);
  }

  /** With `restoreNewest` from the first day, each new cluster must have every write that was ever stored. */
  #watch(): void {
    const { sandbox, judges } = this.#scene;
    for (const lineage of sandbox.world.lineages.values()) {
      if (this.#seen.has(lineage.clusterId)) continue;
      this.#seen.add(lineage.clusterId);
      const has = new Set(lineage.writes);
      const missed = this.bucket.states.find(({ writes }) => writes.some((id) => !has.has(id)));
      if (this.#isAlwaysPrepared && missed !== undefined)
        judges.breach("disaster", `${lineage.clusterId} lacks stored writes of ${missed.name}`);
    }
    sandbox.time.after(250, () => this.#watch());
  }

  /** A person chooses if the operator cannot, and dismisses what was left behind. Nothing else may need a person. */
  missing(): string | null {
    const { sandbox, judges } = this.#scene;
    const current = sandbox.journal?.clusterId ?? "";
    const orphans = new Set(
      this.bucket.states.filter((state) => this.#isOrphan(state, current)).map(({ name }) => name),
    );
    for (const id of dismissAsTold(sandbox)) {
      this.#named.add(id);
      if (!orphans.has(id) && this.#isAlwaysPrepared)
        judges.breachOnce(
          "disaster",
          `${id} is reported as left behind, but its data was restored`,
        );
    }
    const folders = [
      ...(this.#hasArchive ? [this.bucket.archive] : []),
      ...(this.#hasBackups ? [this.bucket.backups] : []),
    ];
    if (folders.some(({ periods }) => periods.at(-1)?.name !== current))
      return "the cluster has not been stored yet";
    const unnamed = [...orphans].filter((id) => !this.#named.has(id));
    if (unnamed.length > 0) return `nothing reports the data of ${unnamed.join(", ")}`;
    return conditionOf(sandbox, "HistoryLeftBehind")?.message ?? null;
  }

  /** Whether the state has writes, and no cluster that is stored or running was restored from its cluster. */
  #isOrphan({ name, writes }: StoredState, current: string): boolean {
    const { states, restored } = this.bucket;
    const heirs = [current, ...states.map((state) => state.name)];
    return (
      name !== current &&
      writes.length > 0 &&
      !heirs.some((id) => restored.get(id)?.from.name === name)
    );
  }

  /** Names a source if the operator has found unrelated clusters, which needs an empty start before. */
  chooseWhenAsked(): void {
    const { sandbox, chaos } = this.#scene;
    const { message = "" } = conditionOf(sandbox, "Stalled") ?? {};
    const isAsked =
      message.includes("unrelated") && sandbox.cluster.spec.bootstrap?.restoreNewest !== undefined;
    const chosen = this.bucket.states[0];
    if (isAsked && !this.#isAlwaysPrepared && chosen !== undefined) {
      const { key, name: clusterID } = chosen;
      const restoreFrom =
        key === undefined ? { archive: { ...ARCHIVE, clusterID } } : { store: { ...ARCHIVE, key } };
      chaos.note(`a person chooses ${clusterID}`);
      sandbox.edit({ bootstrap: { restoreNewest: null as never, restoreFrom } });
    }
    sandbox.time.after(20_000, () => this.chooseWhenAsked());
  }
}

const DRILLS = new WeakMap<Sandbox, Drill>();

function drillOf({ sandbox }: Scene): Drill {
  const drill = DRILLS.get(sandbox);
  if (drill === undefined) throw new Error("the theme was not prepared");
  return drill;
}

function interruptStore(scene: Scene): void {
  const { sandbox, chaos, random } = scene;
  const forMs = random.between(5_000, 400_000);
  chaos.note(`the store does not answer for ${forMs} ms`);
  drillOf(scene).bucket.setReachable(false);
  sandbox.time.after(forMs, () => drillOf(scene).bucket.setReachable(true));
}

const strike = (scene: Scene): Promise<void> => drillOf(scene).strike();

export const disaster: Theme = {
  name: "disaster",
  prepare: (scene) => {
    DRILLS.set(scene.sandbox, new Drill(scene));
    drillOf(scene).chooseWhenAsked();
  },
  strokes: [strike, strike, strike, interruptStore],
  share: 0.6,
  missing: (scene) => drillOf(scene).missing(),
};
