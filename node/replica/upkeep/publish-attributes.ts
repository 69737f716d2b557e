/** Publishes this member's name and client URLs through the Raft log, once after the start. */
import { encodeMemberAttributes } from "../../../src/api/gen/command.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { proposeInternal } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";

const RETRY_MS = 1_000;

export class AttributesPublisher {
  readonly #replica: Replica;
  #isPublishingOrDone = false;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /**
   * Proposes the name and URLs, unless the member list already has them. Called whenever the member learns of a leader. After a
   * failure, it retries with a timer if there is a leader, and otherwise waits for the next call.
   */
  async publish(): Promise<void> {
    if (this.#isPublishingOrDone) return;
    this.#isPublishingOrDone = true;
    const { config, identity, machine } = this.#replica;
    const { memberId: id } = identity;
    const { name } = config;
    // etcd lists them sorted.
    const clientUrls = config.advertiseClientUrls.toSorted();
    const listed = machine.members.get(id);
    if (listed?.name === name && listed.clientUrls.join() === clientUrls.join()) return;
    try {
      // A member that starts without a term on its disk concludes that it has never published anything
      // (`node/replica/disk-identity`). So the term must be on disk first. The member has just learned it from the leader, and
      // writes it at the end of this iteration of the event loop.
      await new Promise((resolve) => setImmediate(resolve));
      await this.#replica.loop.saved();
      const body = Buffer.from(encodeMemberAttributes({ id, name, clientUrls }));
      await proposeInternal(this.#replica, CommandField.memberAttributes, body);
    } catch {
      this.#isPublishingOrDone = false;
      if (this.#replica.leader() !== NO_MEMBER)
        setTimeout(() => void this.publish(), RETRY_MS).unref();
    }
  }
}
