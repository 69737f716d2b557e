/** A cluster that is up to date, with a running operator: the start of tests for single operations. */
import assert from "node:assert/strict";
import type { QuorateCluster, QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import type { Lineage, Seat } from "./consensus.ts";
import { Sandbox } from "./sandbox.ts";

export const MINUTE = 60_000;

/** Runs `act` on a cluster of three members unless `spec` says otherwise. The list of actions is empty at the beginning. */
export async function settled(
  seed: number,
  act: (sandbox: Sandbox) => Promise<void>,
  spec: Partial<QuorateClusterSpec> = {},
): Promise<void> {
  const { replicas = 3 } = spec;
  const afterwards = async (sandbox: Sandbox): Promise<void> => {
    await sandbox.time.until("the cluster settles", 10 * MINUTE, () => sandbox.isSettled(replicas));
    const isCompared = (): boolean => sandbox.journal?.comparison !== undefined;
    if (replicas > 1) await sandbox.time.until("the members are compared", MINUTE, isCompared);
    sandbox.actions.length = 0;
    await act(sandbox);
  };
  await started(seed, afterwards, spec);
}

/** Runs `act` on a cluster that was only just created. */
export async function started(
  seed: number,
  act: (sandbox: Sandbox) => Promise<void>,
  spec: Partial<QuorateClusterSpec> = {},
): Promise<void> {
  const sandbox = new Sandbox(seed);
  const stop = new AbortController();
  sandbox.create(spec);
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox);
  } catch (thrown) {
    const { conditions } = (sandbox.cluster as QuorateCluster | null)?.status ?? {};
    console.error(sandbox.failures.at(-1), sandbox.actions.slice(-5), sandbox.journal?.operation);
    console.error(conditions?.map(({ type, status, message }) => `${type} ${status}: ${message}`));
    throw thrown;
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

/** The one cluster that serves. */
export function lineageOf({ world }: Sandbox): Lineage {
  const serving = [...world.lineages.values()].filter(({ leader }) => leader !== null);
  const [lineage] = serving;
  if (lineage === undefined || serving.length > 1)
    throw new Error(`${serving.length} clusters serve`);
  return lineage;
}

export function seatOf(sandbox: Sandbox, pod: string): Seat | undefined {
  return lineageOf(sandbox).seats.find(({ url }) => url.includes(`//${pod}.`));
}

/** ID of the member in this pod. Throws if there is none. */
export function idOf(sandbox: Sandbox, pod: string): string {
  const seat = seatOf(sandbox, pod);
  assert.ok(seat !== undefined, `${pod} is a member`);
  return seat.id;
}

export function voters(sandbox: Sandbox): number {
  return lineageOf(sandbox).seats.filter(({ learner }) => !learner).length;
}

/** A condition of the cluster, as "REASON: MESSAGE". */
export function conditionOf({ cluster }: Sandbox, type: string): string {
  const found = cluster.status?.conditions?.find((each) => each.type === type);
  return `${found?.reason}: ${found?.message}`;
}
