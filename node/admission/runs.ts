/**
 * Keeps the evidence that a disk is the one that its member used last. A run is the time from one start of a member to its end.
 * The file `RUNS` lists this member's runs. The file `SEEN` has a sighting of each peer: the newest run (its number and its ID),
 * term, and applied index that the peer has reported.
 *
 * Members send each other their sightings. A disk matches a sighting if it has that run, and has reached that term and index. A
 * disk that does not match is empty or an older copy, so its member has forgotten data. node/admission/DESIGN.md has the rules.
 */
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Leadership, Sighting } from "../../src/api/gen/peer.ts";
import { replaceFile } from "../../src/process/replace-file.ts";
import { randomId } from "../runtime/random.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import { isDiskFull } from "../storage/disk-error.ts";

/** How many run IDs are kept. A peer that has missed more runs than this can compare only the run numbers. */
const IDS_MAX = 64;

export interface Runs {
  /** How often the member has started. This is the number of the newest run. */
  readonly count: number;
  /** A random id for each of the last runs, oldest first. */
  readonly ids: readonly bigint[];
}

/**
 * The content of `SEEN`. Its first line has the cluster ID, the number of settled runs, their IDs, and the history. Earlier
 * releases read only the cluster ID there. One line for each sighting follows.
 */
export interface Seen {
  /**
   * The sighting of each peer, by member ID. While this member is suspended for having forgotten data, the map also has a
   * made-up sighting of the member itself, whose run number is higher than any that it has used.
   */
  readonly sightings: Map<bigint, Sighting>;
  /**
   * The IDs of this member's runs whose loss has been dealt with, for example by catching up. A peer's sighting of such a run no
   * longer suspends the member, even though the disk does not match it.
   */
  readonly settled: readonly bigint[];
  /**
   * The terms in the log of the last leader that this member has followed, each with a random ID. `Standing` in peer.proto calls
   * this `followed`.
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

/** Adds a run durably, and returns the new runs. On a full disk it returns `before`, so that the member can still start. */
export function beginRun(dataDir: DataDir, before: Runs): Runs {
  const ids = [...before.ids, randomId()].slice(-IDS_MAX);
  return writeRuns(dataDir, before, { count: before.count + 1, ids });
}

/**
 * Raises the number of the current run to `count` durably, and drops the IDs of earlier runs. A suspended member does this once
 * it has caught up, so that its disk no longer seems to lack any run with a lower number. Returns the new runs, or `before` if
 * the disk is full.
 */
export function skipRuns(dataDir: DataDir, before: Runs, count: number): Runs {
  return writeRuns(dataDir, before, { count, ids: before.ids.slice(-1) });
}

/** Returns `runs` once they are written, or `before` if the disk is full. */
function writeRuns(dataDir: DataDir, before: Runs, runs: Runs): Runs {
  try {
    dataDir.writeText("RUNS", encode([[BigInt(runs.count), ...runs.ids]]));
    return runs;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return before;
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
  const [, settledCount = 0n, ...rest] = head;
  const settled = rest.splice(0, Number(settledCount));
  const history: Leadership[] = [];
  while (rest.length > 0) {
    const [term, start, id = 0n] = rest.splice(0, 3);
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
