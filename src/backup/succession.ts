/**
 * Decides what has become of each cluster whose data is in one folder, which is an archive or a folder of backups. Pure.
 *
 * A cluster that finds the data of others in its folder leaves a note about each of them. A note is about the earlier cluster, so
 * it outlasts the files of the cluster that wrote it. Without a note, the next cluster counts as the successor, unless it began
 * empty or the revision fell. A successor only decides which state is the newest. No state is deleted because it has one.
 */
import { isDismissed } from "../api/dismissal.ts";
import type { Waiver } from "../base/copies.ts";
import { timeText } from "../base/time-text.ts";
import { SKEW_MS_MAX } from "./archiver/clocks.ts";

/** How long members may take to stop after their cluster was replaced, including a difference between clocks. */
const STOP_MS_MAX = 600_000;

export type Continued = readonly { readonly clusterID: string; readonly time: string }[];

/** What is known about the origin of a cluster's data. IDs are hexadecimal. */
export interface Lineage {
  /** Whether the cluster has no data from any cluster besides those below. */
  readonly isComplete?: boolean;
  /** The IDs that the cluster had before it was restored or recovered in place. */
  readonly replaced?: readonly string[];
  /** The clusters that this one continues, and from when. Since 0.6.0, this includes `replaced`. All may still be running. */
  readonly restoredFrom?: Continued;
  /** The data that the user no longer needs: see `isDismissed`. */
  readonly dismissed?: readonly string[];
}

/** A backup, or a period of an archive that can be restored. Lists of periods have the oldest first. */
export interface Period {
  /** The cluster's ID, or in an archive the name of its history. */
  readonly name: string;
  readonly clusterId: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly firstRevision: number;
  readonly revision: number;
  /** The key of a backup. */
  readonly key?: string;
  /** The size of the backup, or of the whole history. */
  readonly storedBytes?: number;
  /** Whether the cluster is known to have started without any data. */
  readonly beganEmpty?: boolean;
  /** Set if the history goes on in files that cannot be restored: when the last was written, by the clock of the store. */
  readonly unreadableUntilMs?: number;
}

/**
 * - "replaced": its last state may be deleted, because a person has dismissed it or an earlier release has noted so.
 * - "restored": it has a successor, so it is neither the newest nor worth a warning. Its last state is kept.
 * - "open": no cluster has continued its data. Its last state is kept.
 */
export type Fate = "replaced" | "restored" | "open";

/** A note is void if the cluster has a later state than the one that the note is about. */
export interface Note {
  readonly name: string;
  readonly fate: Fate;
  readonly untilMs: number;
  /** The revision of a dismissed state. Absent in the notes of 0.4.0. */
  readonly revision?: number;
  /** When the note was written, by the clock of the store. Absent if that is unknown. */
  readonly storedMs?: number;
}

/** What a folder contains. */
export interface Succession<Each extends Period = Period> {
  readonly periods: readonly Each[];
  /** The histories of which nothing can be restored. Their times are those of the store, and their revisions are 0. */
  readonly unreadable?: readonly Each[];
  readonly notes: readonly Note[];
}

/** The last state of a cluster whose data another cluster in the same folder did not get. */
export interface LeftBehind {
  readonly clusterID: string;
  /** RFC 3339, with milliseconds, so that a restore to this time includes the last write. */
  readonly time: string;
  readonly revision: number;
  /** The key of its newest backup. Absent in an archive. */
  readonly key?: string;
  /** The size of that backup, or of the history's files in an archive. Absent before 0.5.0. */
  readonly storedBytes?: number;
  /** True if a dismissal names the cluster, but was used up by an earlier state. */
  readonly afterDismissal?: boolean;
}

/** How many clusters fit into a status. Older ones appear once the others are dealt with. */
export const REPORTED_MAX = 10;

/** Returns the last period of each cluster with this fate, the oldest first. */
export function endsWith<Each extends Period>(fate: Fate, folder: Succession<Each>): Each[] {
  return lastOfEachName(folder.periods).filter((last) => fateOf(last, folder) === fate);
}

/** Returns the last period of each history, including those that cannot be read. */
export function endsOf<Each extends Period>({
  periods,
  unreadable = [],
}: Succession<Each>): Each[] {
  return [...lastOfEachName(periods), ...unreadable];
}

/** Returns the notes that the cluster with the name `own` has to add. */
export function planNotes(folder: Succession, own: string, lineage: Lineage): Note[] {
  const declared = [
    ...planDismissals(folder, own, lineage),
    ...planSuccessions(folder, own, lineage),
  ];
  const notes = [...folder.notes, ...declared];
  const { periods } = folder;
  const { isComplete = false } = lineage;
  const ownStart = periods.findIndex(({ name }) => name === own);
  const isEarlier = (last: Period): boolean =>
    ownStart < 0 ? isComplete : periods.indexOf(last) < ownStart;
  // With a complete lineage, a higher revision does not make this cluster the successor of another one.
  const successors = isComplete ? periods.filter(({ name }) => name !== own) : periods;
  const newlyOpen = endsWith("open", { periods: successors, notes })
    .filter((last) => isEarlier(last) && !isNoted(last, notes))
    .map(({ name, toMs }): Note => ({ name, fate: "open", untilMs: toMs }));
  return [...declared, ...newlyOpen];
}

/** Returns a note for each dismissal that has none yet. A dismissal is noted once, so it never moves on to a later state. */
export function planDismissals(folder: Succession, own: string, lineage: Lineage): Note[] {
  const { dismissed = [] } = lineage;
  const predecessors = predecessorsOf(folder, own, lineage);
  const earlier = folder.notes.filter(({ fate }) => fate === "replaced");
  const timed = dismissed.filter((dismissal) => dismissal.includes("@"));
  // An ID alone means the state that is found first. It never means an original that has gone on beside this copy of it.
  const isMeantById = ({ clusterId, toMs }: Period): boolean =>
    !earlier.some(({ name }) => name.split("-")[0] === clusterId) &&
    (!predecessors.some(({ clusterID }) => clusterID === clusterId) ||
      isContinuedAt(predecessors, clusterId, toMs));
  return endsOf(folder).flatMap((last): Note[] => {
    const { name, clusterId, toMs, revision, unreadableUntilMs = toMs } = last;
    const dismissals = isMeantById(last) ? dismissed : timed;
    const namedMs = [unreadableUntilMs, toMs]
      .map(Math.floor)
      .find((ms) => isDismissed(dismissals, clusterId, ms));
    if (name === own || namedMs === undefined || isGivenUp(last, earlier)) return [];
    const untilMs = Math.max(namedMs, Math.floor(toMs));
    const isUsedUp = earlier.some((note) => note.name === name && note.untilMs === untilMs);
    return isUsedUp ? [] : [{ name, fate: "replaced", untilMs, revision }];
  });
}

/**
 * Returns the missing notes about the predecessors that the lineage names. A predecessor gets a note even if it has no data here.
 * After a disaster, `continuedIn` passes that note on to the other folder, which may have its data.
 */
function planSuccessions(folder: Succession, own: string, lineage: Lineage): Note[] {
  return predecessorsOf(folder, own, lineage).flatMap(({ clusterID, time }) => {
    const untilMs = Date.parse(time);
    const histories = endsOf(folder).filter((last) => last.clusterId === clusterID);
    const hasNote = (name: string): boolean =>
      folder.notes.some(
        (note) => note.name === name && note.fate !== "open" && note.untilMs >= untilMs,
      );
    return [...new Set([clusterID, ...histories.map(({ name }) => name)])]
      .filter((name) => name !== own && !hasNote(name))
      .map((name): Note => ({ name, fate: "restored", untilMs }));
  });
}

/**
 * Returns each predecessor with the time up to which this cluster continues it. That time never advances, because even a cluster
 * that was replaced can go on: this one may have begun as a copy of its volumes, and so had the same ID.
 */
function predecessorsOf({ periods, notes }: Succession, own: string, lineage: Lineage): Continued {
  const { replaced = [], restoredFrom = [] } = lineage;
  const timed = restoredFrom.map(({ clusterID, time }) => ({
    clusterID,
    time: replaced.includes(clusterID) ? timeText(Date.parse(time) + STOP_MS_MAX) : time,
  }));
  // Operators before 0.6.0 recorded no time. This cluster's first period stands in, until a note outlasts that period.
  const ownStartMs = periods.find(({ name }) => name === own)?.fromMs;
  const untimed = replaced
    .filter((id) => !restoredFrom.some(({ clusterID }) => clusterID === id))
    .map((clusterID) => {
      const noted = notes.filter(
        ({ name, fate }) => fate === "restored" && name.split("-")[0] === clusterID,
      );
      const untilMs = noted.length > 0 ? Math.max(...noted.map((it) => it.untilMs)) : ownStartMs;
      return untilMs === undefined ? [] : { clusterID, time: new Date(untilMs).toISOString() };
    });
  return [...timed, ...untimed.flat()];
}

/** Returns the latest clusters whose data was continued according to the notes, for the lineage of a cluster that is restored. */
export function continuedIn(notes: readonly Note[]): Continued {
  const oldestFirst = notes
    .filter(({ fate }) => fate !== "open")
    // The reader allows for the difference between two clocks, which must not extend a dismissal to later states.
    .map((note) =>
      note.revision === undefined ? note : { ...note, untilMs: note.untilMs - SKEW_MS_MAX },
    )
    .toSorted((a, b) => a.untilMs - b.untilMs);
  return lastOfEachName(oldestFirst)
    .filter(({ name }) => !name.includes("-"))
    .slice(-REPORTED_MAX)
    .map(({ name, untilMs }) => ({ clusterID: name, time: timeText(untilMs) }));
}

/** Whether the list says that the state of this cluster at `toMs` has a successor. */
export function isContinuedAt(continued: Continued, clusterId: string, toMs: number): boolean {
  return continued.some(
    ({ clusterID, time }) => clusterID === clusterId && toMs <= Date.parse(time) + SKEW_MS_MAX,
  );
}

/** Returns the last period of each other cluster that a restore of the newest state could choose instead of `own`. */
export function leftBehindBy<Each extends Period>(folder: Succession<Each>, own: string): Each[] {
  const open = endsWith("open", folder);
  // Until this cluster has a period, and once it has a successor, the newest other cluster is open for a good reason.
  const isOwnOpen = open.some(({ name }) => name === own);
  return open
    .filter((last) => last.name !== own && (isOwnOpen || isNoted(last, folder.notes)))
    .slice(-REPORTED_MAX);
}

export function isNoted({ name }: Period, notes: readonly Note[]): boolean {
  return notes.some((note) => note.name === name);
}

/** Returns the dismissal of the history that ends with `last`, or null if there is none or the history has gone beyond it. */
export function waiverOf(last: Period, notes: readonly Note[]): Waiver | null {
  const { name, toMs, revision, unreadableUntilMs } = last;
  for (const note of notes) {
    // A later state can have an earlier time if a clock was wrong, so the revision must not have risen either.
    if (note.name !== name || note.fate !== "replaced" || revision > (note.revision ?? revision))
      continue;
    // Of files that cannot be read, only the store's time is known. An interrupted deletion leaves such files.
    const upTo =
      unreadableUntilMs === undefined ? note.untilMs : Math.max(note.untilMs, note.storedMs ?? 0);
    const end = Math.floor(unreadableUntilMs ?? toMs);
    if (end <= upTo) return { upTo, end };
  }
  return null;
}

/** `last` is the last period of its cluster. */
export function fateOf(last: Period, { periods, notes }: Succession): Fate {
  if (isGivenUp(last, notes)) return "replaced";
  const isContinued = ({ name, fate, untilMs }: Note): boolean =>
    name === last.name && fate === "restored" && last.toMs <= untilMs + SKEW_MS_MAX;
  if (isNoted(last, notes) || !periods.includes(last))
    return notes.some(isContinued) ? "restored" : "open";
  // A cluster that was running at the same time is no successor.
  const next = periods
    .slice(periods.indexOf(last) + 1)
    .find(
      ({ clusterId, fromMs }) => clusterId === last.clusterId || fromMs >= last.toMs - SKEW_MS_MAX,
    );
  const isSuccessor =
    next !== undefined && next.beganEmpty !== true && next.firstRevision >= last.revision;
  return isSuccessor ? "restored" : "open";
}

function isGivenUp(last: Period, notes: readonly Note[]): boolean {
  return waiverOf(last, notes) !== null;
}

function lastOfEachName<Each extends { readonly name: string }>(items: readonly Each[]): Each[] {
  const lastByName = new Map(items.map((item) => [item.name, item]));
  return items.filter((item) => lastByName.get(item.name) === item);
}
