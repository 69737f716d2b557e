/**
 * Keeps the evidence that a disk is the one that its member used last. The file `RUNS` lists this member's runs. The file `SEEN`
 * has a sighting of each peer: the newest run (its number and its ID), term, and applied index that the peer has reported.
 *
 * Members send each other their sightings. A disk matches a sighting if it has that run, and has reached that term and index. A
 * disk that does not match is empty or an older copy, so its member has forgotten data. node/replica/disk-identity/DESIGN.md has
 * the rules.
 */
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Leadership, Sighting } from "../../../src/api/gen/peer.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import { randomId } from "../../base/runtime/random.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import { isDiskFull } from "../storage/disk-error.ts";

/** How many run IDs are kept. A peer that has missed more runs than this can compare only the run numbers. */
const IDS_MAX = 64;

/** A run is one lifetime of a member's process. It has a number, and an ID that tells two runs with the same number apart. */
export interface Runs {
  /** How often the member has started. This is the number of the newest run. */
  readonly count: number;
  /** A random id for each of the last runs, oldest first. */
  readonly ids: readonly bigint[];
}

/**
 * The content of the file `SEEN`, whose lines have these numbers:
 *
 * - The first line: the cluster ID, the number of settled runs, their IDs, and then the term, start, and ID of each leadership in
 *   `history`. Earlier releases read only the cluster ID there.
 * - One more line for each sighting: the member ID, run number, run ID, term, and index.
 */
export interface Seen {
  /**
   * The sighting of each peer, by member ID.
   *
   * The map also records that this member is suspended for having forgotten data. It then has an entry under the member's own ID,
   * whose run number is higher than any that the member has used, so that the disk does not match it.
   */
  readonly sightings: Map<bigint, Sighting>;
  /**
   * The IDs of this member's runs whose loss has been dealt with, for example by catching up. A peer's sighting of such a run no
   * longer suspends the member, even though the disk does not match it.
   */
  readonly settled: readonly bigint[];
  /**
   * The leaderships in the log of the last leader that this member has followed. A leadership is one leader's term, with a random
   * ID (see history.ts). `Standing` in peer.proto calls this list `followed`.
   */
  readonly history: readonly Leadership[];
}

/** Returns the runs in `RUNS`, or no runs if the file does not exist, as in a directory of an earlier release. */
export function readRuns(dataDir: DataDir): Runs {
  const text = dataDir.readText("RUNS");
  if (text === null) return { count: 0, ids: [] };
  const [count, ...ids] = decode(text)?.[0] ?? [];
  // A damaged file must not lock the member out. The current time is far above any run number that a peer has seen.
  return count === undefined ? { count: Date.now(), ids: [] } : { count: Number(count), ids };
}

/** Adds a run durably, and returns the new runs. On a full disk it returns `previous`, so that the member can still start. */
export function beginRun(dataDir: DataDir, previous: Runs): Runs {
  const ids = [...previous.ids, randomId()].slice(-IDS_MAX);
  return writeRuns(dataDir, previous, { count: previous.count + 1, ids });
}

/**
 * Raises the number of the current run to `count` durably, and drops the IDs of earlier runs. Returns the new runs, or `previous`
 * if the disk is full.
 *
 * A suspended member does this once it has caught up. For example, peers have seen its run 9 on the lost disk, and this disk is
 * at run 4. With a number above 9, and no IDs to compare, the disk no longer seems to lack run 9.
 */
export function skipRuns(dataDir: DataDir, previous: Runs, count: number): Runs {
  return writeRuns(dataDir, previous, { count, ids: previous.ids.slice(-1) });
}

/** Returns `runs` once they are written, or `previous` if the disk is full. */
function writeRuns(dataDir: DataDir, previous: Runs, runs: Runs): Runs {
  try {
    dataDir.writeText("RUNS", encode([[BigInt(runs.count), ...runs.ids]]));
    return runs;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return previous;
  }
}

/**
 * Returns the content of `SEEN`. The result is empty if the file is missing, is damaged, or has another cluster ID, as it does
 * after a new cluster was forced from this member.
 */
export function readSeen(dataDir: DataDir, { clusterId }: Identity): Seen {
  const [head, ...rows] = decode(dataDir.readText("SEEN") ?? "") ?? [];
  const sightings = new Map<bigint, Sighting>();
  if (head?.[0] !== clusterId) return { sightings, settled: [], history: [] };
  for (const [member = 0n, run, runId = 0n, term, index] of rows) {
    sightings.set(member, { run: Number(run), runId, term: Number(term), index: Number(index) });
  }
  const [, settledCount = 0n, ...unread] = head;
  const settled = unread.splice(0, Number(settledCount));
  const history: Leadership[] = [];
  while (unread.length > 0) {
    const [term, start, id = 0n] = unread.splice(0, 3);
    history.push({ term: Number(term), start: Number(start), id });
  }
  return { sightings, settled, history };
}

/** Replaces the file atomically and durably, without blocking the event loop. Calls must not overlap. */
export async function saveSeen(
  dataDir: DataDir,
  { clusterId }: Identity,
  { sightings, settled, history }: Seen,
): Promise<void> {
  const leaderships = history.flatMap(({ term, start, id }) => [term, start, id]);
  const head = [clusterId, settled.length, ...settled, ...leaderships].map(BigInt);
  const rows = Array.from(sightings, ([member, { run, runId, term, index }]) =>
    [member, run, runId, term, index].map(BigInt),
  );
  const text = `${encode([head, ...rows])}\n`;
  await replaceFile(join(dataDir.member, "SEEN"), (file) => file.writeFile(text));
}

/** Lines of hexadecimal numbers, and a last line with their CRC-32. */
function encode(rows: readonly (readonly bigint[])[]): string {
  const text = rows.map((row) => row.map((value) => value.toString(16)).join(" ")).join("\n");
  return `${text}\n${crc32(text).toString(16)}`;
}

/** Returns the rows that `encode` wrote, or null if the text is damaged. */
function decode(text: string): readonly (readonly bigint[])[] | null {
  const lines = text.trimEnd().split("\n");
  const checksum = lines.pop();
  if (checksum !== crc32(lines.join("\n")).toString(16)) return null;
  return lines.map((line) => line.split(" ").map((value) => BigInt(`0x${value}`)));
}
