/** Lets the conversion of a member's store run while there is room for it, and logs its progress. */
import type { Logger } from "../../base/ports.ts";
import { Bucket } from "../buckets.ts";
import type { Values } from "../backend.ts";
import type { BackendBuffer } from "../buffer.ts";
import { conversionGrowth } from "./conversion.ts";

interface Disk {
  readonly isFull: boolean;
  fits(bytes: number): boolean;
}

export class ConversionControl {
  readonly #quotaBytes: number;
  readonly #disk: Disk;
  readonly #logger: Logger;
  #stage: "idle" | "waiting" | "converting" = "idle";

  constructor(quotaBytes: number, disk: Disk, logger: Logger) {
    this.#quotaBytes = quotaBytes;
    this.#disk = disk;
    this.#logger = logger;
  }

  /** Called once a second with the store in use. Once the conversion has begun, only a full disk pauses it. */
  tick(values: Values, buffer: BackendBuffer): void {
    if (values.isConverted) {
      if (this.#stage !== "idle") this.#logger.info({}, "converted the store");
      this.#stage = "idle";
    } else if (this.#stage !== "converting") this.#maybeBegin(buffer);
    values.pauseConversion(this.#stage !== "converting" || this.#disk.isFull);
  }

  /** Begins if the converted store, which takes extra bytes for each large value, fits into the quota and on the disk. */
  #maybeBegin(buffer: BackendBuffer): void {
    const { finalBytes, peakBytes } = conversionGrowth(buffer.totals(Bucket.keys));
    const fitsQuota = buffer.liveBytes + finalBytes < this.#quotaBytes;
    if (fitsQuota && this.#disk.fits(peakBytes)) {
      this.#stage = "converting";
      this.#logger.info({}, "converting the store to format 2");
    } else if (this.#stage === "idle") {
      this.#stage = "waiting";
      this.#logger.warn(
        fitsQuota
          ? { limit: "disk", extraBytes: peakBytes }
          : { limit: "quota", extraBytes: finalBytes },
        "the conversion of the store waits for room",
      );
    }
  }
}
