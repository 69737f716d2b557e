/**
 * Keeps the store of an outvoted member from clients and peers. The member still votes and applies the log, which is intact, so
 * the cluster tolerates as many failures as before.
 *
 * The fence belongs to the store, and is recorded inside it. So it outlasts a restart, and ends only when the store is replaced.
 */
import { OUTVOTED } from "../../../src/api/boot.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { Timer } from "../../../src/base/timer.ts";
import { markOutvoted, whyOutvoted } from "../storage/discard-store.ts";
import { isDiskFull } from "../storage/disk-error.ts";

const SAVE_RETRY_MS = 1_000;

export class Fence {
  /** Called when the fence is raised or lifted. */
  readonly watchers: Set<() => void> = new Set();
  readonly #logger: Logger;
  #storePath: string;
  #finding: string | null;
  #saveTimer: Timer | null = null;

  constructor(storePath: string, logger: Logger) {
    this.#storePath = storePath;
    this.#logger = logger;
    this.#finding = whyOutvoted(storePath);
    if (this.isRaised) logger.error({ reason: this.#finding }, OUTVOTED);
  }

  get isRaised(): boolean {
    return this.#finding !== null;
  }

  /** What the comparison has found; null unless the fence is raised. */
  get finding(): string | null {
    return this.#finding;
  }

  raise(finding: string): void {
    if (this.isRaised) return;
    this.#finding = finding;
    this.#logger.error({ reason: finding }, OUTVOTED);
    this.#save(finding);
    for (const watcher of this.watchers) watcher();
  }

  /** Called when a snapshot of a peer has replaced the store. */
  onReplaced(storePath: string): void {
    this.#storePath = storePath;
    if (!this.isRaised) return;
    this.#finding = null;
    this.stop();
    this.#logger.info({}, "a snapshot has replaced the outvoted store: this member serves again");
    for (const watcher of this.watchers) watcher();
  }

  stop(): void {
    this.#saveTimer?.cancel();
  }

  #save(finding: string): void {
    try {
      markOutvoted(this.#storePath, finding);
    } catch (error) {
      // The member must run on a full disk, and an exit would forget the fence.
      if (!isDiskFull(error)) throw error;
      this.#saveTimer = new Timer(SAVE_RETRY_MS, () => this.#save(finding)).unref();
    }
  }
}
