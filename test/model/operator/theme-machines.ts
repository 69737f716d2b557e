/** Machines that fail for minutes or for good, while their Node objects stay. A user replaces some of the lost members. */
import { POD } from "../../../operator/kube/resources.ts";
import { spareVoters } from "./soundness.ts";
import { tasksLeft } from "./themes-of-care.ts";
import type { Scene, Theme } from "./themes.ts";

function loseMachine({ sandbox, chaos, random }: Scene): void {
  const { world, api, time } = sandbox;
  const spare = spareVoters(world);
  if (spare.length === 0) return;
  const victim = spare[random.between(0, spare.length)]?.pod ?? "";
  const uid = api.store.all(POD).find(({ metadata }) => metadata.name === victim)?.metadata.uid;
  const forMs = random.between(10_000, 1_200_000);
  chaos.note(`the machine of ${victim} is off for ${forMs} ms`);
  world.loseMachine(victim);
  time.after(forMs, () => world.off.delete(uid ?? ""));
  if (!random.chance(0.5)) return;
  time.after(random.between(0, 600_000), () => {
    const name = `replace-${chaos.log.length}-${time.now()}`;
    chaos.note(`${name}: ${victim} is to be replaced`);
    sandbox.task(name, { replaceMember: { member: victim } });
  });
}

export const machines: Theme = {
  name: "machines",
  strokes: [loseMachine],
  surprises: [loseMachine],
  tidy: ({ sandbox }) => sandbox.world.off.clear(),
  missing: ({ sandbox }) => tasksLeft(sandbox),
};
