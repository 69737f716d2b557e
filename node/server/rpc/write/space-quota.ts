/** Rejects writes that would exceed the space quota, and all writes while the disk is full. */
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { AlarmType } from "../../../../src/api/gen/maintenance.ts";
import { raiseAlarm } from "../../../replica/consensus/raise-alarm.ts";
import type { StoreSpace } from "../../../replica/storage/store-size.ts";
import { lacksDiskSpace, type DiskContext } from "../../../replica/upkeep/disk-watch.ts";

interface QuotaContext extends DiskContext {
  readonly space: StoreSpace;
  dbSize(): number;
}

export class SpaceQuota {
  readonly #context: QuotaContext;
  #raisingAlarm = false;

  constructor(context: QuotaContext) {
    this.#context = context;
  }

  /** Returns the error that rejects a write of `bytes`, or null if it is allowed. Raises the alarm NOSPACE at the quota. */
  errorFor(bytes: number): ApiError | null {
    const context = this.#context;
    if (lacksDiskSpace(context)) return API_ERRORS.noSpace;
    if (bytes < context.space.roomBytes) return null;
    void this.#raiseNoSpace();
    return API_ERRORS.noSpace;
  }

  async #raiseNoSpace(): Promise<void> {
    const context = this.#context;
    if (this.#raisingAlarm || context.machine.alarms.isRaised(AlarmType.nospace)) return;
    this.#raisingAlarm = true;
    const { quotaBytes } = context.config;
    context.logger.warn(
      {
        dbSize: context.dbSize(),
        dbSizeInUse: context.machine.buffer.liveBytes,
        quota: quotaBytes,
      },
      "store has reached its quota",
    );
    try {
      await raiseAlarm(context, AlarmType.nospace);
    } catch {
      // The next write tries again.
    } finally {
      this.#raisingAlarm = false;
    }
  }
}
