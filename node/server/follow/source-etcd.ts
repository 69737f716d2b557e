/**
 * Follows an etcd, as in a live migration, by watching all its keys. Each event has the revision, the create revision, and the
 * version of its key, so this cluster builds the same history (src/state-machine/followed-revision.ts). Leases, users, and roles
 * have no events, so they are polled.
 */
import {
  encodeFollowChange,
  encodeFollowedRevision,
  FollowAction,
  followChange,
  followedRevision,
  type FollowedRevision,
  type StoredLease,
} from "../../../src/api/gen/command.ts";
import { type Event, event, EventType } from "../../../src/api/gen/mvcc.ts";
import { type Client, CompactedError, type WatchEvent } from "../../../src/client/client.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { EtcdLeases, type ListedBy } from "./etcd-leases.ts";
import { EtcdUsers } from "./etcd-users.ts";
import { repeat, runTogether } from "./run-together.ts";
import {
  type FollowedCommand,
  type FollowedLog,
  OtherHistoryError,
  type Source,
  SourceGoneError,
} from "./source.ts";

/** How often leases, users, and roles are compared with etcd's. */
const COMPARE_EVERY_MS = 5_000;
/**
 * The size limit of one revision. A revision becomes one log entry, which goes to each member in one message of at most 512 MiB.
 */
const REVISION_BYTES_MAX = 128 * 1024 * 1024;
/**
 * Matches the versions of etcd before 3.6. In most of them, a compaction at revision 100 also removes the deletions that were
 * made in revision 100. A watch from 100 still succeeds, but silently lacks those deletions.
 */
const VERSIONS_THAT_DROP_DELETIONS = /^3\.[0-5]\./;

export class EtcdSource implements Source {
  readonly #replica: Replica;
  readonly #client: Client;
  readonly #leases: EtcdLeases;
  readonly #users: EtcdUsers;
  #highestEtcdRevision = 0;

  constructor(replica: Replica, client: Client) {
    this.#replica = replica;
    this.#client = client;
    this.#leases = new EtcdLeases(replica, client);
    this.#users = new EtcdUsers(replica, client);
  }

  /** The last revision of etcd that this cluster has applied. The two clusters number their revisions alike. */
  get applied(): number {
    return this.#replica.machine.store.revision;
  }

  /** The highest revision that etcd has reported to `position`; 0 before the first. */
  get revision(): number {
    return this.#highestEtcdRevision;
  }

  /** Returns etcd's current revision. Rejects if that is lower than this cluster's revision. */
  async position(signal: AbortSignal): Promise<number> {
    const { applied } = this;
    let revision = await this.#readRevision(signal);
    // An etcd that is behind this cluster was emptied or restored. But ask again first: an OtherHistoryError ends the following
    // for good, so a single stale answer must not cause it.
    if (revision < applied) revision = await this.#readRevision(signal);
    if (revision >= applied) return revision;
    throw new OtherHistoryError(
      `the followed cluster has another history: it ends at revision ${revision}, and this one has revision ${applied}`,
    );
  }

  async #readRevision(signal: AbortSignal): Promise<number> {
    const { revision } = await this.#client.kv.range("\0", { countOnly: true, signal });
    this.#highestEtcdRevision = Math.max(this.#highestEtcdRevision, revision);
    return revision;
  }

  async read(log: FollowedLog, signal: AbortSignal): Promise<void> {
    // If an etcd member is behind and leaves out a lease, a later comparison finds that lease.
    await runTogether(signal, (stopSignal) => [
      this.#readEvents(log, stopSignal),
      repeat(COMPARE_EVERY_MS, stopSignal, async () =>
        log.add(await this.#leaseChange(stopSignal, "anyMember")),
      ),
      repeat(COMPARE_EVERY_MS, stopSignal, async () => {
        if (await this.#users.haveChanged(stopSignal))
          await log.add([await this.#users.replacement(stopSignal)]);
      }),
    ]);
  }

  unreported(signal: AbortSignal): Promise<readonly FollowedCommand[]> {
    return this.#users.unreported(signal);
  }

  /** Returns the last changes to leases, which no event reports. Called during a takeover, once etcd takes no more writes. */
  async remainder(signal: AbortSignal): Promise<readonly FollowedCommand[]> {
    // Copying the users now would take too long, because neither cluster takes writes at this point of a takeover.
    if (await this.#users.haveChanged(signal))
      throw new QuorateError(
        "aborted",
        "users or roles have just changed in the followed cluster: try again",
      );
    return await this.#leaseChange(signal, "caughtUpMember");
  }

  /** Returns a command that makes the leases here match etcd's, if they differ. */
  async #leaseChange(signal: AbortSignal, from: ListedBy): Promise<readonly FollowedCommand[]> {
    const difference = await this.#leases.difference(signal, from);
    const isEqual = difference.leases.length + difference.revokedLeases.length === 0;
    return isEqual ? [] : [toCommand(difference)];
  }

  /**
   * Watches etcd from the first revision that this cluster lacks, and adds one command to `log` for each revision. Rejects with a
   * `SourceGoneError` if etcd has compacted a revision that is still needed. That shows in one of three ways:
   *
   * - A read before the watch fails. This keeps `log.onReading` from being called for a watch that cannot work: etcd first
   *   confirms a watch of a compacted revision, and only then cancels it.
   * - etcd cancels the watch.
   * - The watch skips a revision. A compaction at the watch's first revision can remove that revision without any error.
   */
  async #readEvents(log: FollowedLog, signal: AbortSignal): Promise<void> {
    let nextRevision = this.applied + 1;
    try {
      const hasEtcdReachedNext = (await this.position(signal)) >= nextRevision;
      if (hasEtcdReachedNext) {
        const { version } = await this.#client.maintenance.status({ signal });
        // After a compaction at 100, a read at 100 succeeds and a read at 99 fails. So if that compaction may have dropped the
        // deletions of revision 100, the read is made one revision earlier.
        const mayDropDeletions = VERSIONS_THAT_DROP_DELETIONS.test(version);
        const revision = mayDropDeletions ? nextRevision - 1 : nextRevision;
        await this.#client.kv.range("\0", { revision, countOnly: true, signal });
      }
      // With fragments, etcd would take a long time for a revision with very many events.
      const options = { fromRevision: nextRevision, fragments: false, signal };
      const watch = this.#client.watch({ prefix: "" }, options);
      await watch.started;
      log.onReading();
      for await (const { events } of watch) {
        // A key may be attached to a lease that polling has not found yet. Such a lease is copied together with the key.
        const missingLeases = await this.#leases.missingFor(events, signal);
        for (const eventsOfRevision of groupByRevision(events)) {
          const wasRevisionSkipped = eventsOfRevision[0]?.row.modRevision !== nextRevision;
          if (wasRevisionSkipped) throw compactedRevisionError(nextRevision);
          await log.add([toRevisionCommand(nextRevision, eventsOfRevision, missingLeases)]);
          nextRevision++;
        }
      }
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      // Quorate also answers "compacted" after a restore has lowered its revision. That must not lead to a new seed, because this
      // cluster may have the only copy of some writes. `position` rejects then.
      await this.position(signal);
      throw compactedRevisionError(nextRevision, error);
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

/**
 * Returns the command that applies one revision, or that ends the following if the revision is too large. The leases that the
 * events need are moved from `missing` into the command.
 */
function toRevisionCommand(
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

function compactedRevisionError(revision: number, cause?: unknown): SourceGoneError {
  return new SourceGoneError(
    `the followed cluster has compacted revision ${revision}, which this one needs next: create this cluster again from a newer snapshot, and start it sooner after that, or compact the other one less often`,
    cause,
  );
}
