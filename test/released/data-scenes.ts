/** Like `operator-scenes.ts`, for the fields that say which data is in doubt or set aside. */
import { OTHER_HISTORY } from "../../src/api/boot.ts";
import { releaseAsTold } from "../model/operator/decider.ts";
import { identityOf } from "../model/operator/identities.ts";
import { diskOf } from "../model/operator/problems.ts";
import type { Sandbox } from "../model/operator/sandbox.ts";
import {
  EARLIER_IMAGE,
  EARLIER_JOBS,
  runPrinted,
  seedAgain,
  STANDBY,
} from "../model/operator/set-aside.ts";
import { idOf, MINUTE, settled } from "../model/operator/settled.ts";
import { backUp, restoreBackup } from "../model/operator/users.ts";

async function untilStalled(sandbox: Sandbox): Promise<void> {
  const isStalled = (): boolean => sandbox.condition("Stalled") === "True";
  await sandbox.time.until("it is stalled", 90 * MINUTE, isStalled);
}

/** The daily comparison finds no majority, because the third member has a copy that is no witness. The user releases the hold. */
export function releaseSplit(): Promise<void> {
  return settled(9, async (sandbox) => {
    const { time, world } = sandbox;
    sandbox.task("early", { replaceMember: { member: "kv-9" } });
    world.odd.add(idOf(sandbox, "kv-1"));
    diskOf(sandbox, "kv-2").snapshots = 7;
    time.skip(24 * 60 * MINUTE);
    await time.until("the hold is released", 15 * MINUTE, () => releaseAsTold(sandbox));
    await time.run(MINUTE);
  });
}

/** The daily comparison gets a member fenced. An alarm then causes another comparison, and a task gives the member up. */
export function outvoteMember(): Promise<void> {
  const act = async (sandbox: Sandbox): Promise<void> => {
    const { time, world } = sandbox;
    sandbox.task("early", { replaceMember: { member: "kv-9" } });
    world.odd.add(idOf(sandbox, "kv-1"));
    time.skip(24 * 60 * MINUTE);
    await untilStalled(sandbox);
    world.alarms.add("CORRUPT 0");
    await time.until("the alarm is cleared", 15 * MINUTE, () => world.alarms.size === 0);
    sandbox.task("out", { replaceMember: { member: "kv-1" } });
    await time.until("no claim is kept", 15 * MINUTE, () => sandbox.journal?.doubts === undefined);
  };
  return settled(9, act, { repair: { compareMembers: "Daily" } });
}

/** A member has writes that the others lack, and a restore covers its claim. */
export function restoreOverDoubt(): Promise<void> {
  return settled(1, async (sandbox) => {
    diskOf(sandbox, "kv-2").sidelined = OTHER_HISTORY;
    await untilStalled(sandbox);
    backUp(sandbox);
    await restoreBackup(sandbox);
  });
}

/** A member has the volume of another cluster, and a recovery covers its claim. */
export function recoverOverDoubt(): Promise<void> {
  return settled(5, async (sandbox) => {
    const { time, world } = sandbox;
    world.stop("kv-2");
    diskOf(sandbox, "kv-2").identity = identityOf("abc", "def", 1, "elsewhere");
    await untilStalled(sandbox);
    world.cut.add("kv-1");
    await time.until("it is lost", 10 * MINUTE, () => sandbox.condition("QuorumLost") === "True");
    sandbox.task("on", { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } });
    await time.run(MINUTE);
  });
}

/** A new seed sets a standby's data aside. The user restores that data, and then deletes it. */
export function restoreDataBeforeSeed(): Promise<void> {
  const act = async (sandbox: Sandbox): Promise<void> => {
    const { time, world } = sandbox;
    const listed = () => sandbox.cluster.status?.setAside ?? [];
    world.source.writes = [1, 2, 3];
    await time.run(MINUTE);
    await seedAgain(sandbox);
    const [{ restoreCommand, deleteCommand }] = listed();
    runPrinted(sandbox, restoreCommand);
    await time.until("it is restored", 10 * MINUTE, () => listed().length === 2);
    runPrinted(sandbox, deleteCommand);
    await time.until("it is deleted", 10 * MINUTE, () => listed().length === 1);
  };
  return settled(1, act, STANDBY);
}

/** The Jobs have a program that would delete the standby's data. */
export function refuseSeed(): Promise<void> {
  const act = async (sandbox: Sandbox): Promise<void> => {
    sandbox.world.source.writes = [1, 2, 3];
    await sandbox.time.run(MINUTE);
    sandbox.restores.images.set(EARLIER_IMAGE, "deleting");
    sandbox.world.source.restore(1);
    await untilStalled(sandbox);
  };
  return settled(1, act, { ...STANDBY, jobTemplate: EARLIER_JOBS });
}
