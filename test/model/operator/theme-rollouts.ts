/**
 * After the usual faults, trouble meets two rollouts halfway. That seldom happens by chance, because most rollouts begin after
 * the last event, and a later edit interrupts a rollout that is stuck.
 */
import { MINUTE } from "./settled.ts";
import { alarmsLeft } from "./theme-space.ts";
import type { Scene, Theme } from "./themes.ts";

const WAIT_MS_MAX = 30 * MINUTE;

export const rollouts: Theme = {
  name: "rollouts",
  strokes: [],
  finale: async (scene) => {
    // Healing may change the spec. Once that is done, nothing but the operator can help a rollout that is stuck.
    scene.chaos.heal();
    // Of five voters, two may be away.
    scene.chaos.scaleTo(3);
    await cutOffRestartedMember(scene);
    await raiseAlarmInRollout(scene);
  },
  missing: ({ sandbox }) => alarmsLeft(sandbox.world.alarms),
};

/** The third pod has to wait for the first one, which the rollout has already left behind. */
async function cutOffRestartedMember(scene: Scene): Promise<void> {
  const { sandbox, chaos, random } = scene;
  const { time, world } = sandbox;
  const first = await beginRollout(scene, "error");
  await time.until("the rollout goes on", WAIT_MS_MAX, () => {
    const pod = restartingPod(scene);
    return pod !== null && pod !== first && !world.processes.has(pod);
  });
  const forMs = random.between(MINUTE, 2 * MINUTE);
  chaos.note(`${first} is cut off for ${forMs} ms`);
  world.cut.add(first);
  await time.run(forMs);
  world.cut.delete(first);
}

/** The rollout waits for the alarm to be cleared, so it has to make room for the repair. */
async function raiseAlarmInRollout(scene: Scene): Promise<void> {
  await beginRollout(scene, "fatal");
  scene.chaos.note("CORRUPT of 0, nobody differs");
  scene.sandbox.world.alarms.add("CORRUPT 0");
}

/** Edits the cluster once it has settled. Resolves with the first pod that the rollout has chosen. */
async function beginRollout(scene: Scene, level: string): Promise<string> {
  const { sandbox, chaos } = scene;
  const { time, world } = sandbox;
  await time.until("it settles", WAIT_MS_MAX, () => sandbox.isSettled(3) && world.isWhole(3));
  chaos.note(`log-level ${level}`);
  sandbox.edit({ server: { extraArgs: { "log-level": level } } });
  await time.until("a rollout begins", WAIT_MS_MAX, () => restartingPod(scene) !== null);
  return restartingPod(scene) ?? "";
}

function restartingPod({ sandbox }: Scene): string | null {
  const operation = sandbox.journal?.operation;
  return operation?.type === "Roll" ? (operation.current?.member ?? null) : null;
}
