/**
 * Stores the data from which `quorate ctl usage` shows how the store has grown. From time to time, usage.ts makes a "count": the
 * number and size of all keys, by group. This file keeps the last count, and "samples" of the last 30 days. A sample is a count
 * that is reduced to its sizes. Older samples are kept further apart, so there are at most 45.
 *
 * If the clock seems to have jumped, the new time may be wrong, and old samples may only seem to have expired. They are then kept
 * for another day, so there may be more than 45.
 *
 * ```
 * member/usage = version, 1 byte: 1 | StoredUsage of usage.proto | CRC-32C of the bytes before, 4 bytes big-endian
 * ```
 * If the file is damaged, of another version or of another cluster, the member begins a new one.
 */
import { readFile } from "node:fs/promises";
import {
  decodeStoredUsage,
  decodeUsageCount,
  encodeStoredUsage,
  encodeUsageCount,
  type StoredUsage,
  storedUsage,
  type StoredUsageSample,
  type UsageCount,
  usageCount,
  type UsageGroup,
  usageGroup,
} from "../../src/api/gen/usage.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import { crc32c } from "../../src/base/checksum.ts";
import { replaceFile } from "../../src/process/replace-file.ts";
import { bytesOf } from "../../src/reports/usage-tally.ts";

const VERSION = 1;
const CRC_BYTES = 4;
const SAMPLE_GAP_MS_MIN = 600_000;
const DAY_MS = 86_400_000;
const KEPT_MS = 30 * DAY_MS;
/**
 * A longer gap between two counts means that the member was down or its clock was set. Counts are normally at most half an hour
 * apart.
 */
const COUNT_GAP_MS_MAX = 7_200_000;
/** The most samples from before a jump of the clock that are kept while the new time is in doubt. */
const DOUBTED_SAMPLES_MAX = 90;

export class UsageFile {
  readonly #path: string;
  readonly #stored: StoredUsage;
  /** When the clock last seemed to jump, because a count was earlier than the previous one, or much later. */
  #clockJumpUnixMs = -Infinity;

  /** Reads the file, or starts empty if the file is missing or unusable. Never rejects. */
  static async open(path: string, clusterId: bigint): Promise<UsageFile> {
    const stored = await readFile(path)
      .then(decodeFile)
      .catch(() => null);
    return new UsageFile(
      path,
      stored?.clusterId === clusterId ? stored : storedUsage({ clusterId }),
    );
  }

  private constructor(path: string, stored: StoredUsage) {
    this.#path = path;
    this.#stored = stored;
  }

  get last(): UsageCount | null {
    return this.#stored.last;
  }

  /**
   * Returns the sample nearest to `unixMs` among those before `beforeUnixMs`, or null. In a sample, `liveBytes` is the whole size
   * of a group, including the old versions of its keys.
   */
  nearestSample(unixMs: number, beforeUnixMs: number): UsageCount | null {
    const [nearest] = this.#stored.samples
      .filter((sample) => sample.unixMs < beforeUnixMs && isUsableAt(sample, beforeUnixMs))
      .toSorted((a, b) => Math.abs(a.unixMs - unixMs) - Math.abs(b.unixMs - unixMs));
    return nearest === undefined ? null : decodeUsageCount(nearest.count);
  }

  /** Stores `count` as the last count. Returns whether it was also added to the samples. */
  add(count: UsageCount): boolean {
    const { unixMs, total, rows } = count;
    const stored = this.#stored;
    const gapMs = unixMs - (stored.last?.unixMs ?? unixMs);
    if (gapMs < 0 || gapMs > COUNT_GAP_MS_MAX) this.#clockJumpUnixMs = unixMs;
    stored.last = count;
    // Ages are trusted only for the samples that were taken since the clock jumped. For a day after the jump, the others are
    // "doubted", and are neither thinned nor dropped for their age.
    const isInDoubt = unixMs - this.#clockJumpUnixMs < DAY_MS;
    const trustedFromUnixMs = isInDoubt ? this.#clockJumpUnixMs : 0;
    const trusted = stored.samples
      .filter((sample) => isUsableAt(sample, unixMs) && sample.unixMs >= trustedFromUnixMs)
      .toSorted((a, b) => a.unixMs - b.unixMs);
    const lastSampleUnixMs = trusted.at(-1)?.unixMs ?? -Infinity;
    if (unixMs - lastSampleUnixMs < SAMPLE_GAP_MS_MIN) return false;
    const doubted = isInDoubt ? stored.samples.filter((sample) => !trusted.includes(sample)) : [];
    const sizes = usageCount({
      unixMs,
      total: total && withSizeOnly(total),
      rows: rows.map(withSizeOnly),
    });
    const sample = { unixMs, count: copyBytes(encodeUsageCount(sizes)) };
    stored.samples = [
      ...doubted.slice(-DOUBTED_SAMPLES_MAX),
      ...thinned([...trusted, sample], unixMs),
    ];
    return true;
  }

  /** Calls must not overlap. */
  async save(): Promise<void> {
    const parts = [Buffer.of(VERSION), encodeStoredUsage(this.#stored), Buffer.alloc(CRC_BYTES)];
    const bytes = Buffer.concat(parts);
    bytes.writeUInt32BE(crc32c(bytes.subarray(0, -CRC_BYTES)), bytes.length - CRC_BYTES);
    await replaceFile(this.#path, (file) => file.writeFile(bytes), { isAdvisory: true });
  }
}

function decodeFile(bytes: Buffer): StoredUsage | null {
  const end = bytes.length - CRC_BYTES;
  if (end < 1 || bytes[0] !== VERSION) return null;
  if (crc32c(bytes.subarray(0, end)) !== bytes.readUInt32BE(end)) return null;
  return decodeStoredUsage(bytes, 1, end);
}

/** Reduces a group to what a sample keeps: its name and its whole size. */
function withSizeOnly(group: UsageGroup): UsageGroup {
  return usageGroup({ kind: group.kind, name: group.name, liveBytes: bytesOf(group) });
}

/**
 * Whether a sample is neither from the future nor too old. The limit is twice `KEPT_MS`, because the oldest sample that `thinned`
 * keeps is somewhat older than `KEPT_MS`.
 */
function isUsableAt({ unixMs }: StoredUsageSample, nowUnixMs: number): boolean {
  return unixMs <= nowUnixMs && nowUnixMs - unixMs < 2 * KEPT_MS;
}

/**
 * Drops samples, so that the gaps between them grow with their age. `samples` are in order, oldest first. A sample is dropped in
 * two cases:
 * - Its newer neighbor is already `KEPT_MS` old.
 * - Its two neighbors are close enough without it: less than half the age of the newer one apart. For example, if the newer
 *   neighbor is 10 days old, the sample is dropped if the older neighbor is less than 15 days old.
 */
function thinned(samples: readonly StoredUsageSample[], nowUnixMs: number): StoredUsageSample[] {
  const kept: StoredUsageSample[] = [];
  for (const [at, sample] of samples.entries()) {
    const olderUnixMs = kept.at(-1)?.unixMs ?? -Infinity;
    const newerUnixMs = samples[at + 1]?.unixMs ?? nowUnixMs;
    const gapMs = newerUnixMs - olderUnixMs;
    const newerAgeMs = nowUnixMs - newerUnixMs;
    if (newerAgeMs < KEPT_MS && gapMs >= newerAgeMs / 2) kept.push(sample);
  }
  return kept;
}
