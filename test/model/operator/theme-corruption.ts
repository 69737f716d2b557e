/** Members with a divergent history, and disks that cannot be read. */
import { sleep } from "../../../src/process/time.ts";
import { idOf } from "./consensus.ts";
import { spareVoters } from "./soundness.ts";
import type { Scene, Theme } from "./themes.ts";

export const corruption: Theme = {
  name: "corruption",
  strokes: [diverge, diverge, damage, damage, divergeInRollout],
  surprises: [diverge, diverge, damage],
  missing: ({ sandbox: { world } }) => {
    const [alarm] = world.alarms;
    if (alarm !== undefined) return `the alarm ${alarm} is raised`;
    const seats = [...world.lineages.values()].flatMap((lineage) =>
      lineage.leader === null ? [] : lineage.seats,
    );
    const odd = seats.find(({ id }) => world.odd.has(id));
    return odd === undefined ? null : `${odd.name} is a member, and its history differs`;
  },
};

/** Most rollouts begin after the last event, so an alarm would seldom meet one by chance. */
async function divergeInRollout(scene: Scene): Promise<void> {
  const { sandbox, chaos } = scene;
  chaos.note("log-level error");
  sandbox.edit({ server: { extraArgs: { "log-level": "error" } } });
  for (let left = 120; left > 0 && sandbox.journal?.operation?.type !== "Roll"; left--)
    await sleep(sandbox.time, 1_000);
  diverge(scene);
}

/** Raises a CORRUPT alarm that names the divergent member, another one, or none. Sometimes no member diverges. */
function diverge({ sandbox: { world }, chaos, random }: Scene): void {
  const spare = spareVoters(world);
  const victim = spare[random.between(0, Math.max(1, spare.length))];
  if (victim === undefined) return;
  const id = idOf(victim.disk);
  const draw = random.next();
  const other = spare.find((each) => each !== victim);
  const named = draw < 0.5 ? id : draw < 0.8 || other === undefined ? "0" : idOf(other.disk);
  const isOdd = random.chance(0.85);
  if (isOdd) world.odd.add(id);
  chaos.note(`CORRUPT of ${named}, ${isOdd ? `${victim.pod}, ${id}, differs` : "nobody differs"}`);
  world.alarms.add(`CORRUPT ${named}`);
  // The divergent member's disk may be damaged as well, which shows when it restarts.
  if (!isOdd || !random.chance(0.3)) return;
  chaos.note(`its disk is damaged as well`);
  victim.disk.isDamaged = true;
  world.stop(victim.pod);
}

/** A member finds a wrong checksum and exits. */
function damage({ sandbox: { world }, chaos, random }: Scene): void {
  const spare = spareVoters(world);
  const victim = spare[random.between(0, Math.max(1, spare.length))];
  if (victim === undefined) return;
  chaos.note(`the disk of ${victim.pod} is damaged`);
  victim.disk.isDamaged = true;
  world.stop(victim.pod);
}
