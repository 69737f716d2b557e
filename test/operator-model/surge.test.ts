/** The member that joins before a healthy one is replaced. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../operator/api/gen/types.ts";
import { PERSISTENT_VOLUME_CLAIM, QUORATE_TASK } from "../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, started, voters } from "./settled.ts";
import { Topology } from "./topology.ts";
import { NAMESPACE } from "./world.ts";

const REQUIRED = { scheduling: { hosts: "Required" } } as const;
const RETAINED = { storage: { size: "8Gi", retention: { onScaleIn: "Retain" } } } as const;

interface Outcome {
  /** The number of voters before each removal of a member. */
  readonly counts: readonly number[];
  readonly nodes: readonly string[];
  readonly claims: number;
}

/** Makes a change to three members on the first three nodes, and waits until the operator has nothing left to do. */
async function outcomeOf(
  nodes: readonly string[],
  change: (sandbox: Sandbox, topology: Topology) => void | Promise<void>,
  spec: Partial<QuorateClusterSpec> = {},
): Promise<Outcome> {
  const outcome = { counts: [] as number[], nodes, claims: 0 };
  const act = async (sandbox: Sandbox): Promise<void> => {
    const topology = new Topology(sandbox, nodes);
    topology.start();
    await atRest(sandbox);
    sandbox.onAction = ({ kind }) =>
      void (kind === "memberRemove" && outcome.counts.push(voters(sandbox)));
    await change(sandbox, topology);
    await atRest(sandbox);
    assert.equal(sandbox.journal?.surge, undefined);
    outcome.nodes = topology.taken.toSorted();
    outcome.claims = sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM).length;
  };
  await started(1, act, spec);
  return outcome;
}

async function atRest({ time, actions }: Sandbox): Promise<void> {
  actions.length = 0;
  await time.until("it is at rest", 20 * MINUTE, () => actions.at(-1)?.kind === "settled");
}

function replace(sandbox: Sandbox): void {
  sandbox.task("replace", { replaceMember: { member: "kv-2" } });
}

function deleteClaims({ api }: Sandbox): void {
  for (const name of ["data-kv-0", "data-kv-1", "data-kv-2"])
    api.store.delete(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name });
}

describe("a surge member", () => {
  const nodes = ["a1", "b1", "c1"];

  it("votes before a healthy member leaves, and leaves no claim behind", async () => {
    assert.deepEqual(await outcomeOf(nodes, replace, RETAINED), {
      counts: [4, 4],
      nodes,
      claims: 3,
    });
  });

  it("stays until all deleted claims are replaced", async () => {
    assert.deepEqual(await outcomeOf(nodes, deleteClaims), {
      counts: [4, 4, 4, 4],
      nodes,
      claims: 3,
    });
  });

  it("is given up if its pod gets no node", async () => {
    assert.deepEqual(await outcomeOf(nodes, deleteClaims, REQUIRED), {
      counts: [3, 3, 3],
      nodes,
      claims: 3,
    });
  });

  for (const step of ["scale", "memberAdd"])
    it(`is given up if it does not answer after the step ${step}`, async () => {
      const { counts, claims } = await outcomeOf(nodes, async (sandbox) => {
        replace(sandbox);
        await sandbox.time.until(step, MINUTE, () => sandbox.actions.at(-1)?.kind === step);
        sandbox.world.cut.add("kv-3");
      });
      assert.deepEqual([counts, claims], [step === "scale" ? [3] : [3, 3], 3]);
    });

  for (const [what, change] of [
    ["a task", replace],
    ["deleted claims", deleteClaims],
  ] as const)
    it(`frees the only node for a replacement after ${what}`, async () => {
      const retire = (sandbox: Sandbox, topology: Topology): void => {
        topology.open = ["a1", "b1", "c2"];
        change(sandbox);
      };
      const outcome = await outcomeOf([...nodes, "c2"], retire, REQUIRED);
      assert.deepEqual(outcome.nodes, ["a1", "b1", "c2"]);
    });

  for (const [place, all, first] of [
    ["zone", [...nodes, "a2", "c2"], "c2"],
    ["node", ["a1", "a2", "a3"], "a3"],
  ] as const)
    it(`does not leave two members in one ${place}`, async () => {
      const outcome = await outcomeOf(all, async (sandbox, topology) => {
        topology.open = [first];
        replace(sandbox);
        await sandbox.time.until("it has a node", MINUTE, () => topology.taken.length === 4);
        topology.open = all.toSorted((a, b) => a.localeCompare(b));
      });
      assert.deepEqual(outcome, { counts: [4, 4, 3], nodes: all.slice(0, 3), claims: 3 });
    });

  it("leaves if the task is deleted", async () => {
    const outcome = await outcomeOf(nodes, async (sandbox) => {
      replace(sandbox);
      await sandbox.time.until("it votes", MINUTE, () => voters(sandbox) === 4);
      sandbox.api.store.delete(QUORATE_TASK, { namespace: NAMESPACE, name: "replace" });
    });
    assert.deepEqual(outcome, { counts: [4], nodes, claims: 3 });
  });

  it("does not use a claim that was retained after a scale-in", async () => {
    const shrink = async (sandbox: Sandbox): Promise<void> => {
      sandbox.edit({ replicas: 3 });
      await atRest(sandbox);
      replace(sandbox);
    };
    const outcome = await outcomeOf(nodes, shrink, { ...RETAINED, replicas: 5 });
    assert.deepEqual(outcome, { counts: [5, 4, 3], nodes, claims: 5 });
  });
});
