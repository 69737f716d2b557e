/**
 * Follows an etcd by watching all its keys. Each event has the revision, the create revision, and the version of its key, so this
 * cluster builds the same history. See src/state-machine/followed-revision.ts.
 */
import {
  encodeFollowChange,
  encodeFollowedRevision,
  FollowAction,
  followChange,
  followedRevision,
  type FollowedRevision,
  type StoredLease,
} from "../../src/api/gen/command.ts";
import { type Event, event, EventType } from "../../src/api/gen/mvcc.ts";
import { type Client, CompactedError, type WatchEvent } from "../../src/client/client.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import type { Replica } from "../consensus/replica.ts";
import { EtcdLeases } from "./etcd-leases.ts";
import { EtcdUsers } from "./etcd-users.ts";
import { repeat, runTogether } from "./run-together.ts";
import {
  type FollowedCommand,
  type FollowedLog,
  OtherHistoryError,
  type Source,
  SourceGoneError,
} from "./source.ts";

const LOOK_EVERY_MS = 5_000;
/** An entry of the log goes to each member in one message, of at most 512 MiB. */
const REVISION_BYTES_MAX = 128 * 1024 * 1024;
/** Most releases before 3.6 remove the deletions at exactly the compacted revision, and send the rest of it to a watch. */
const DROPS_DELETIONS = /^3\.[0-5]\./;

export class EtcdSource implements Source {
  readonly #context: Replica;
  readonly #client: Client;
  readonly #leases: EtcdLeases;
  readonly #users: EtcdUsers;
  #revision = 0;

  constructor(context: Replica, client: Client) {
    this.#context = context;
    this.#client = client;
    this.#leases = new EtcdLeases(context, client);
    this.#users = new EtcdUsers(context, client);
  }

  get applied(): number {
    return this.#context.machine.store.revision;
  }

  get revision(): number {
    return this.#revision;
  }

  async position(signal: AbortSignal): Promise<number> {
    const { applied } = this;
    let revision = await this.#readRevision(signal);
    // The verdict is final, so a single stale answer must not decide it.
    if (revision < applied) revision = await this.#readRevision(signal);
    if (revision >= applied) return revision;
    throw new OtherHistoryError(
      `the followed cluster has another history: it ends at revision ${revision}, and this one has revision ${applied}`,
    );
  }

  async #readRevision(signal: AbortSignal): Promise<number> {
    const { revision } = await this.#client.kv.range("\0", { countOnly: true, signal });
    this.#revision = Math.max(this.#revision, revision);
    return revision;
  }

  async read(log: FollowedLog, signal: AbortSignal): Promise<void> {
    await runTogether(signal, (any) => [
      this.#readEvents(log, any),
      repeat(LOOK_EVERY_MS, any, async () => log.add(await this.#leaseChange(any, false))),
      repeat(LOOK_EVERY_MS, any, async () => {
        if (await this.#users.haveChanged(any)) await log.add([await this.#users.replacement(any)]);
      }),
    ]);
  }

  async remainder(signal: AbortSignal): Promise<readonly FollowedCommand[]> {
    // To read them now would take too long, while neither cluster takes writes.
    if (await this.#users.haveChanged(signal))
      throw new QuorateError(
        "aborted",
        "users or roles have just changed in the followed cluster: try again",
      );
    return await this.#leaseChange(signal, true);
  }

  async #leaseChange(signal: AbortSignal, exactly: boolean): Promise<readonly FollowedCommand[]> {
    const difference = await this.#leases.difference(signal, exactly);
    const isEqual = difference.leases.length + difference.revokedLeases.length === 0;
    return isEqual ? [] : [toCommand(difference)];
  }

  async #readEvents(log: FollowedLog, signal: AbortSignal): Promise<void> {
    let next = this.applied + 1;
    try {
      // Fails if the revision was compacted. A watch would begin, and then end.
      if ((await this.position(signal)) >= next) {
        const { version } = await this.#client.maintenance.status({ signal });
        const revision = DROPS_DELETIONS.test(version) ? next - 1 : next;
        await this.#client.kv.range("\0", { revision, countOnly: true, signal });
      }
      const options = { fromRevision: next, fragments: false, signal };
      const watch = this.#client.watch({ prefix: "" }, options);
      await watch.started;
      log.onReading();
      for await (const { events } of watch) {
        const missing = await this.#leases.missingFor(events, signal);
        for (const ofRevision of groupByRevision(events)) {
          // A compaction at the first revision may have removed it without a word.
          if (ofRevision[0]?.row.modRevision !== next) throw gone(next);
          await log.add([toRevision(next, ofRevision, missing)]);
          next++;
        }
      }
    } catch (error) {
      throw error instanceof CompactedError ? gone(next, error) : error;
    }
  }
}

function groupByRevision(events: readonly WatchEvent[]): readonly (readonly WatchEvent[])[] {
  const groups: WatchEvent[][] = [];
  for (const each of events) {
    const last = groups.at(-1);
    if (last?.[0]?.row.modRevision === each.row.modRevision) last.push(each);
    else groups.push([each]);
  }
  return groups;
}

/** `missing` has the leases that the revision may need, and possibly more. */
function toRevision(
  revision: number,
  events: readonly WatchEvent[],
  missing: Map<bigint, StoredLease>,
): FollowedCommand {
  const leases: StoredLease[] = [];
  for (const { row } of events) {
    const lease = missing.get(row.lease);
    if (lease === undefined) continue;
    leases.push(lease);
    missing.delete(row.lease);
  }
  const command = toCommand({ revision, leases, events: events.map(toWireEvent) });
  if (command.body.length <= REVISION_BYTES_MAX) return command;
  const reason = `revision ${revision} of the followed cluster has ${command.body.length} bytes, which exceeds the size limit of a log entry: create this cluster again from a newer snapshot`;
  const change = followChange({ action: FollowAction.diverge, reason });
  return { field: CommandField.follow, body: Buffer.from(encodeFollowChange(change)) };
}

function toWireEvent({ kind, row }: WatchEvent): Event {
  return event({ type: kind === "delete" ? EventType.delete : EventType.put, kv: row });
}

function toCommand(change: Partial<FollowedRevision>): FollowedCommand {
  const body = Buffer.from(encodeFollowedRevision(followedRevision(change)));
  return { field: CommandField.followedRevision, body };
}

function gone(revision: number, cause?: unknown): SourceGoneError {
  return new SourceGoneError(
    `the followed cluster has compacted revision ${revision}, which this one needs next: create this cluster again from a newer snapshot, and start it sooner after that, or compact the other one less often`,
    cause,
  );
}
