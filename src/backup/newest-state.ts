/** Gives one answer to "what is the newest state of this cluster", from its archive and its backups together. Pure. */
import { type Continued, type LeftBehind, isContinuedAt } from "./succession.ts";

/** The last state of a history that has no successor in its own folder. */
export interface Candidate extends LeftBehind {
  /** A note says that a later cluster did not get this state. */
  readonly isLeftBehind?: boolean;
  readonly beganEmpty?: boolean;
}

/** What a search has found in one folder. Only `chooseNewest` can tell what it means. Optional fields are new in 0.5.0. */
export interface Findings {
  /** Null if the folder has no files of an earlier cluster, or has several candidates. */
  readonly newest: LeftBehind | null;
  /** The other clusters whose data was continued, according to the notes in the folder. */
  readonly continued: Continued;
  /** Empty if every history has a successor or was dismissed. */
  readonly candidates?: readonly Candidate[];
  /** A sentence about each thing that the search has passed over, although it may have later data. */
  readonly skipped?: readonly string[];
}

export type Choice = { readonly skipped: readonly string[] } & (
  | { readonly kind: "nothing" }
  | { readonly kind: "found"; readonly newest: LeftBehind }
  /** Unrelated histories, between which a person has to choose. The highest revision is first. */
  | { readonly kind: "unclear"; readonly candidates: readonly LeftBehind[] }
);

export function chooseNewest(folders: readonly Findings[]): Choice {
  const skipped = folders.flatMap((folder) => folder.skipped ?? []);
  const isContinued = (state: Candidate): boolean =>
    folders
      .filter((folder) => !candidatesOf(folder).includes(state))
      .some(({ continued }) => isContinuedAt(continued, state.clusterID, Date.parse(state.time)));
  const all = folders.flatMap(candidatesOf);
  const open = newestOfEach(all).filter((state) => !isContinued(state));
  // An open state of a cluster that a note names is later than that note, so the cluster has gone on beside its successor.
  const hasGoneOn = ({ clusterID }: Candidate): boolean =>
    folders.some(({ continued }) => continued.some((each) => each.clusterID === clusterID));
  const unsucceeded = open.filter(
    (state) => hasGoneOn(state) || !open.some((next) => succeeds(next, state, all)),
  );
  // If the files of a successor are gone, its predecessor is the best that is left.
  const [newest, ...others] =
    [unsucceeded, newestOfEach(all)].find(({ length }) => length > 0) ??
    newestOfEach(folders.flatMap((folder) => folder.newest ?? []));
  if (newest === undefined) return { kind: "nothing", skipped };
  return others.length === 0
    ? { kind: "found", newest: plain(newest), skipped }
    : { kind: "unclear", candidates: [newest, ...others].map(plain), skipped };
}

/**
 * Returns the newest state of each history, the highest revision first. Within one history, the revision decides and no clock
 * does. At the same revision the archive wins, because it may have later changes of users and leases.
 */
export function newestOfEach<State extends LeftBehind>(states: readonly State[]): State[] {
  const isArchived = ({ key }: State): number => Number(key === undefined);
  const sorted = states.toSorted(
    (a, b) => b.revision - a.revision || isArchived(b) - isArchived(a),
  );
  // Two states of one archive are different histories, even if they have the same ID. A backup may then be from either.
  const hasTwin = (state: State): boolean =>
    states.filter((each) => each.clusterID === state.clusterID && isArchived(each)).length > 1;
  const contains = (higher: State, state: State): boolean =>
    higher.clusterID === state.clusterID && !(isArchived(state) && hasTwin(state));
  const kept: State[] = [];
  for (const state of sorted) if (!kept.some((higher) => contains(higher, state))) kept.push(state);
  return kept;
}

function candidatesOf({ candidates, newest }: Findings): readonly Candidate[] {
  return candidates ?? (newest === null ? [] : [newest]);
}

/** Without a note, a later cluster in the other folder counts as the successor, as it does within one folder. */
function succeeds(next: Candidate, state: Candidate, all: readonly Candidate[]): boolean {
  const reportsOf = ({ clusterID }: Candidate): readonly Candidate[] =>
    all.filter((each) => each.clusterID === clusterID);
  const foldersOf = (each: Candidate): boolean[] =>
    reportsOf(each).map(({ key }) => key === undefined);
  return (
    !foldersOf(next).some((folder) => foldersOf(state).includes(folder)) &&
    !reportsOf(state).some(({ isLeftBehind }) => isLeftBehind === true) &&
    !reportsOf(next).some(({ beganEmpty }) => beganEmpty === true) &&
    next.revision >= state.revision &&
    Date.parse(next.time) > Date.parse(state.time)
  );
}

function plain({ isLeftBehind: _noted, beganEmpty: _empty, ...state }: Candidate): LeftBehind {
  return state;
}
