/** Records the client that has most waiting in each of the member's queues. It looks once a second, so a call costs nothing. */
import type { EventCauses } from "../../src/api/event-kinds.ts";
import { clientOf, nameOf, type Share } from "../../src/base/fair-queue.ts";
import { withoutPort } from "../../src/base/urls.ts";
import { methodOf } from "./call-events.ts";
import { type EventRecord, TEXT_LENGTH_MAX } from "./event-record.ts";

type Queue = EventCauses["clientsWait"];
/** The share of the heaviest client in each queue; null if no client waits there. */
export type Shares = Readonly<Record<Queue, Share | null>>;

/** A single item waits for nothing but the next turn. */
const ITEMS_MIN = 2;

export class TurnEvents {
  readonly #events: Pick<EventRecord, "episode">;
  /** The heaviest client of each queue at the last tick. */
  readonly #lastClients = new Map<string, string>();

  constructor(events: Pick<EventRecord, "episode">) {
    this.#events = events;
  }

  /** Called once a second. A client is recorded only if it was the heaviest at the last tick too, so a burst is not. */
  tick(shares: Shares): void {
    for (const [cause, share] of Object.entries(shares) as [Queue, Share | null][]) {
      if (share === null || share.items < ITEMS_MIN) {
        this.#lastClients.delete(cause);
        continue;
      }
      const client = clientOf(share.caller);
      if (this.#lastClients.get(cause) === client) this.#record(cause, client, share);
      this.#lastClients.set(cause, client);
    }
  }

  #record(cause: Queue, client: string, { caller, items, part }: Share): void {
    // A user may have several hosts. The episode names the first that was seen.
    const episode = this.#events.episode({ kind: "clientsWait", cause }, 1000, client);
    if (episode.count === 0) {
      episode.address = withoutPort(caller.remoteAddress);
      episode.user = nameOf(caller).slice(0, TEXT_LENGTH_MAX);
      episode.method = methodOf(caller.path ?? "");
    }
    episode.count = Math.max(episode.count, items);
    episode.percent = Math.max(episode.percent, Math.round(100 * part));
    episode.totalMs += 1000;
  }
}
