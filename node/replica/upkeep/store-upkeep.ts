/** The periodic work on a member's store: converting an old format, reclaiming unused space, and compacting automatically. */
import { encodeCompactionRequest } from "../../../src/api/gen/kv.ts";
import { isReadError } from "../../../src/backend/level/errors.ts";
import { ConversionControl } from "../../../src/backend/migrations/conversion-control.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";
import { AutoCompaction } from "./auto-compaction.ts";

export class StoreUpkeep {
  readonly #replica: Replica;
  readonly #onReadError: () => void;
  readonly #autoCompaction: AutoCompaction;
  readonly #conversion: ConversionControl;
  #isMeasuring = false;

  constructor(replica: Replica, onReadError: () => void) {
    const { config, dataDir, logger } = replica;
    this.#replica = replica;
    this.#onReadError = onReadError;
    this.#autoCompaction = new AutoCompaction(config.autoCompaction);
    this.#conversion = new ConversionControl(config.quotaBytes, dataDir.space, logger);
  }

  /** Called once a second. */
  tick(): void {
    const { backend, buffer, following, store } = this.#replica.machine;
    this.#conversion.tick(backend.values, buffer);
    void this.#measureAndReclaim();
    // A standby or read replica gets its compactions from the cluster that it follows.
    if (!this.#replica.isLeader() || following.isActive) return;
    const revision = this.#autoCompaction.tick(performance.now(), store.revision);
    if (revision !== null) this.#compact(revision);
  }

  onLeadershipLost(): void {
    this.#autoCompaction.reset();
  }

  /** Measures the size of the store, and reclaims its unused space if that is due. */
  async #measureAndReclaim(): Promise<void> {
    const { dataDir, logger, space } = this.#replica;
    // Run one measurement at a time. On a stalled disk, each further one would block another thread of libuv's pool, which also
    // writes the log output.
    if (this.#isMeasuring) return;
    this.#isMeasuring = true;
    await space.sample();
    this.#isMeasuring = false;
    await space.maybeReclaim(dataDir.space).catch((error: unknown) => {
      const { code, message: reason } = QuorateError.from(error);
      if (code === "corruption") throw error;
      if (isReadError(error)) this.#onReadError();
      logger.warn({ reason }, "cannot reclaim the store's unused space");
    });
  }

  #compact(revision: number): void {
    const { logger } = this.#replica;
    const body = Buffer.from(encodeCompactionRequest({ revision, physical: false }));
    proposeInternal(this.#replica, CommandField.compaction, body).then(
      () => logger.info({ revision }, "compacted automatically"),
      (error: unknown) => {
        const reason = QuorateError.from(error).message;
        logger.warn({ reason }, "automatic compaction failed");
      },
    );
  }
}
