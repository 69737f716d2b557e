/** Builds the inventory of an archive from a listing of its object store. */
import { type IndexRange, missingBetween } from "../../archive/segment-names.ts";
import { manifestKey } from "../layout.ts";
import type { ObjectInfo, ObjectStore } from "../store.ts";
import { parseArchiveKey, parseHistoryName } from "./layout.ts";

export type StoredFile = Pick<ObjectInfo, "key" | "modifiedMs">;

/** A segment without entries, whose marks record how long the cluster stayed idle after the last entry. */
export interface StoredTail extends StoredFile {
  /** The last entry of the log when the tail was written; 0 if the name does not tell it. */
  readonly index: number;
}

export interface StoredSegment extends IndexRange {
  readonly bytes: number;
}

/** A snapshot on top of which a restore applies the archived log. */
export interface StoredBase {
  /** The index of the last entry in the snapshot. */
  readonly index: number;
  readonly folder: string;
  /** Keys of its files. */
  readonly keys: readonly string[];
  /** Whether its manifest exists, which is the file that is written last. */
  readonly isComplete: boolean;
  /** When its last file was written, by the clock of the object store; null if that is unknown. */
  readonly modifiedMs: number | null;
}

/** The archived log of one cluster, with its snapshots. Each history has a folder in the archive. */
export interface History {
  /** Key of its folder. */
  readonly folder: string;
  /** Hexadecimal. */
  readonly clusterId: string;
  /**
   * Numbers the histories with this cluster id, from 1. A cluster gets another history if its log goes back, because its
   * members got older disks.
   */
  readonly number: number;
  /** When it was last written, by the clock of the object store; null if that is unknown. */
  readonly modifiedMs: number | null;
  /** Ordered by their first entry. */
  readonly segments: readonly StoredSegment[];
  /** The oldest first. */
  readonly bases: readonly StoredBase[];
  /** Ordered by their entry, and then by their time. */
  readonly tails: readonly StoredTail[];
  /** The oldest first. */
  readonly proofs: readonly StoredFile[];
  /** The keys of all objects, for deleting the history. */
  readonly keys: readonly string[];
  /** The size of all objects. */
  readonly bytes: number;
}

/** A stretch is a part of a history's log in which no entry is missing. */
export interface Stretch extends IndexRange {
  readonly segments: readonly StoredSegment[];
  /** The complete snapshots from which the stretch can be restored: those that end within the stretch, or directly before it. */
  readonly bases: readonly StoredBase[];
}

/**
 * Builds the histories from the objects whose keys begin with `prefix`. `archiveFolder` is the folder that contains all
 * histories, so that folder with a slash is the prefix that reads everything.
 */
export async function readInventory(
  store: ObjectStore,
  archiveFolder: string,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly History[]> {
  const found = new Map<string, HistoryBuilder>();
  for await (const object of store.list(prefix, signal)) {
    const [historyName = "", ...pathInHistory] = object.key
      .slice(archiveFolder.length + 1)
      .split("/");
    const id = parseHistoryName(historyName);
    if (id === null) continue;
    const history =
      found.get(historyName) ??
      new HistoryBuilder({ folder: `${archiveFolder}/${historyName}`, ...id });
    found.set(historyName, history);
    history.add(object, pathInHistory.join("/"));
  }
  return [...found.values()]
    .map((history) => history.build())
    .filter(({ keys }) => keys.length > 0);
}

type HistoryName = Pick<History, "folder" | "clusterId" | "number">;

class HistoryBuilder {
  readonly #name: HistoryName;
  readonly #files: StoredFile[] = [];
  readonly #segments: StoredSegment[] = [];
  readonly #bases = new Map<string, { readonly index: number; readonly files: StoredFile[] }>();
  readonly #tails: StoredTail[] = [];
  readonly #proofs: StoredFile[] = [];
  #bytes = 0;

  constructor(name: HistoryName) {
    this.#name = name;
  }

  add({ key, bytes, modifiedMs }: ObjectInfo, pathInHistory: string): void {
    const parsed = parseArchiveKey(this.#name.folder, pathInHistory);
    // Objects that no archiver has written are ignored, so they are not deleted with the history.
    if (parsed.kind === "other") return;
    const file = { key, modifiedMs };
    this.#files.push(file);
    this.#bytes += bytes;
    if (parsed.kind === "segment")
      this.#segments.push({ first: parsed.first, last: parsed.last, bytes });
    if (parsed.kind === "tail") this.#tails.push({ ...file, index: parsed.index });
    if (parsed.kind === "proof") this.#proofs.push(file);
    if (parsed.kind !== "base") return;
    const base = this.#bases.get(parsed.folder) ?? { index: parsed.index, files: [] };
    this.#bases.set(parsed.folder, base);
    base.files.push(file);
  }

  build(): History {
    const bases = Array.from(this.#bases, ([folder, { index, files }]) => {
      const keys = files.map(({ key }) => key);
      const isComplete = keys.includes(manifestKey(folder));
      return { folder, index, keys, isComplete, modifiedMs: lastModified(files) };
    });
    return {
      ...this.#name,
      modifiedMs: lastModified(this.#files),
      segments: this.#segments.toSorted((a, b) => a.first - b.first),
      bases: bases.toSorted((a, b) => a.index - b.index || byAge(a, b)),
      tails: this.#tails.toSorted((a, b) => a.index - b.index || (a.key < b.key ? -1 : 1)),
      proofs: this.#proofs.toSorted((a, b) => byAge(a, b) || (a.key < b.key ? -1 : 1)),
      keys: this.#files.map(({ key }) => key),
      bytes: this.#bytes,
    };
  }
}

function byAge(a: Pick<StoredFile, "modifiedMs">, b: Pick<StoredFile, "modifiedMs">): number {
  return (a.modifiedMs ?? 0) - (b.modifiedMs ?? 0);
}

function lastModified(files: readonly StoredFile[]): number | null {
  let lastMs = 0;
  for (const { modifiedMs } of files) {
    if (modifiedMs === null) return null;
    lastMs = Math.max(lastMs, modifiedMs);
  }
  return lastMs;
}

/** Splits a history at its gaps into stretches. */
export function stretchesOf({ segments, bases }: History): readonly Stretch[] {
  const [first] = segments;
  if (first === undefined) return [];
  const missing = missingBetween(segments);
  const last = segments.reduce((most, segment) => Math.max(most, segment.last), 0);
  const starts = [first.first, ...missing.map((gap) => gap.last + 1)];
  const ends = [...missing.map((gap) => gap.first - 1), last];
  return starts.map((start, at) => {
    const end = ends[at] ?? last;
    return {
      first: start,
      last: end,
      segments: segments.filter((segment) => segment.first >= start && segment.last <= end),
      // A manifest that is the only file has lost its snapshot.
      bases: bases.filter(
        ({ index, isComplete, keys }) =>
          isComplete && keys.length > 1 && index >= start - 1 && index <= end,
      ),
    };
  });
}
