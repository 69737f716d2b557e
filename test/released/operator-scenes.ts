/** Leads the operator's model into states that store fields which its randomized runs rarely reach. */
import type { AbandonedReplacement } from "../../operator/cluster/model/journal.ts";
import { KubeError } from "../../operator/kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../operator/kube/resources.ts";
import { disksInOneZone, enter } from "../model/operator/environments.ts";
import { at } from "../model/operator/problems.ts";
import { SPARE_NODE } from "../model/operator/restores.ts";
import type { Sandbox } from "../model/operator/sandbox.ts";
import { MINUTE, settled, started } from "../model/operator/settled.ts";
import { createClass } from "../model/operator/theme-moves.ts";
import { Topology } from "../model/operator/topology.ts";
import { backUp, createUser, deleteUser, restoreBackup } from "../model/operator/users.ts";

/** A replacement cannot delete its claim, and is abandoned for a newer spec. Returns what the journal records of it. */
export async function abandonReplacement(): Promise<readonly AbandonedReplacement[]> {
  let records: readonly AbandonedReplacement[] = [];
  await settled(2, async (sandbox) => {
    const { api, time, world } = sandbox;
    api.faults.hook = ({ verb, name }, when) => {
      if (when === "before" && verb === "delete" && name === "data-kv-0")
        throw new KubeError("forbidden", "a policy protects claims");
    };
    const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"))?.metadata.uid ?? "";
    Object.assign(world.disks.get(uid) ?? {}, { isDamaged: true });
    world.stop("kv-0");
    await time.until("it is stalled", 5 * MINUTE, () => sandbox.condition("Stalled") === "True");
    // During a crash loop, the spec would be accepted without abandoning the replacement.
    api.store.mergePatch(POD, at("kv-0"), { metadata: { finalizers: ["a.example/b"] } }, "other");
    api.store.delete(POD, at("kv-0"));
    sandbox.onAction = (action) => {
      if (action.kind === "journal") records = action.document.abandonedReplacements ?? records;
    };
    sandbox.edit({ image: { pullPolicy: "Always" } });
    await time.until("it is abandoned", 5 * MINUTE, () => records.length > 0);
    await time.run(MINUTE);
  });
  return records;
}

/** After it, the status has the commit and the store format. */
export function upgradeWithLimits(): Promise<void> {
  const prefixLimits = [{ prefix: "/registry/events/", size: "100Mi" }];
  return settled(
    3,
    async (sandbox) => {
      sandbox.edit({ version: "0.6.0", server: { prefixLimits } });
      await sandbox.time.until("it is upgraded", 10 * MINUTE, () => sandbox.isSettled(3));
    },
    { version: "0.5.0" },
  );
}

/** A healthy member is replaced, and a fourth one stands in meanwhile. */
export function replaceWithSurge(): Promise<void> {
  return started(1, async (sandbox) => {
    const { time } = sandbox;
    new Topology(sandbox, ["a1", "b1", "c1"]).start();
    await time.until("it is settled", 20 * MINUTE, () => sandbox.isSettled(3));
    sandbox.task("replace", { replaceMember: { member: "kv-2" } });
    await time.until("a surge begins", 20 * MINUTE, () => sandbox.journal?.surge !== undefined);
    await time.until("it ends", 20 * MINUTE, () => sandbox.journal?.surge === undefined);
  });
}

/** The backup is on another node, and Jobs cannot get the operator's image. */
export function restoreThroughRelay(): Promise<void> {
  return settled(
    17,
    async (sandbox) => {
      sandbox.restores.images.set(sandbox.reconciler().defaults.image, "private");
      sandbox.volumes.makeLocal(SPARE_NODE);
      const spec = { accessModes: ["ReadWriteOnce"] };
      const claim = {
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: at("shelf"),
        spec,
      };
      sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
      const from = { pvc: { claimName: "shelf", path: "kv.db" } };
      sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
      const isDone = (): boolean => sandbox.taskStatus("back")?.phase === "Complete";
      await sandbox.time.until("it is restored", 30 * MINUTE, isDone);
    },
    { version: "1.3.0" },
  );
}

/** The members move to another StorageClass, and a fourth member stands in meanwhile. */
export function moveVolumes(): Promise<void> {
  return settled(1, async (sandbox) => {
    createClass(sandbox, "fast");
    sandbox.edit({ storage: { storageClassName: "fast" } });
    await sandbox.time.run(MINUTE);
    sandbox.task("move", { moveVolumes: {} });
    const isDone = (): boolean => sandbox.taskStatus("move")?.phase === "Complete";
    await sandbox.time.until("the members have moved", 30 * MINUTE, isDone);
  });
}

/** A restore brings back one user that the operator removes again, and one that the status lists as an orphan. */
export function restoreDeletedUsers(): Promise<void> {
  return settled(1, async (sandbox) => {
    await createUser(sandbox, "deleted", { roles: ["root"] });
    await createUser(sandbox, "retained", { roles: ["root"], deletionPolicy: "Retain" });
    backUp(sandbox);
    for (const name of ["deleted", "retained"]) await deleteUser(sandbox, name);
    // The journal has this step only if the users are not removed at once.
    sandbox.onCall = async (call) => {
      if (call === "roles" && sandbox.journal?.operation?.step !== "RemoveUsers")
        throw new Error("deadline exceeded");
    };
    await restoreBackup(sandbox);
  });
}

/** The image is pinned by its digest, and the revision is high enough for the journal to record it. */
export function pinDigestAndRaiseRevision(): Promise<void> {
  const raise = async (sandbox: Sandbox): Promise<void> => {
    sandbox.world.revisionBump = 7e9;
    const isRecorded = (): boolean => sandbox.journal?.reachedRevision !== undefined;
    await sandbox.time.until("it is recorded", 5 * MINUTE, isRecorded);
  };
  const image = { digest: `sha256:${"a".repeat(64)}` };
  return settled(1, raise, { replicas: 1, version: "1.3.0", image });
}

/** A move to smaller volumes stops because it crowds a zone. A second one accepts that. */
export function crowdMembers(): Promise<void> {
  const moveTwice = async (sandbox: Sandbox): Promise<void> => {
    const { time } = sandbox;
    const move = async (name: string, action: object, phase: string): Promise<void> => {
      sandbox.task(name, { moveVolumes: action });
      await time.until(phase, 30 * MINUTE, () => sandbox.taskStatus(name)?.phase === phase);
      await time.run(2 * MINUTE);
    };
    enter(sandbox, disksInOneZone);
    await time.until("it is settled", 20 * MINUTE, () => sandbox.isSettled(3));
    sandbox.edit({ storage: { storageClassName: "fast", size: "4Gi" } });
    await move("spread", {}, "Failed");
    await move("crowd", { allowLessSpread: true }, "Complete");
  };
  return started(1, moveTwice, disksInOneZone.spec);
}

/** An edit during an outage interrupts a scale-in, and the history records the claim that is left. */
export function abandonRemoval(): Promise<void> {
  return settled(1, async (sandbox) => {
    const { time, world } = sandbox;
    sandbox.edit({ replicas: 1 });
    await time.until("a pod is stopping", MINUTE, () => sandbox.journal?.size === 2);
    world.cut.add("kv-0");
    sandbox.edit({ image: { pullPolicy: "Always" } });
    const isRecorded = (): boolean => sandbox.journal?.history.at(-1)?.claimUid !== undefined;
    await time.until("it is abandoned", MINUTE, isRecorded);
    world.cut.clear();
    await time.run(MINUTE);
  });
}

/** The journal samples the revision for a retention that the user has chosen. The user then accepts two risks. */
export function sampleRevisions(): Promise<void> {
  const act = async (sandbox: Sandbox): Promise<void> => {
    const isSampled = (): boolean => sandbox.journal?.revisionSamples !== undefined;
    await sandbox.time.until("it is sampled", 5 * MINUTE, isSampled);
    sandbox.edit({ unsafe: { compactBeyondRetention: true, usersWithoutAuth: true } });
    await sandbox.time.run(MINUTE);
  };
  return settled(1, act, { replicas: 1, server: { autoCompaction: { retention: "1h" } } });
}
