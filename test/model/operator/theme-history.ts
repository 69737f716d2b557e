/** Databases that history fills, with a retention that the user has chosen. No compaction may discard what it keeps. */
import type { QuorateClusterSpec } from "../../../operator/api/gen/types.ts";
import { durationMs } from "../../../src/process/duration.ts";
import type { Sandbox } from "./sandbox.ts";
import { alarmsLeft } from "./theme-space.ts";
import type { Scene, Theme } from "./themes.ts";

const RETENTIONS = [
  { mode: "Periodic", retention: "0" },
  { mode: "Periodic", retention: "1m" },
  { mode: "Periodic", retention: "3m" },
  { mode: "Revision", retention: "0" },
  { mode: "Revision", retention: "50" },
] as const;

export const history: Theme = {
  name: "history",
  prepare: (scene) => {
    const { sandbox, random } = scene;
    const autoCompaction = RETENTIONS[random.between(0, RETENTIONS.length)] ?? RETENTIONS[0];
    sandbox.edit({ server: { autoCompaction } });
    judgeCompactions(scene, autoCompaction);
  },
  strokes: [flood, flood, pass],
  missing: ({ sandbox }) => alarmsLeft(sandbox.world.alarms),
};

/** Raises NOSPACE, which only a compaction to this revision or a later one can end. */
export function fillWithHistory({ world }: Sandbox, revision: number): void {
  for (const { seats, leader } of world.lineages.values()) {
    if (leader === null) continue;
    for (const { id } of seats) world.sizes.set(id, 101);
    world.deletedAt = revision;
    world.alarms.add(`NOSPACE ${leader}`);
  }
}

/** Runs the command that the status prints. Returns false if it prints none. */
export function discardHistoryAsTold(sandbox: Sandbox): boolean {
  const stalled = sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
  const [, patch] =
    /kubectl patch qc kv --type=merge -p '(.*)' -n data/.exec(stalled?.message ?? "") ?? [];
  if (patch === undefined) return false;
  sandbox.edit((JSON.parse(patch) as { spec: QuorateClusterSpec }).spec);
  return true;
}

function revisionOf({ world }: Sandbox): number {
  return Math.max(0, ...Array.from(world.lineages.values(), ({ entries }) => entries.length));
}

function flood({ sandbox, chaos, random }: Scene): void {
  const revision = Math.max(1, revisionOf(sandbox) - random.between(0, 200));
  chaos.note(`NOSPACE, until the history before revision ${revision} is gone`);
  fillWithHistory(sandbox, revision);
}

function pass({ sandbox, random }: Scene): Promise<void> {
  return new Promise((resolve) => void sandbox.time.after(random.between(0, 180_000), resolve));
}

function judgeCompactions(scene: Scene, { mode, retention }: (typeof RETENTIONS)[number]): void {
  const { sandbox, judges, random } = scene;
  const past: { readonly atMs: number; readonly revision: number }[] = [];
  const look = (): void => {
    past.push({ atMs: sandbox.time.now(), revision: revisionOf(sandbox) });
    if (random.chance(0.005)) discardHistoryAsTold(sandbox);
    sandbox.time.after(1_000, look);
  };
  look();
  const oldestKept = (): number => {
    if (retention === "0") return 0;
    if (mode === "Revision") return revisionOf(sandbox) - Number(retention);
    const sinceMs = sandbox.time.now() - durationMs(retention);
    return past.find(({ atMs }) => atMs >= sinceMs)?.revision ?? 0;
  };
  const { onAction } = sandbox;
  sandbox.onAction = (action) => {
    const isAllowed = sandbox.cluster.spec.unsafe?.compactBeyondRetention === true;
    if (action.kind === "compact" && !isAllowed && action.revision > oldestKept())
      judges.breach("history", `compacted to ${action.revision}, but ${oldestKept()} is kept`);
    onAction(action);
  };
}
