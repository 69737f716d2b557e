/** Rejects writes that would exceed the space quota, and all writes while the disk is full. */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { raiseAlarm } from "../../../replica/consensus/raise-alarm.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { lacksDiskSpace } from "../../../replica/upkeep/disk-watch.ts";

export class SpaceQuota {
  readonly #replica: Replica;
  #raisingAlarm = false;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** Returns the error that rejects a write of `bytes`, or null if it is allowed. Raises the alarm NOSPACE at the quota. */
  errorFor(bytes: number): ApiError | null {
    const replica = this.#replica;
    if (lacksDiskSpace(replica)) return API_ERRORS.noSpace;
    if (bytes < replica.space.roomBytes) return null;
    void this.#raiseNoSpace();
    return API_ERRORS.noSpace;
  }

  async #raiseNoSpace(): Promise<void> {
    const replica = this.#replica;
    if (this.#raisingAlarm || replica.machine.alarms.isRaised(AlarmType.nospace)) return;
    this.#raisingAlarm = true;
    const { quotaBytes } = replica.config;
    replica.logger.warn(
      {
        dbSize: replica.space.bytes,
        dbSizeInUse: replica.machine.buffer.liveBytes,
        quota: quotaBytes,
      },
      "store has reached its quota",
    );
    try {
      await raiseAlarm(replica, AlarmType.nospace);
    } catch {
      // The next write tries again.
    } finally {
      this.#raisingAlarm = false;
    }
  }
}
