/**
 * Stores the notes of `succession.ts`. The key says everything, so a listing reads all notes, and no key is written twice:
 *
 * ```
 * FOLDER/succession/NAME.FATE.UNTIL.json
 * FOLDER/succession/NAME.replaced.UNTIL.REVISION.json      a dismissal, which 0.4.0 ignores
 * ```
 */
import { isDismissed } from "../api/dismissal.ts";
import type { ObjectStore } from "./store.ts";
import {
  type Fate,
  type LeftBehind,
  type Lineage,
  type Note,
  type Period,
  type Succession,
  leftBehindBy,
  planNotes,
} from "./succession.ts";
import { misconfigured } from "./transfer/result.ts";

/**
 * The variable in which the operator passes a `Lineage` as JSON. A flag would be rejected by the program of an earlier release,
 * which `jobTemplate` can select.
 */
export const LINEAGE_VARIABLE = "CLUSTER_LINEAGE";

const NOTE_PATTERN = /^([0-9a-f-]+)\.(replaced|restored|open)\.(\d+)(?:\.(\d+))?\.json$/;

/** Returns the lineage from the environment, with the histories that --dismiss names. */
export function readLineage(dismissed: readonly string[] = []): Lineage {
  let lineage: Lineage;
  try {
    lineage = { ...(JSON.parse(process.env[LINEAGE_VARIABLE] ?? "{}") as Lineage) };
  } catch {
    return misconfigured(`the variable ${LINEAGE_VARIABLE} is not JSON: remove it`);
  }
  return { ...lineage, dismissed: [...(lineage.dismissed ?? []), ...dismissed] };
}

/** `folder` is "" for the root of the store. */
export async function readNotes(
  store: ObjectStore,
  folder: string,
  signal: AbortSignal,
): Promise<readonly Note[]> {
  const prefix = notePrefix(folder);
  const notes: Note[] = [];
  for await (const { key, modifiedMs } of store.list(prefix, signal)) {
    const [, name, fate, until, revision] = NOTE_PATTERN.exec(key.slice(prefix.length)) ?? [];
    if (name === undefined) continue;
    notes.push({
      name,
      fate: fate as Fate,
      untilMs: Number(until),
      ...(revision === undefined ? {} : { revision: Number(revision) }),
      ...(modifiedMs === null ? {} : { storedMs: modifiedMs }),
    });
  }
  return notes;
}

/** Stores the notes that the cluster with the name `own` has to add, and returns the folder's contents with them. */
export async function updateNotes<Each extends Period>(
  store: ObjectStore,
  path: string,
  writer: { readonly own: string; readonly lineage: Lineage; readonly folder: Succession<Each> },
  signal: AbortSignal,
  plan: typeof planNotes = planNotes,
): Promise<Succession<Each>> {
  const { own, lineage, folder } = writer;
  const added = plan(folder, own, lineage);
  for (const { name, fate, untilMs, revision } of added) {
    const parts = [name, fate, Math.ceil(untilMs), ...(revision === undefined ? [] : [revision])];
    const key = `${notePrefix(path)}${parts.join(".")}.json`;
    await store.put(key, asJson({ writtenBy: own }), { owner: "succession", signal });
  }
  return { ...folder, notes: [...folder.notes, ...added] };
}

/** Describes the states that the cluster with the name `own` has left behind. The folder must have that cluster's notes. */
export function reportLeftBehind(folder: Succession, own: string, lineage: Lineage): LeftBehind[] {
  return leftBehindBy(folder, own).map((last) => {
    const wasDismissed = isDismissed(
      lineage.dismissed ?? [],
      last.clusterId,
      Math.floor(last.toMs),
    );
    return { ...lastStateOf(last), ...(wasDismissed ? { afterDismissal: true } : {}) };
  });
}

/** Describes the end of a period for a status. */
export function lastStateOf(period: Period): LeftBehind {
  const { clusterId: clusterID, toMs, revision, key, storedBytes } = period;
  return {
    clusterID,
    time: new Date(toMs).toISOString(),
    revision,
    ...(key === undefined ? {} : { key }),
    ...(storedBytes === undefined ? {} : { storedBytes }),
  };
}

function notePrefix(folder: string): string {
  return folder === "" ? "succession/" : `${folder}/succession/`;
}

async function* asJson(value: object): AsyncGenerator<Uint8Array, void, undefined> {
  yield Buffer.from(`${JSON.stringify(value)}\n`);
}
