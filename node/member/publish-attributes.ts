/** Publishes this member's name and client URLs through the Raft log, once after the start. */
import { encodeMemberAttributes } from "../../src/api/gen/command.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { proposeInternal } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";

const RETRY_MS = 1_000;

export class AttributesPublisher {
  readonly #context: Replica;
  #published = false;

  constructor(context: Replica) {
    this.#context = context;
  }

  /**
   * Proposes the name and URLs, unless the member list already has them. Called when there is a leader. Retries after a failure.
   */
  async publish(): Promise<void> {
    if (this.#published) return;
    this.#published = true;
    const { config, identity, machine } = this.#context;
    const { memberId: id } = identity;
    const { name } = config;
    // etcd lists them sorted.
    const clientUrls = config.advertiseClientUrls.toSorted();
    const known = machine.members.get(id);
    if (known?.name === name && known.clientUrls.join() === clientUrls.join()) return;
    try {
      // The member has just learned the leader's term, and writes it at the end of this turn of the event loop. Wait until the
      // term is on disk. A disk without a term then proves that the member has never published anything.
      await new Promise((resolve) => setImmediate(resolve));
      await this.#context.loop.saved();
      const body = Buffer.from(encodeMemberAttributes({ id, name, clientUrls }));
      await proposeInternal(this.#context, CommandField.memberAttributes, body);
    } catch {
      this.#published = false; // retried with the next leader
      if (this.#context.leader() !== NO_MEMBER)
        setTimeout(() => void this.publish(), RETRY_MS).unref();
    }
  }
}
