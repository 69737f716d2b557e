/**
 * Defines the results and errors of a transfer, which is one run of `quorate-operator transfer` in a backup or restore Job. The
 * result is one line of JSON in the container's termination message. That message is all that the operator knows of a finished
 * transfer. The commands of `quorate archive` use the same types. "Store" means the object store that holds the backups.
 */
import { StoreError, type StoreErrorKind } from "../store.ts";
import type { Findings } from "../newest-state.ts";
import type { LeftBehind } from "../succession.ts";

/** Why a transfer failed; also the reason of conditions and events. */
export type FailureReason =
  | "StoreUnreachable"
  | "StoreCredentials"
  | "StoreDenied"
  | "NotFound"
  | "StoreConflict"
  | "StoreFull"
  | "StoreFailed"
  /** The cluster has no quorum, or no member could be read. */
  | "ClusterUnavailable"
  /** A checksum or format is wrong. */
  | "SnapshotDamaged"
  /** The volume has too little space. */
  | "VolumeFull"
  /** The volume contains data that must not be replaced. */
  | "VolumeInUse"
  | "DeadlineExceeded"
  | "Interrupted"
  | "Misconfigured"
  | "Failed";

/** Members whose data was not the most common when a member was chosen for a copy. `time` is RFC 3339. */
export interface Difference {
  readonly time: string;
  readonly members: readonly string[];
}

/** Any result has this field if the transfer has seen a difference, even if it has failed afterward. */
export interface WithDifference {
  readonly difference?: Difference;
}

export interface BackupResult {
  readonly kind: "backup";
  readonly uri: string;
  readonly member: string;
  readonly revision: number;
  readonly clusterId: string;
  readonly serverVersion: string;
  readonly authEnabled: boolean;
  readonly sizeBytes: number;
  readonly storedBytes: number;
  /** SHA-256 of the stored file. */
  readonly sha256: string;
  readonly verified: boolean;
  /** As in the manifest. Absent before 0.5.0, which counts as false. */
  readonly confirmed?: boolean;
  /** The other clusters in the folder whose data this one did not get. Absent if the folder could not be read. */
  readonly leftBehind?: readonly LeftBehind[];
  /** Duration of this attempt. */
  readonly seconds: number;
}

export interface RestoreResult {
  readonly kind: "restore";
  /** Id of the restored cluster, hexadecimal. */
  readonly clusterId: string;
  readonly memberId: string;
  /** The cluster whose data was restored. Null for a file without a manifest, and absent if the source is no file. */
  readonly sourceClusterId?: string | null;
  /**
   * The size of the previous data, which is set aside; 0 if the volume had no member. Absent before 0.5.0, which deletes the
   * previous data of a cluster that follows another one.
   */
  readonly previousBytes?: number;
  /** First revision of the restored cluster. */
  readonly revision: number;
  readonly sizeBytes: number;
  readonly seconds: number;
}

export interface VerifyResult {
  readonly kind: "verify";
  readonly uri: string;
  readonly sizeBytes: number;
  readonly storedBytes: number;
  readonly sha256: string;
  readonly seconds: number;
}

export interface NewestResult extends Findings {
  /**
   * "undecided": the folder has several candidates, and the other folder may tell which is the newest. That is a kind of its own,
   * so that an operator of 0.4.0 cannot take it for an empty folder.
   */
  readonly kind: "newest" | "undecided";
}

export interface DeleteResult {
  readonly kind: "delete";
  /** Number of deleted objects. */
  readonly deleted: number;
}

export interface ExistsResult {
  readonly kind: "exists";
  /** Positions in `--keys`, from 0. The keys themselves would not fit into a termination message. */
  readonly missing: readonly number[];
  /** Positions of the files that exist, but in a tier that a restore cannot read. Absent if there are none. */
  readonly cold?: readonly number[];
}

/** What `archive verify` has read. All of it was intact, or the result would be a failure. */
export interface ArchiveVerifyResult {
  readonly kind: "archiveVerify";
  readonly segments: number;
  /** Number of bases, which are the snapshots on top of which a restore applies the archived log. */
  readonly bases: number;
  /** Size of the archived log. */
  readonly bytes: number;
  /** How many of the files that were read are not encrypted. Present only if a key was given. */
  readonly unencrypted?: number;
  readonly gaps: readonly { readonly from: string; readonly to: string }[];
  readonly seconds: number;
}

export interface ArchiveFetchResult {
  readonly kind: "archiveFetch";
  /** The files for `quorate snapshot restore BASE --log=LOG`. A backup has no log. */
  readonly base: string;
  readonly log?: string;
  readonly bytes: number;
  readonly seconds: number;
}

/** A backup, or the part of an archive that belongs to one cluster ID. Times are RFC 3339, and null if they are unknown. */
export interface ListedSource {
  readonly type: "archive" | "backup";
  readonly cluster: string;
  readonly clusterId: string;
  /** The earliest time that an archive can restore. Null for a backup. */
  readonly from: string | null;
  /** The time and the revision of the newest state. */
  readonly to: string | null;
  readonly revision: number | null;
  readonly gaps: ArchiveVerifyResult["gaps"];
  /** Selects the newest state in `archive fetch` and in `kubectl quorate restore`. */
  readonly flags: readonly string[];
  /** The size of the backup, or of the history's files. */
  readonly storedBytes: number;
  /** For a history that the archiver keeps beyond its window: the value of `archive run --dismiss` that lets it expire. */
  readonly dismissal?: string;
  /** Why a restore may fail; null if no reason is known. */
  readonly problem: string | null;
}

export interface ListResult {
  readonly kind: "list";
  /** The newest first. */
  readonly sources: readonly ListedSource[];
  /** A message for each backup that is incomplete or damaged. */
  readonly broken: readonly string[];
}

/** The restored archive had the same data as the cluster at this revision. */
export interface ArchiveProveResult {
  readonly kind: "archiveProve";
  readonly revision: number;
  readonly hash: number;
  readonly seconds: number;
}

export interface TransferFailure {
  readonly kind: "failure";
  readonly reason: FailureReason;
  readonly message: string;
}

export type TransferResult = WithDifference &
  (
    | BackupResult
    | RestoreResult
    | VerifyResult
    | NewestResult
    | DeleteResult
    | ExistsResult
    | ArchiveVerifyResult
    | ArchiveFetchResult
    | ArchiveProveResult
    | ListResult
    | TransferFailure
  );

/** Kubernetes truncates termination messages after 4096 bytes, which would break the JSON. */
const TERMINATION_BYTES_MAX = 4_000;
const MESSAGE_BYTES_MAX = 3_000;

export function encodeResult(result: TransferResult): string {
  if (result.kind === "backup") return encodeBackup(result);
  if ("continued" in result) return encodeNewest(result);
  if (result.kind !== "failure") return JSON.stringify(result);
  const message = truncateForJson(result.message, MESSAGE_BYTES_MAX);
  return JSON.stringify({ ...result, message });
}

/** Leaves out the oldest clusters that were left behind if their keys do not fit. They appear once the others are dealt with. */
function encodeBackup(result: BackupResult): string {
  const text = JSON.stringify(result);
  const [, ...leftBehind] = result.leftBehind ?? [];
  const isFinal = Buffer.byteLength(text) <= MESSAGE_BYTES_MAX || leftBehind.length === 0;
  return isFinal ? text : encodeBackup({ ...result, leftBehind });
}

/** Leaves out what was skipped if it does not fit, but says so. Without all candidates, the search has failed. */
function encodeNewest(result: NewestResult): string {
  const { skipped = [], candidates = [] } = result;
  for (let count = skipped.length; count >= 0; count--) {
    const rest = `${skipped.length - count} more were skipped, which 'quorate archive list' shows`;
    const shortened = count < skipped.length ? { skipped: [...skipped.slice(0, count), rest] } : {};
    const text = JSON.stringify({ ...result, ...shortened });
    if (Buffer.byteLength(text) <= TERMINATION_BYTES_MAX) return text;
  }
  const message = `the folder ends with ${candidates.length} unrelated clusters, which 'quorate archive list' shows`;
  return JSON.stringify({ kind: "failure", reason: "NotFound", message });
}

/** Shortens a text whose JSON exceeds `bytesMax`. Assumes the worst case, in which each character takes six bytes (`\u0000`). */
function truncateForJson(text: string, bytesMax: number): string {
  return Buffer.byteLength(JSON.stringify(text)) <= bytesMax
    ? text
    : `${text.slice(0, bytesMax / 6)}…`;
}

/** Parses a termination message. Returns null if it is not a result: the transfer was killed, evicted, or out of memory. */
export function decodeResult(text: string): TransferResult | null {
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed !== "object" || parsed === null || !("kind" in parsed)) return null;
    return KINDS.has(String(parsed.kind)) ? (parsed as TransferResult) : null;
  } catch {
    return null;
  }
}

const KINDS: ReadonlySet<string> = new Set([
  "backup",
  "restore",
  "verify",
  "newest",
  "undecided",
  "delete",
  "exists",
  "archiveVerify",
  "archiveFetch",
  "archiveProve",
  "list",
  "failure",
]);

export class TransferError extends Error {
  override readonly name = "TransferError";
  readonly reason: FailureReason;

  constructor(reason: FailureReason, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.reason = reason;
  }
}

const REASON_BY_STORE_ERROR: Readonly<Record<StoreErrorKind, FailureReason>> = {
  unreachable: "StoreUnreachable",
  credentials: "StoreCredentials",
  denied: "StoreDenied",
  immutable: "StoreDenied",
  notFound: "NotFound",
  conflict: "StoreConflict",
  invalid: "Misconfigured",
  cold: "Misconfigured",
  full: "StoreFull",
  aborted: "Interrupted",
  failed: "StoreFailed",
};

/** Turns any thrown value into a failure. */
export function toFailure(thrown: unknown): TransferFailure {
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  if (thrown instanceof TransferError) return { kind: "failure", reason: thrown.reason, message };
  if (thrown instanceof StoreError)
    return { kind: "failure", reason: REASON_BY_STORE_ERROR[thrown.kind], message };
  return { kind: "failure", reason: "Failed", message };
}

/** Reasons for which a retry cannot help. */
const PERMANENT: ReadonlySet<FailureReason> = new Set([
  "Misconfigured",
  "StoreConflict",
  "VolumeInUse",
]);
/**
 * Reasons that are permanent only for commands that read a backup. Such a command reports damage only after it has fetched the
 * file a second time (`verify.ts`), so a retry of the Job would only keep a stopped cluster waiting.
 */
const PERMANENT_FOR_READERS: ReadonlySet<FailureReason> = new Set(["NotFound", "SnapshotDamaged"]);
const READERS: ReadonlySet<string> = new Set([
  "restore",
  "restore-copy",
  "restore-set-aside",
  "replace",
  "verify",
  "newest-archived",
  "newest-backup",
]);

const EXIT_FAILURE = 1;
/** Exit code of permanent failures. The failure policy of the Jobs does not retry after it. */
export const EXIT_PERMANENT = 2;

/** Returns the exit code for a result. `command` is the argument after "transfer". */
export function exitCodeOf(result: TransferResult, command: string): number {
  if (result.kind !== "failure") return 0;
  const isPermanent =
    PERMANENT.has(result.reason) ||
    (READERS.has(command) && PERMANENT_FOR_READERS.has(result.reason));
  return isPermanent ? EXIT_PERMANENT : EXIT_FAILURE;
}

export function misconfigured(reason: string): never {
  throw new TransferError("Misconfigured", reason);
}
