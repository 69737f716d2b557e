/**
 * Names the objects of an archive, so that a listing shows what the archive contains:
 *
 * ```
 * PATH/CLUSTER/HISTORY/origin.json                         the cluster that the log belongs to, and whether it began empty
 * PATH/CLUSTER/HISTORY/base/INDEX-UID/snapshot.db.gz       a snapshot that contains the log up to this entry
 * PATH/CLUSTER/HISTORY/base/INDEX-UID/manifest.json        written last: if it exists, the snapshot is complete
 * PATH/CLUSTER/HISTORY/log/FIRST-LAST.qlog                 a segment, or part of the log: see src/archive/segment.ts
 * PATH/CLUSTER/HISTORY/tail/INDEX-TIME[-UID].qlog          a tail: the cluster stayed idle after this entry until TIME
 * PATH/CLUSTER/HISTORY/proof/TIME-UID.json                 a proof: a test restore was compared with the cluster
 * PATH/CLUSTER/succession/                                 what has become of each history: see ../succession-notes.ts
 * ```
 *
 * No key is written twice, since a bucket with a retention policy rejects that. Earlier releases overwrote HISTORY/tail.qlog and
 * HISTORY/proved.json instead. Those files are still read, whereas earlier releases ignore the folders `tail` and `proof`.
 *
 * A history is the log of one cluster, and HISTORY is the id of that cluster. A restored cluster has another id. If a cluster's
 * log goes back because its members got older disks, the log continues in a new history: HISTORY is then the id followed by
 * `-2`, then `-3`, and so on. In the functions below, `history` is the whole path PATH/CLUSTER/HISTORY.
 */
import {
  hex16,
  type IndexRange,
  parseSegmentName,
  segmentName,
  TAIL_NAME,
} from "../../archive/segment-names.ts";
import { backupFolder, partsOf } from "../layout.ts";

/** A file of a snapshot (a base) in the archive. */
export interface BaseName {
  readonly kind: "base";
  /** The index of the last entry in the snapshot. */
  readonly index: number;
  readonly folder: string;
  readonly file: string;
}

export type ArchiveName =
  | BaseName
  | ({ readonly kind: "segment" } & IndexRange)
  /** `index` is 0 for the tail of an earlier release, whose name does not include the index. */
  | { readonly kind: "tail"; readonly index: number }
  | { readonly kind: "origin" | "proof" | "other" };

const BASE_FOLDER_PATTERN = /^base\/([0-9a-f]{16})-[^/]+$/;
const ORIGIN_FILE = "origin.json";
const TAIL_PATTERN = /^tail\/([0-9a-f]{16})-[0-9a-f-]+\.qlog$/;
const PROOF_PATTERN = /^(proved|proof\/[^/]+)\.json$/;
const HISTORY_PATTERN = /^([0-9a-f]+)(?:-(\d+))?$/;

/** Returns the folder of a cluster's archive. */
export function archiveFolder(path: string | null, cluster: string): string {
  return [...partsOf(path), cluster].join("/");
}

export function originKey(history: string): string {
  return `${history}/${ORIGIN_FILE}`;
}

/**
 * Parses the name of a history's folder. Returns null for any other folder, such as another archive that lies inside this one.
 */
export function parseHistoryName(
  name: string,
): { readonly clusterId: string; readonly number: number } | null {
  const [, clusterId, number = "1"] = HISTORY_PATTERN.exec(name) ?? [];
  return clusterId === undefined ? null : { clusterId, number: Number(number) };
}

export function tailKey(history: string, index: number, unixMs: number, uid = ""): string {
  return `${history}/tail/${hex16(index)}-${hex16(unixMs)}${uid === "" ? "" : `-${uid}`}.qlog`;
}

export function proofKey(history: string, unixMs: number, uid: string): string {
  return `${history}/proof/${hex16(unixMs)}-${uid}.json`;
}

/** Returns a prefix that matches only the keys of proofs: those in `proof/`, and the `proved.json` of earlier releases. */
export function proofPrefix(history: string): string {
  return `${history}/pro`;
}

export function segmentKey(history: string, range: IndexRange): string {
  return `${history}/log/${segmentName(range)}`;
}

export function baseFolder(history: string, index: number, uid: string): string {
  return backupFolder(`${history}/base`, hex16(index), uid);
}

/** Returns which kind of object the key `history`/`pathInHistory` names. */
export function parseArchiveKey(history: string, pathInHistory: string): ArchiveName {
  if (pathInHistory === ORIGIN_FILE) return { kind: "origin" };
  const tailIndexHex = pathInHistory === TAIL_NAME ? "0" : TAIL_PATTERN.exec(pathInHistory)?.[1];
  if (tailIndexHex !== undefined) return { kind: "tail", index: Number(`0x${tailIndexHex}`) };
  if (PROOF_PATTERN.test(pathInHistory)) return { kind: "proof" };
  const slash = pathInHistory.lastIndexOf("/");
  const [folder, file] = [pathInHistory.slice(0, slash), pathInHistory.slice(slash + 1)];
  const range = folder === "log" ? parseSegmentName(file) : null;
  if (range !== null) return { kind: "segment", ...range };
  const baseIndexHex = BASE_FOLDER_PATTERN.exec(folder)?.[1];
  if (baseIndexHex === undefined) return { kind: "other" };
  return { kind: "base", index: Number(`0x${baseIndexHex}`), folder: `${history}/${folder}`, file };
}

/** Returns the folder PATH/CLUSTER of the archive that has this key, or null if no archiver writes such a key. */
export function archiveOfKey(key: string): string | null {
  const parts = key.split("/");
  // A file lies one to three levels below its history, and a history lies below the cluster's folder.
  const historyAt = [2, 3, 4]
    .map((depth) => parts.length - depth)
    .find(
      (at) =>
        at > 0 &&
        parseHistoryName(parts[at] ?? "") !== null &&
        parseArchiveKey("", parts.slice(at + 1).join("/")).kind !== "other",
    );
  return historyAt === undefined ? null : parts.slice(0, historyAt).join("/");
}
