/** Records alarms, and a disk that is full or nearly so. */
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
  readonly #space: Condition;
  #alarms: readonly AlarmMember[];

  constructor(context: RecorderContext) {
    this.#context = context;
    this.#space = new Condition(context.events);
    this.#alarms = context.machine.alarms.list();
  }

  /** Called once a second. */
  tick(): void {
    const before = this.#alarms;
    this.#alarms = this.#context.machine.alarms.list();
    this.#addMissing("alarmRaised", this.#alarms, before);
    this.#addMissing("alarmCleared", before, this.#alarms);
    const { freeBytes: bytes, totalBytes: limitBytes, isFull } = this.vitals();
    if (!isFull && bytes >= Math.min(LOW_BYTES, limitBytes * LOW_SHARE)) {
      this.#space.end();
      return;
    }
    const cause = isFull ? "full" : "low";
    const episode = this.#space.holds({ kind: "diskSpace", cause, bytes, limitBytes });
    episode.bytes = Math.min(episode.bytes, bytes);
  }

  vitals(): Pick<DiskVitals, "freeBytes" | "totalBytes" | "isFull" | "quotaUsedBytes"> {
    const { dataDir, space, wal } = this.#context;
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

  #addMissing(
    kind: "alarmRaised" | "alarmCleared",
    alarms: readonly AlarmMember[],
    others: readonly AlarmMember[],
  ): void {
    for (const one of alarms) {
      if (others.some(({ alarm, memberId }) => alarm === one.alarm && memberId === one.memberId))
        continue;
      const cause = causeOf(one);
      this.#context.events.add({ kind, cause, peer: cause === "freeze" ? 0n : one.memberId });
    }
  }
}

function causeOf({ alarm, memberId }: AlarmMember): AlarmCause {
  if (isFreezeId(memberId)) return "freeze";
  if (alarm === AlarmType.nospace) return "nospace";
  return alarm === AlarmType.corrupt ? "corrupt" : "other";
}
