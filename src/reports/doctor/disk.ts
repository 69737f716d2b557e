/** Implements `doctor --disk`, which judges a disk before a member is installed on it, by writing to it as the WAL does. */
import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, open, statfs, unlink } from "node:fs/promises";
import { join } from "node:path";
import { size } from "../../base/columns.ts";
import { codeOf, QuorateError } from "../../base/errors.ts";
import { span } from "../../base/time-text.ts";
import type { Finding } from "../doctor-report.ts";
import { printable, type Report } from "../report.ts";
import { WRITE_PROBLEM_MS, WRITE_WARNING_MS } from "./disk-limits.ts";
import { okFinding } from "./judge.ts";
import { counted } from "./words.ts";

const MIB = 1024 * 1024;
const BLOCK_BYTES = 4096;
/**
 * Large writes measure the throughput, and small ones the latency. Each measurement ends after `writes` writes or `ms`
 * milliseconds, whichever comes first.
 */
const LARGE_WRITES_BOUND = { writes: 32, ms: 2_000 };
const SMALL_WRITES_BOUND = { writes: 2_000, ms: 5_000 };
const BYTES_PER_SECOND_MIN = 10 * MIB;
/** The free space that the default quota needs: see docs/disk-space.md. */
const FREE_BYTES_MIN = 5 * 1024 * MIB;
/** The free space without which the test does not run. Far more than it writes, since a running member may use the same disk. */
const TEST_FREE_BYTES_MIN = 256 * MIB;
/** The file systems that are unfit for a member, by their type in statfs(2) on Linux. */
const FILE_SYSTEMS: ReadonlyMap<number, DiskFigures["storage"]> = new Map([
  [0x01021994, "memory"], // tmpfs
  [0x858458f6, "memory"], // ramfs
  [0x6969, "network"], // NFS
  [0xff534d42, "network"], // CIFS
  [0xfe534d42, "network"], // SMB2
]);

export interface DiskFigures {
  readonly storage: "memory" | "network" | "other";
  readonly freeBytes: number;
  /** The number of durable writes of 4 KiB that were made, one after the other. The next three fields are their durations. */
  readonly writes: number;
  readonly medianMs: number;
  readonly percentile99Ms: number;
  readonly worstMs: number;
  /** The throughput of durable writes of 1 MiB. */
  readonly bytesPerSecond: number;
}

export interface DiskDiagnosis extends Report {
  readonly disk: DiskFigures;
  readonly findings: readonly Finding[];
}

/** Throws a "configuration" error if the directory cannot be written. */
export async function diagnoseDisk(directory: string, signal: AbortSignal): Promise<DiskDiagnosis> {
  try {
    const disk = await measure(directory, signal);
    return { disk, findings: judgeDisk(disk), gaps: [] };
  } catch (error) {
    const code = codeOf(error);
    if (code === null || error instanceof QuorateError || signal.aborted) throw error;
    const message = `--disk=${printable(directory)} cannot be written (${code}): name a directory that exists and has space`;
    throw new QuorateError("configuration", message, error);
  }
}

async function measure(directory: string, signal: AbortSignal): Promise<DiskFigures> {
  const stats = await statfs(directory);
  const freeBytes = stats.bavail * stats.frsize;
  if (freeBytes < TEST_FREE_BYTES_MIN) {
    const message = `--disk=${printable(directory)} has only ${size(freeBytes)} free: the test needs ${size(TEST_FREE_BYTES_MIN)}`;
    throw new QuorateError("configuration", message);
  }
  const { O_WRONLY, O_CREAT, O_EXCL, O_DSYNC } = constants;
  const path = join(directory, `.quorate-doctor-${randomBytes(8).toString("hex")}`);
  await using file = await open(path, O_WRONLY | O_CREAT | O_EXCL | O_DSYNC, 0o600);
  // Without a name, the file goes away even if this process is killed.
  await unlink(path);
  // Random bytes, since a file system may compress or skip zeros.
  const largeWriteMs = await timeWrites(
    file,
    randomBytes(MIB),
    LARGE_WRITES_BOUND,
    Number.POSITIVE_INFINITY,
    signal,
  );
  const fileBytes = largeWriteMs.length * MIB;
  // The small writes overwrite existing blocks, as the WAL does. That needs no commit of the file system's journal.
  const smallWriteMs = await timeWrites(
    file,
    randomBytes(BLOCK_BYTES),
    SMALL_WRITES_BOUND,
    fileBytes,
    signal,
  );
  const sorted = smallWriteMs.toSorted((a, b) => a - b);
  const quantile = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
  return {
    storage: FILE_SYSTEMS.get(stats.type) ?? "other",
    freeBytes,
    writes: smallWriteMs.length,
    medianMs: quantile(0.5),
    percentile99Ms: quantile(0.99),
    worstMs: quantile(1),
    bytesPerSecond: Math.round((1000 * fileBytes) / largeWriteMs.reduce((a, b) => a + b)),
  };
}

/** Writes `bytes` repeatedly, and returns the duration of each write. The position wraps around to 0 at `fileBytes`. */
async function timeWrites(
  file: FileHandle,
  bytes: Buffer,
  bound: { readonly writes: number; readonly ms: number },
  fileBytes: number,
  signal: AbortSignal,
): Promise<number[]> {
  const times: number[] = [];
  const endMs = performance.now() + bound.ms;
  do {
    signal.throwIfAborted();
    const startedMs = performance.now();
    await file.write(bytes, 0, bytes.length, (times.length * bytes.length) % fileBytes);
    times.push(performance.now() - startedMs);
  } while (times.length < bound.writes && performance.now() < endMs);
  return times;
}

export function judgeDisk(disk: DiskFigures): Finding[] {
  const { storage, freeBytes, writes, medianMs, percentile99Ms, worstMs, bytesPerSecond } = disk;
  const findings: Finding[] = [];
  const add = (found: Omit<Finding, "member" | "unixMs" | "isOngoing">): void =>
    void findings.push({ ...found, member: null, unixMs: null, isOngoing: true });
  const remedy = "Use a local SSD, or a volume with more IOPS, that nothing else writes to.";
  if (storage === "memory") {
    const cause = "The directory is in memory, not on a disk.";
    const effect = "A reboot loses the member's data.";
    add({ severity: "problem", kind: "volatileDisk", cause, effect, remedy });
  }
  const latency = `A durable write takes ${span(medianMs)}, and 99% take at most ${span(percentile99Ms)}; the slowest of ${counted(writes, "write")} took ${span(worstMs)}.`;
  const isSlow = percentile99Ms > WRITE_WARNING_MS;
  if (isSlow) {
    const severity = percentile99Ms > WRITE_PROBLEM_MS ? "problem" : "warning";
    const effect = `Every put waits for such a write, which should take at most ${WRITE_WARNING_MS} ms.`;
    add({ severity, kind: "slowDisk", cause: latency, effect, remedy });
  }
  const rate = `Large writes reach ${size(bytesPerSecond)}/s.`;
  if (bytesPerSecond < BYTES_PER_SECOND_MIN) {
    const effect = "Bursts of writes, snapshots, and defragmentation take long.";
    add({ severity: "warning", kind: "slowDisk", cause: rate, effect, remedy });
  }
  if (storage === "network") {
    const cause = "The directory is on a network file system.";
    const effect = "Writes hang whenever its server cannot be reached.";
    add({ severity: "warning", kind: "slowDisk", cause, effect, remedy });
  }
  const free = `${size(freeBytes)} is free.`;
  if (freeBytes < FREE_BYTES_MIN) {
    const effect = `The default quota needs ${size(FREE_BYTES_MIN)}.`;
    const spaceRemedy = "Use a larger disk, or lower --quota-backend-bytes (docs/disk-space.md).";
    add({ severity: "warning", kind: "diskFull", cause: free, effect, remedy: spaceRemedy });
  }
  // The measurements that caused no finding are listed in one last finding, with the severity "ok".
  const fine = [latency, rate, free].filter((text) =>
    findings.every(({ cause }) => cause !== text),
  );
  return fine.length === 0 ? findings : [...findings, okFinding(fine.join(" "))];
}
