/**
 * Decides which format the store has, and keeps the file FORMAT of the data directory in step with it. Format 1 keeps everything
 * in LevelDB. Format 2 separates large values into value files outside LevelDB. Older releases cannot read format 2, so a member
 * adopts it only once a rollback is no longer expected. Each member decides for itself: nothing of this is in the log.
 *
 * FORMAT says 2 before the first value file exists, and until the last one is gone. After a crash, an older release therefore
 * either opens the whole store or rejects it.
 */
import { Bucket } from "../../src/backend/buckets.ts";
import { conversionGrowth } from "../../src/backend/values/tidy.ts";
import { supports } from "../../src/base/releases.ts";
import { NO_MEMBER, type MemberId } from "../../src/raft/types.ts";
import type { Config } from "../config/config.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Links } from "../peer/links.ts";
import type { StoreFormat, DataDir } from "../storage/data-dir.ts";
import { isDiskFull } from "../storage/disk-error.ts";

/**
 * How long the cluster must be settled before a member adopts format 2. This is well above the ten minutes after which every
 * release of the operator gives up on a pod and rolls it back.
 */
export const SETTLE_MS = 1_800_000;

export interface FormatFacts {
  /** The value of --store-format. */
  readonly flag: Config["storeFormat"];
  /** The format that the store has, or to which it is being converted. */
  readonly current: StoreFormat;
  readonly isDowngrading: boolean;
  /** A member runs a release that reads only format 1, or did when it was last connected. */
  readonly hasOlderMember: boolean;
  /** For how long the cluster has been settled: it has a leader, and all its members are connected and able to read format 2. */
  readonly settledMs: number;
  /** This member has no data yet, and gets its data from a leader that has chosen format 2 without the flag. */
  readonly joinsFormat2: boolean;
}

/**
 * Returns the format that the store should have. A downgrade requires format 1, even if the flag says 2. With the flag `auto`, an
 * older member requires format 1 too. Otherwise the store keeps its format until format 2 is known to be safe.
 */
export function planStoreFormat(facts: FormatFacts): StoreFormat {
  if (facts.flag === "1" || facts.isDowngrading) return 1;
  if (facts.flag === "2") return 2;
  if (facts.hasOlderMember) return 1;
  const isFormat2Safe = facts.joinsFormat2 || facts.settledMs >= SETTLE_MS;
  return isFormat2Safe ? 2 : facts.current;
}

export interface FormatContext extends Pick<
  Replica,
  "config" | "identity" | "logger" | "machine" | "leader"
> {
  readonly dataDir: DataDir;
  readonly links: Links;
}

/**
 * Moves a member's store to the format that it should have. Each `tick` chooses the wanted format and tells the store, which
 * converts its records in the background. FORMAT says 2 for as long as a value file may exist, so it changes at different times:
 *
 * - From 1 to 2: FORMAT changes first, and then the values move into value files.
 * - From 2 to 1: the values move back first, and FORMAT changes when the last value file is gone.
 */
export class FormatKeeper {
  readonly #context: FormatContext;
  /** The format that was last read from FORMAT, or successfully written to it. */
  #format: StoreFormat;
  /** Whether FORMAT durably says `#format`. After a failed write, the file may have the old format or the new one. */
  #isFormatFileCurrent = true;
  /** The format to which records are being converted; null if there is nothing to do. */
  #conversionTarget: StoreFormat | null = null;
  /** Since when the cluster has been settled, as `FormatFacts.settledMs` defines it. Null while it is not settled. */
  #settledSinceMs: number | null = null;
  /** The last result of `#hasRoom`, so that it warns only once. */
  #hadRoom = true;

  constructor(context: FormatContext) {
    this.#context = context;
    this.#format = context.dataDir.readStoreFormat();
  }

  /** The format in the file FORMAT. Only a release that reads this format can open the data directory. */
  get format(): StoreFormat {
    return this.#format;
  }

  get isConverting(): boolean {
    return this.#conversionTarget !== null;
  }

  /**
   * Whether this member has chosen format 2 by itself, so that new members may do the same. A choice forced by --store-format
   * does not count, because it says nothing about the other members.
   */
  get hasChosenFormat2(): boolean {
    const { config, machine } = this.#context;
    return config.storeFormat === "auto" && machine.backend.values.usesValueFiles;
  }

  /**
   * Called before storing the snapshot of a leader that `hasChosenFormat2`. A new member, which has no member list yet, then
   * adopts format 2 at once, so that it need not write its data twice.
   */
  onLeaderChoseFormat2(): void {
    const joinsFormat2 = this.#context.machine.members.list().length === 0;
    if (joinsFormat2) this.tick(performance.now(), joinsFormat2);
  }

  /** Chooses the format, and starts or ends a conversion. Called at the start, and then once a second. */
  tick(nowMs: number, joinsFormat2: boolean = false): void {
    const formatBefore = this.#format;
    const wanted = this.#chooseWanted(nowMs, joinsFormat2);
    this.#apply(wanted);
    this.#trackConversion(wanted, formatBefore);
  }

  /** Returns the result of `planStoreFormat`, unless that is a step up to format 2 for which there is no room. */
  #chooseWanted(nowMs: number, joinsFormat2: boolean): StoreFormat {
    const facts = { ...this.#observe(nowMs), joinsFormat2 };
    const planned = planStoreFormat(facts);
    const isStepUp = planned > facts.current;
    return isStepUp && !this.#hasRoom() ? facts.current : planned;
  }

  /** Updates FORMAT and `values.usesValueFiles`, which sets the direction in which the store converts its records. */
  #apply(wanted: StoreFormat): void {
    const { dataDir, machine } = this.#context;
    const { values } = machine.backend;
    values.pauseConversion(dataDir.space.isFull);
    if (wanted === 2) {
      // If FORMAT cannot be written, no value file may be created yet.
      const isWritten = this.#writeFormat(2);
      values.usesValueFiles = isWritten;
      return;
    }
    values.usesValueFiles = false;
    // `values.mayHaveFiles` covers the value files of this store. Another store in the data directory, such as a snapshot that is
    // being received, may have value files, too.
    const mayHaveValueFiles = values.mayHaveFiles || (this.#format === 2 && dataDir.hasOtherStores);
    this.#writeFormat(mayHaveValueFiles ? 2 : 1);
  }

  /**
   * Updates `#conversionTarget`, and logs when a conversion begins and ends. `formatBefore` is what FORMAT said before this tick.
   * A conversion that needs only a change of FORMAT begins and ends in the same tick.
   */
  #trackConversion(wanted: StoreFormat, formatBefore: StoreFormat): void {
    const { values } = this.#context.machine.backend;
    const isDone = this.#format === wanted && values.isConverted;
    const needsConversion = !isDone || formatBefore !== wanted;
    if (needsConversion && this.#conversionTarget !== wanted) this.#onConversionBegan(wanted);
    if (isDone && this.isConverting) this.#onConversionEnded(wanted);
  }

  #observe(nowMs: number): Omit<FormatFacts, "joinsFormat2"> {
    const context = this.#context;
    const { config, identity, links, machine } = context;
    const members = machine.members.list().map(({ id }) => id as MemberId);
    const peers = members.filter((id) => id !== identity.memberId);
    const protocols = peers.map((id) => links.protocolOf(id));
    const hasOlderMember = protocols.some((each) => supports(each, "storeFormat2") === false);
    const isDowngrading = machine.versions.downgrade.enabled;
    // A member that joins has no member list before its snapshot.
    const areAllConnected =
      members.length > 0 && peers.every((id) => links.activeSinceMs(id) !== null);
    const isSettled =
      areAllConnected && context.leader() !== NO_MEMBER && !hasOlderMember && !isDowngrading;
    this.#settledSinceMs = isSettled ? (this.#settledSinceMs ?? nowMs) : null;
    const settledMs = nowMs - (this.#settledSinceMs ?? nowMs);
    // A conversion continues in its direction. For example, one to format 1 continues after the older member has left.
    const current = this.#conversionTarget ?? this.#format;
    return { flag: config.storeFormat, current, isDowngrading, hasOlderMember, settledMs };
  }

  /**
   * Whether the store would fit into the quota and on the disk in format 2, which takes extra bytes for each large value. Going
   * back to format 1 frees space, and needs no check.
   */
  #hasRoom(): boolean {
    const { config, dataDir, logger, machine } = this.#context;
    const { finalBytes, peakBytes } = conversionGrowth(machine.buffer.totals(Bucket.keys));
    const fitsQuota = machine.buffer.liveBytes + finalBytes < config.quotaBytes;
    const hasRoom = fitsQuota && dataDir.space.fits(peakBytes);
    if (!hasRoom && this.#hadRoom) {
      logger.warn(
        fitsQuota
          ? { limit: "disk", extraBytes: peakBytes }
          : { limit: "quota", extraBytes: finalBytes },
        "the store stays in format 1 until there is room for format 2",
      );
    }
    this.#hadRoom = hasRoom;
    return hasRoom;
  }

  /** Writes `format` to the file FORMAT. Returns false if the disk is full; the next tick then tries again. */
  #writeFormat(format: StoreFormat): boolean {
    if (this.#isFormatFileCurrent && this.#format === format) return true;
    try {
      this.#context.dataDir.writeStoreFormat(format);
      this.#format = format;
      this.#isFormatFileCurrent = true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      if (this.#isFormatFileCurrent)
        this.#context.logger.warn({ format }, "cannot record the store format: the disk is full");
      this.#isFormatFileCurrent = false;
    }
    return this.#isFormatFileCurrent;
  }

  #onConversionBegan(format: StoreFormat): void {
    this.#conversionTarget = format;
    this.#context.logger.info({ format }, "converting the store to another format");
  }

  #onConversionEnded(format: StoreFormat): void {
    this.#conversionTarget = null;
    this.#context.logger.info({ format }, "converted the store");
  }
}
