/**
 * Records states that need an administrator if they last, such as backlogs, stuck clients, invalid certificates, and damage. Each
 * state is recorded as an episode.
 */
import type { EventCauses } from "../../src/api/event-kinds.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { Listeners } from "./call-events.ts";
import type { ClientOfWatcher } from "./client-shares.ts";
import { Condition } from "./condition.ts";
import type { RecorderContext } from "./context.ts";
import type { NewEvent } from "./event-record.ts";

/**
 * A shorter state is not recorded, because it is normal. For example, a burst fills a memory budget, or a standby loses its
 * connection while the cluster that it follows restarts.
 */
const SECONDS_MIN = 3;
/** The next three thresholds, for memory budgets and for queues of entries, are the same as in the monitoring alerts. */
const BUDGET_SHARE = 0.9;
const UNAPPLIED_ENTRIES = 4_000;
const UNSTORED_ENTRIES = 200_000;
/** A watcher that is more revisions behind than this is recorded, unless it is catching up. */
const WATCHER_REVISIONS = 1_000;

/** The parts of the member that serve clients and peers. */
type Serving = Listeners & { readonly clientOfWatcher: ClientOfWatcher };

interface StuckClient {
  readonly address: string;
  readonly user: string;
  readonly count: number;
}

export class StandingEvents {
  readonly #context: RecorderContext;
  /** The states that hold now, by name, each with how long it has held. Its `condition` records the episode. */
  readonly #activeStates = new Map<string, { readonly condition: Condition; seconds: number }>();
  /** How many revisions slow watchers were behind at the last tick. */
  #watcherLag = 0;

  constructor(context: RecorderContext) {
    this.#context = context;
  }

  /** Called once a second. */
  tick(serving: Serving | null): void {
    const { integrity, sourceReader, successor } = this.#context;
    // Why this cluster fails to keep up with the cluster that it follows, or null.
    const { trouble } = sourceReader;
    // Why another cluster may be taking writes at the same time as this one, or null.
    const { doubt } = successor;
    this.#note("following", trouble && { kind: "following", cause: trouble });
    this.#note("secondWriter", doubt && { kind: "secondWriter", cause: doubt.kind });
    this.#note("damage", integrity.scrub.hasDamage ? { kind: "damageFound", cause: "" } : null);
    for (const cause of ["client", "peer"] as const)
      this.#note(
        cause,
        serving?.tls[cause].hasInvalidFiles ? { kind: "invalidTlsFiles", cause } : null,
      );
    this.#noteBacklogs();
    if (serving !== null) this.#noteStuckClients(serving);
  }

  #noteStuckClients({ clients, clientOfWatcher }: Serving): void {
    const { states, watch } = this.#context;
    const noteStuck = (cause: EventCauses["stuckClient"], client: StuckClient | null): void => {
      const fields = client && { ...client, address: withoutPort(client.address) };
      this.#note(cause, fields && { kind: "stuckClient", cause, ...fields });
    };
    // A connection that has as many streams as it may have, so that its further calls wait.
    const full = clients.fullConnection();
    noteStuck("streams", full && { address: full.remoteAddress, user: "", count: full.streams });
    // A watcher that starts at a future revision gets nothing until then. That counts only if this member is up to date, because
    // its clients may otherwise know the revision from other members.
    const isUpToDate = states.own === "serving";
    const ahead = isUpToDate ? watch.furthestAhead() : null;
    const count = Math.min(ahead?.revisions ?? 0, Number.MAX_SAFE_INTEGER);
    noteStuck("futureRevision", ahead && { ...clientOfWatcher(ahead.watcher), count });
  }

  #noteBacklogs(): void {
    const { memory, watch } = this.#context;
    const { config, loop, machine } = this.#context.replica;
    const { buffer } = machine;
    const noteBudget = (
      cause: EventCauses["backlog"],
      bytes: number,
      limitBytes: number,
      isAwaited = false,
    ): void => {
      const isFull = isAwaited || bytes > limitBytes * BUDGET_SHARE;
      this.#note(cause, isFull ? { kind: "backlog", cause, bytes, limitBytes } : null);
    };
    noteBudget("proposals", memory.calls.bytes, memory.calls.bytesMax);
    noteBudget("storeBuffer", buffer.memoryBytes, config.storeBufferBytes);
    // One client waits when its share is used up, long before the whole budget is.
    const { responses } = memory;
    noteBudget("responses", responses.bytes, responses.bytesMax, responses.isNeeded);

    const noteQueue = (cause: EventCauses["backlog"], count: number, countMax: number): void =>
      this.#note(cause, count > countMax ? { kind: "backlog", cause, count } : null);
    noteQueue("unapplied", loop.applyBacklog, UNAPPLIED_ENTRIES);
    noteQueue("unstored", buffer.appliedIndex - buffer.durableIndex, UNSTORED_ENTRIES);
    const lagBefore = this.#watcherLag;
    this.#watcherLag = watch.slowWatcherCount === 0 ? 0 : watch.backlog().revisions;
    // A lag that has shrunk since the last tick is not recorded, because the watcher is catching up. For example, after a lag of
    // 5,000 revisions, a lag of 4,999 is not recorded, but one of 5,000 is.
    const catchingUpLagMax = lagBefore - 1;
    noteQueue("watcher", this.#watcherLag, Math.max(WATCHER_REVISIONS, catchingUpLagMax));
  }

  /** Notes whether the state `name` holds now. `state` is null if it does not. The state's episode keeps the highest figures. */
  #note(name: string, state: NewEvent | null): void {
    let active = this.#activeStates.get(name);
    if (state === null) {
      active?.condition.end();
      this.#activeStates.delete(name);
      return;
    }
    active ??= { condition: new Condition(this.#context.events), seconds: 0 };
    this.#activeStates.set(name, active);
    if (++active.seconds <= SECONDS_MIN) return;
    // A new episode is dated back to when the state began.
    const episode = active.condition.holds(state, SECONDS_MIN * 1000);
    episode.bytes = Math.max(episode.bytes, state.bytes ?? 0);
    episode.count = Math.max(episode.count, state.count ?? 0);
  }
}
