/** Adds to the member's history of events when an alarm is raised or cleared, and while the disk is full or nearly so. */
import type { AlarmCause } from "../../src/api/event-kinds.ts";
import { isFreezeId } from "../../src/api/freeze-alarm.ts";
import type { DiskVitals } from "../../src/api/gen/events.ts";
import { AlarmType, type AlarmMember } from "../../src/api/gen/maintenance.ts";
import { Condition } from "./condition.ts";
import type { RecorderContext } from "./context.ts";

/** Free space is low only if it is below both limits, because a tenth of a large disk is still plenty. */
const LOW_SHARE = 0.1;
const LOW_BYTES = 4 * 1024 ** 3;

export class SpaceEvents {
  readonly #context: RecorderContext;
  readonly #lowSpace: Condition;
  #alarms: readonly AlarmMember[];

  constructor(context: RecorderContext) {
    this.#context = context;
    this.#lowSpace = new Condition(context.events);
    this.#alarms = context.replica.machine.alarms.list();
  }

  /** Called once a second. */
  tick(): void {
    const previousAlarms = this.#alarms;
    this.#alarms = this.#context.replica.machine.alarms.list();
    this.#recordAlarms("alarmRaised", this.#alarms, previousAlarms);
    this.#recordAlarms("alarmCleared", previousAlarms, this.#alarms);
    const { freeBytes, totalBytes, isFull } = this.vitals();
    // A disk of unknown size has 0 for both numbers, and so counts as having enough.
    const hasEnoughSpace = freeBytes >= Math.min(LOW_BYTES, totalBytes * LOW_SHARE);
    if (!isFull && hasEnoughSpace) {
      this.#lowSpace.end();
      return;
    }
    const cause = isFull ? "full" : "low";
    // While the cause stays the same, this is one event with a duration, an episode. It shows the least free space that was seen.
    const episode = this.#lowSpace.holds({
      kind: "diskSpace",
      cause,
      bytes: freeBytes,
      limitBytes: totalBytes,
    });
    episode.bytes = Math.min(episode.bytes, freeBytes);
  }

  vitals(): Pick<DiskVitals, "freeBytes" | "totalBytes" | "isFull" | "quotaUsedBytes"> {
    const { dataDir, space, wal } = this.#context.replica;
    const { free, total } = dataDir.space.size;
    // The size is infinite if the file system does not report it.
    const isKnown = Number.isSafeInteger(total);
    return {
      freeBytes: isKnown ? free : 0,
      totalBytes: isKnown ? total : 0,
      isFull: wal.full || dataDir.space.isFull,
      quotaUsedBytes: space.quotaUsedBytes,
    };
  }

  /** Adds an event of this kind for each of `alarms` that is not in `except`. */
  #recordAlarms(
    kind: "alarmRaised" | "alarmCleared",
    alarms: readonly AlarmMember[],
    except: readonly AlarmMember[],
  ): void {
    for (const one of alarms) {
      if (except.some(({ alarm, memberId }) => alarm === one.alarm && memberId === one.memberId))
        continue;
      const cause = causeOf(one);
      this.#context.events.add({ kind, cause, peer: cause === "freeze" ? 0n : one.memberId });
    }
  }
}

/** A cluster is frozen for a switch by a CORRUPT alarm with a special member id, which belongs to no member. */
function causeOf({ alarm, memberId }: AlarmMember): AlarmCause {
  if (isFreezeId(memberId)) return "freeze";
  if (alarm === AlarmType.nospace) return "nospace";
  return alarm === AlarmType.corrupt ? "corrupt" : "other";
}
