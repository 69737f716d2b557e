/** Describes what an archive keeps beyond its window. */
import { dismissalOf } from "../../api/dismissal.ts";
import { type LeftBehind, type Succession, endsOf, fateOf } from "../succession.ts";
import { lastStateOf } from "../succession-notes.ts";
import { readManifest } from "../transfer/backup.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import type { History } from "./inventory.ts";
import type { ArchivedPeriod } from "./lineage.ts";

/** A history whose last state stays until a person dismisses it. */
export interface KeptHistory extends LeftBehind {
  /** The name of its folder. */
  readonly history: string;
  readonly storedBytes: number;
  /** If it is "unreadable", the time is that of the last file, and the revision is 0. */
  readonly reason: "leftBehind" | "succeeded" | "unreadable";
  /** Selects the last state in `archive fetch`. Empty if nothing can be restored. */
  readonly flags: readonly string[];
  /** The value of `--dismiss`, or of the operator's annotation, that lets it expire. */
  readonly dismissal: string;
}

export interface KeptSnapshot extends LeftBehind {
  readonly key: string;
  readonly storedBytes: number;
}

/** Returns the snapshot that has outlasted its log because it is the newest confirmed one, or null if there is none. */
export async function keptSnapshotOf(
  { objects }: ArchiveStore,
  { bases, segments, clusterId }: History,
  signal: AbortSignal,
): Promise<KeptSnapshot | null> {
  const base = bases.findLast(
    ({ index, isComplete }) => isComplete && index < (segments[0]?.first ?? 0) - 1,
  );
  if (base === undefined) return null;
  const manifest = await readManifest(objects, base.folder, signal).catch(nullIfDamaged);
  if (manifest?.confirmed !== true) return null;
  const { created: time, revision, file, storedBytes } = manifest;
  return { clusterID: clusterId, time, revision, key: `${base.folder}/${file}`, storedBytes };
}

/** Returns the kept histories besides the one with the name `own`, the oldest first. */
export function keptIn(folder: Succession<ArchivedPeriod>, own: string): KeptHistory[] {
  const ends = endsOf(folder);
  return ends
    .filter((last) => last.name !== own && fateOf(last, folder) !== "replaced")
    .toSorted((a, b) => a.toMs - b.toMs)
    .map((last) => {
      const { name, clusterId, toMs, unreadableUntilMs } = last;
      const state = { ...lastStateOf(last), history: name, storedBytes: last.history.bytes };
      const time = new Date(unreadableUntilMs ?? toMs).toISOString();
      const dismissal = dismissalOf({ clusterID: clusterId, time });
      if (!folder.periods.includes(last))
        return { ...state, reason: "unreadable", flags: [], dismissal };
      // Without a time, the ID would select a later history or later files.
      const needsTime =
        (last.span !== null && unreadableUntilMs !== undefined) ||
        ends.some((other) => other !== last && other.clusterId === clusterId);
      const flags = [
        `--cluster-id=${clusterId}`,
        ...(needsTime ? [`--to-time=${state.time}`] : []),
      ];
      const reason = fateOf(last, folder) === "open" ? "leftBehind" : "succeeded";
      return { ...state, reason, flags, dismissal };
    });
}
