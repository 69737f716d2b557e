/** A standby whose source is restored to older states, so that only the standby has some acknowledged writes. */
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { sleep } from "../../../src/process/time.ts";
import { at } from "./problems.ts";
import { STANDBY, runPrinted } from "./set-aside.ts";
import { MINUTE, conditionOf } from "./settled.ts";
import { tasksLeft } from "./themes-of-care.ts";
import type { Scene, Theme } from "./themes.ts";

const WRITE_EVERY_MS = 2_000;
const LOOK_MS = 20_000;

export const standby: Theme = {
  name: "standby",
  spec: STANDBY,
  prepare: (scene) => {
    const { time, world } = scene.sandbox;
    const write = (id: number): void => {
      world.source.writes = [...world.source.writes, id];
      time.after(WRITE_EVERY_MS, () => write(id + 1));
    };
    const look = (): void => {
      giveUpIfAsked(scene);
      time.after(LOOK_MS, look);
    };
    write(0);
    look();
  },
  strokes: [
    async ({ sandbox, chaos, random }) => {
      const lost = random.between(1, 6);
      chaos.note(`the source is restored without ${lost} writes`);
      sandbox.world.source.restore(lost);
      // The next event comes during the seed, or after it.
      await sleep(sandbox.time, random.between(0, 2 * MINUTE));
    },
    ({ sandbox, chaos, random }) => {
      const member = `kv-${random.between(0, 2)}`;
      chaos.note(`the user replaces ${member}`);
      sandbox.task(`replace-${chaos.log.length}`, { replaceMember: { member } });
    },
  ],
  // Each seed waits longer than the one before it.
  waitingMs: () => 60 * MINUTE,
  missing: ({ sandbox }) => {
    const following = conditionOf(sandbox, "Following");
    return tasksLeft(sandbox) ?? (following.startsWith("UpToDate") ? null : following);
  },
};

/** Gives up data from before a seed, but only if the operator cannot continue otherwise. */
function giveUpIfAsked({ sandbox, chaos, judges }: Scene): void {
  const { api, cluster, world } = sandbox;
  if (cluster.status?.conditions === undefined) return;
  const stalled = conditionOf(sandbox, "Stalled");
  const [command] = stalled.startsWith("NoRoomToSeed") ? (/kubectl .*/.exec(stalled) ?? []) : [];
  if (command !== undefined) runPrinted(sandbox, command);
  if (!stalled.includes("data-kv-0 is kept, because its data from before a seed")) return;
  if (cluster.status.setAside === undefined) return;
  if (world.source.compacted === 0) judges.breach("operator-15", "a claim is kept without a seed");
  chaos.note("the user gives up the claim of kv-0");
  for (const [kind, name] of [
    [PERSISTENT_VOLUME_CLAIM, "data-kv-0"],
    [POD, "kv-0"],
  ] as const)
    if (api.store.get(kind, at(name)) !== null) api.store.delete(kind, at(name));
}
