/** Problems with storage and nodes about which the operator gives advice. `problems.ts` has the others. */
import { POD } from "../../../operator/kube/resources.ts";
import { classInOneZone, enter, fixedClass } from "./environments.ts";
import { ObedientUser } from "./obedient-user.ts";
import { type Problem, type Step, at, full, sizeOf } from "./problems.ts";
import { MINUTE, lineageOf } from "./settled.ts";
import type { Topology } from "./topology.ts";

const THREE = { replicas: 3 };

export const moveIntoOneZone: Problem = {
  spec: THREE,
  atStart: (sandbox) => void enter(sandbox, classInOneZone),
  later: (sandbox) => {
    sandbox.edit({ storage: { size: "8Gi", storageClassName: "fast" } });
    sandbox.task("first", { moveVolumes: {} });
  },
};

let nodes: Topology;

export const moveBesideCordon: Problem = {
  spec: THREE,
  atStart: (sandbox) => void (nodes = enter(sandbox, fixedClass)),
  later: (sandbox) => {
    nodes.setNode("b2", { unschedulable: true });
    return moveIntoOneZone.later?.(sandbox);
  },
};

export const uncordon: Step = () => nodes.setNode("b2", {});

/** The node b2 has the volume of kv-1. */
export const lostNode: Problem = {
  spec: THREE,
  atStart: (sandbox) => void (nodes = enter(sandbox, fixedClass)),
  later: async ({ time }) => {
    nodes.deleteNode("b2");
    await time.run(10_000);
    time.skip(5 * MINUTE);
  },
};

/** The member that replaces kv-1 shares a zone with another, so the status advises the same command for when there is room. */
export const replaceAndSpread: Step = async (sandbox) => {
  for (const name of ["replace", "spread"]) {
    sandbox.task(name, { replaceMember: { member: "kv-1" } });
    const isDone = (): boolean =>
      sandbox.taskStatus(name)?.phase === "Complete" && sandbox.isSettled(3);
    await sandbox.time.until(name, 10 * MINUTE, isDone);
    nodes.addNode("b");
  }
};

export const bringBackNode: Step = () => nodes.restoreNode("b2");

/** The pod of the only member is deleted, and a new pod that was waiting for a node takes the one with the member's volume. */
export const takenNode: Problem = {
  spec: { scheduling: { hosts: "Required" } },
  atStart: (sandbox) => void (nodes = enter(sandbox, fixedClass)),
  later: async (sandbox) => {
    const { api, time } = sandbox;
    nodes.open = [...nodes.taken];
    sandbox.edit({ replicas: 3 });
    await time.until("a pod waits", MINUTE, () => nodes.needsNode);
    api.store.delete(POD, at("kv-0"), { gracePeriodSeconds: 0 });
    await time.run(10_000);
    time.skip(5 * MINUTE);
  },
};

export const freeNode: Step = (sandbox) => {
  nodes.open = ["a1", "b2", "c3"];
  new ObedientUser(sandbox).start();
};

export const fullAndEnlarged: Problem = {
  later: async (sandbox) => {
    await full().later?.(sandbox);
    sandbox.edit(sizeOf("16Gi"));
  },
};

export const quotaBelowData: Problem = {
  spec: { server: { quotaBackend: "2Gi" } },
  later: (sandbox) => {
    for (const { id } of lineageOf(sandbox).seats) sandbox.world.sizes.set(id, 60);
    sandbox.edit({ server: { quotaBackend: "1Gi" } });
  },
};

/** A scale-in has left the claim of kv-1, and a scale-out needs its name. */
export const retainedByPolicy: Problem = {
  spec: {
    replicas: 2,
    storage: { size: "8Gi", retention: { onScaleIn: "Retain" } },
    unsafe: { plaintext: true, evenReplicas: true },
  },
  later: async (sandbox) => {
    sandbox.edit({ replicas: 1 });
    await sandbox.time.until("the scale-in", 600_000, () => sandbox.isSettled(1));
    sandbox.edit({ replicas: 2 });
  },
};
