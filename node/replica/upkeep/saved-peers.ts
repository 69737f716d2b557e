/** Keeps the file PEERS up to date, which has the peer URLs outside the store. */
import type { Member } from "../../../src/state-machine/members.ts";
import type { Replica } from "../consensus/replica.ts";
import { isDiskFull } from "../storage/disk-error.ts";
import { peersText, savePeers } from "../storage/peers-file.ts";

export class SavedPeers {
  readonly #replica: Replica;
  /** The file's text; null if it is unknown. Reading the file would block each time a member publishes its name. */
  #text: string | null = null;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /**
   * On a full disk the member keeps running, because it needs the file only if its store is damaged. The next membership change
   * or start saves the file again.
   */
  update(members: readonly Member[]): void {
    const { dataDir, identity, logger } = this.#replica;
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
