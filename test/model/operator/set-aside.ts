/** The data that restores have set aside on modeled volumes, and a user who runs the commands of `status.setAside`. */
import assert from "node:assert/strict";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import type { Case } from "./remedy-cases.ts";
import type { Disk } from "./consensus.ts";
import { type Problem, at, shelve } from "./problems.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, conditionOf, lineageOf } from "./settled.ts";

export const STANDBY = { follow: { etcd: { endpoints: ["http://10.1.0.1:2379"] } } };
export const EARLIER_IMAGE = "example.org/quorate:0.4.0";
export const EARLIER_JOBS = { spec: { containers: [{ name: "transfer", image: EARLIER_IMAGE }] } };

export function firstDisk({ api, world }: Sandbox): Disk {
  const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"))?.metadata.uid ?? "";
  return world.disks.get(uid) ?? assert.fail("the first member has no disk");
}

/** Runs a `restoreCommand` or a `deleteCommand`. */
export function runPrinted(sandbox: Sandbox, command: string): void {
  const [, restored] =
    /^kubectl quorate restore kv -n data --set-aside (\S+) --acknowledge-data-loss$/.exec(
      command,
    ) ?? [];
  const [, deleted] =
    /^kubectl exec kv-0 -n data -c quorate -- rm -rf \S+\/data\.before-(\S+)$/.exec(command) ?? [];
  if (restored !== undefined)
    sandbox.task(`back-${restored}`, {
      restore: { from: { setAside: restored }, acknowledgeDataLoss: true },
    });
  else if (deleted !== undefined) firstDisk(sandbox).setAside?.delete(deleted);
  else assert.fail(`cannot run ${command}`);
}

/** Restores the source without its newest write, and waits until the standby has been seeded again. */
export async function seedAgain(sandbox: Sandbox): Promise<void> {
  const { time, world } = sandbox;
  const { clusterId } = lineageOf(sandbox);
  world.source.restore(1);
  const isNew = (): boolean => sandbox.journal?.clusterId !== clusterId;
  await time.until(
    "it is seeded",
    90 * MINUTE,
    () => isNew() && sandbox.isSettled(sandbox.cluster.spec.replicas ?? 3),
  );
}

const earlierJobs: Problem = {
  spec: { ...STANDBY, jobTemplate: EARLIER_JOBS },
  later: (sandbox) => {
    sandbox.restores.images.set(EARLIER_IMAGE, "deleting");
    sandbox.world.source.writes = lineageOf(sandbox).writes;
    sandbox.world.source.restore(0);
  },
};

/** The volume has room for one copy, and the cluster needs a second seed. */
const noRoom: Problem = {
  spec: { ...STANDBY, storage: { size: "1250Mi" } },
  later: async (sandbox) => {
    sandbox.world.source.writes = [...lineageOf(sandbox).writes, 0];
    await seedAgain(sandbox);
    sandbox.world.source.restore(0);
  },
};

const moveAfterRestore: Problem = {
  later: async (sandbox) => {
    shelve(sandbox);
    const from = { pvc: { claimName: "shelf", path: "snapshot.db" } };
    sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
    await sandbox.time.until(
      "restored",
      10 * MINUTE,
      () => sandbox.taskStatus("back")?.phase === "Complete",
    );
    sandbox.edit({ storage: { size: "6Gi" } });
    sandbox.task("first", { moveVolumes: {} });
  },
};

export const SEED_CASES: {
  readonly [Name in "useOperatorImage" | "deleteSetAside" | "clearSetAside"]: readonly [Case<Name>];
} = {
  clearSetAside: [
    {
      problem: moveAfterRestore,
      follow: async (sandbox) => {
        runPrinted(sandbox, sandbox.cluster.status?.setAside?.[0]?.deleteCommand ?? "");
        await sandbox.time.run(10_000);
        sandbox.task("second", { moveVolumes: {} });
        await sandbox.time.until(
          "moved",
          15 * MINUTE,
          () => sandbox.taskStatus("second")?.phase === "Complete",
        );
      },
    },
  ],
  deleteSetAside: [
    {
      problem: noRoom,
      about: ["kv-0", "data", "/var/lib/quorate/data.before-seed-"],
      follow: (sandbox) =>
        runPrinted(sandbox, /kubectl .*/.exec(conditionOf(sandbox, "Stalled"))?.[0] ?? ""),
    },
  ],
  useOperatorImage: [
    { problem: earlierJobs, follow: (sandbox) => sandbox.edit({ jobTemplate: null } as object) },
  ],
};
