/** Members with a divergent history, and disks that cannot be read. */
import { sleep } from "../../../src/process/time.ts";
import { idOf } from "./consensus.ts";
import { spareVoters } from "./soundness.ts";
import type { Scene, Theme } from "./themes.ts";

const CHECK_EVERY_MS = 300_000;

export const corruption: Theme = {
  name: "corruption",
  prepare: checkPeriodically,
  strokes: [diverge, diverge, damage, damage, divergeInRollout, spoilSource],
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

/** Members that compare their hashes raise the alarm again as long as they differ. */
function checkPeriodically(scene: Scene): void {
  const { world, time } = scene.sandbox;
  for (const lineage of world.lineages.values()) {
    const kinds = new Set(world.running(lineage).map(({ disk }) => world.odd.has(idOf(disk))));
    if (lineage.leader !== null && kinds.size > 1) world.alarms.add("CORRUPT 0");
  }
  time.after(CHECK_EVERY_MS, () => checkPeriodically(scene));
}

/** The leader differs, and another member needs a new copy. */
async function spoilSource({ sandbox: { world, time }, chaos }: Scene): Promise<void> {
  // Most other events leave the cluster short of a member for a while.
  for (let left = 60; left > 0 && spareVoters(world).length === 0; left--) await sleep(time, 1_000);
  const spare = spareVoters(world);
  const leader = world.lineageOf(spare[0]?.pod ?? "")?.leader;
  const source = spare.find(({ disk }) => idOf(disk) === leader);
  const victim = spare.findLast((each) => each !== source);
  if (source === undefined || victim === undefined) return;
  chaos.note(`the leader ${source.pod} differs, and the disk of ${victim.pod} is damaged`);
  world.odd.add(idOf(source.disk));
  world.alarms.add("CORRUPT 0");
  victim.disk.isDamaged = true;
  world.stop(victim.pod);
}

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
