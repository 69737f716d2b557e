/** The contract of disruption budgets and evictions. */
import assert from "node:assert/strict";
import type { Budget } from "../../../../operator/cluster/model/kube-types.ts";
import { POD, POD_DISRUPTION_BUDGET } from "../../../../operator/kube/resources.ts";
import { type Claims, type Subject, type Thing, pod, present, rejects } from "./subject.ts";

type State = "ready" | "unready" | "pending";

async function createPods({ api, namespace }: Subject, pods: Record<string, State>): Promise<void> {
  for (const [name, state] of Object.entries(pods)) {
    await api.create(POD, pod(namespace, name, { nodeName: "nowhere" }));
    if (state === "pending") continue;
    const conditions = [{ type: "Ready", status: state === "ready" ? "True" : "False" }];
    const status = { phase: "Running", conditions };
    const running: Thing = { apiVersion: "v1", kind: "Pod", metadata: { name, namespace }, status };
    await api.applyStatus(POD, running);
  }
}

/** The budget is named after the value of the label `app` that it selects. */
function budgetOf(namespace: string, minAvailable: number, app = "a"): Thing {
  return {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: { name: app, namespace },
    spec: { minAvailable, selector: { matchLabels: { app } } },
  };
}

async function demand({ api, namespace }: Subject, minAvailable: number): Promise<void> {
  await api.apply(POD_DISRUPTION_BUDGET, budgetOf(namespace, minAvailable));
}

/** Waits until the status is about the present spec, and has this many healthy pods. */
async function counted(subject: Subject, healthy: number, name = "a"): Promise<Budget> {
  const { api, namespace, until } = subject;
  const read = async (): Promise<Budget> =>
    present(await api.get<Budget>(POD_DISRUPTION_BUDGET, { namespace, name }));
  await until(`${healthy} pods are counted`, async () => {
    const { metadata, status } = await read();
    return status?.currentHealthy === healthy && status.observedGeneration === metadata.generation;
  });
  return await read();
}

async function refused({ api, namespace }: Subject, name: string): Promise<void> {
  await rejects(api.evict({ namespace, name }), "tooManyRequests", /disruption budget/);
}

export const EVICTING: Claims = {
  "an eviction uses up the budget at once": async (subject) => {
    const { api, namespace } = subject;
    await createPods(subject, { p: "ready", q: "ready", r: "ready", s: "unready" });
    await demand(subject, 2);
    const { desiredHealthy, disruptionsAllowed } = present((await counted(subject, 3)).status);
    assert.deepEqual([desiredHealthy, disruptionsAllowed], [2, 1]);
    await api.evict({ namespace, name: "p" });
    await refused(subject, "q");
    await counted(subject, 2);
  },

  "a raised budget applies at once, and an outdated apply cannot lower it": async (subject) => {
    const { api, namespace } = subject;
    await createPods(subject, { p: "ready", q: "ready" });
    await demand(subject, 1);
    const outdated = budgetOf(namespace, 1);
    const { metadata } = await counted(subject, 2);
    outdated.metadata.resourceVersion = present(metadata.resourceVersion);
    await demand(subject, 2);
    await refused(subject, "p");
    await rejects(api.apply(POD_DISRUPTION_BUDGET, outdated), "conflict");
  },

  "a budget still counts a pod that has left its selector": async (subject) => {
    const { api, namespace } = subject;
    await createPods(subject, { p: "ready", q: "ready", r: "ready" });
    await demand(subject, 2);
    await counted(subject, 3);
    // The second budget shows how far the controller has come.
    await api.apply(POD_DISRUPTION_BUDGET, budgetOf(namespace, 1, "b"));
    await counted(subject, 0, "b");
    await api.mergePatch(POD, { namespace, name: "r" }, { metadata: { labels: { app: "b" } } });
    await counted(subject, 1, "b");
    await api.evict({ namespace, name: "p" });
    await counted(subject, 1);
  },

  "an unready pod is evicted only if the budget is met, a pending one always": async (subject) => {
    const { api, namespace } = subject;
    await createPods(subject, { q: "unready", r: "pending", p: "ready" });
    await demand(subject, 2);
    await counted(subject, 1);
    await refused(subject, "q");
    await api.evict({ namespace, name: "r" });
    await demand(subject, 1);
    await counted(subject, 1);
    await api.evict({ namespace, name: "q" });
    await refused(subject, "p");
  },

  "a budget names a pod whose eviction was granted and is not carried out": async (subject) => {
    const { api, namespace } = subject;
    await createPods(subject, { p: "ready", q: "ready" });
    await demand(subject, 1);
    await counted(subject, 2);
    const wrong = { uid: "00000000-0000-0000-0000-000000000000" };
    await rejects(api.evict({ namespace, name: "p" }, wrong), "conflict");
    const { status } = await counted(subject, 1);
    assert.deepEqual(Object.keys(status?.disruptedPods ?? {}), ["p"]);
    await refused(subject, "q");
  },
};
