/** Keeps the file PEERS up to date, which has the peer URLs outside the store. */
import type { Logger } from "../../../src/base/ports.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { DataDir, Identity } from "../storage/data-dir.ts";
import { isDiskFull } from "../storage/disk-error.ts";
import { peersText, savePeers } from "../storage/peers-file.ts";

interface PeersContext {
  readonly dataDir: DataDir;
  readonly identity: Identity;
  readonly logger: Logger;
}

export class SavedPeers {
  readonly #context: PeersContext;
  /** The file's text; null if it is unknown. Reading the file would block each time a member publishes its name. */
  #text: string | null = null;

  constructor(context: PeersContext) {
    this.#context = context;
  }

  /**
   * On a full disk the member keeps running, because it needs the file only if its store is damaged. The next membership change
   * or start saves the file again.
   */
  update(members: readonly Member[]): void {
    const { dataDir, identity, logger } = this.#context;
    const text = peersText(members, identity.memberId);
    if (text === this.#text) return;
    this.#text = null;
    try {
      savePeers(dataDir, members, identity.memberId);
      this.#text = text;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      logger.warn({ reason: String(error) }, "cannot save the peer URLs: the disk is full");
    }
  }
}
