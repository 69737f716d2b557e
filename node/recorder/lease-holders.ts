/**
 * Tracks the holder of each lease, which is the client that uses it, and explains why a lease has ended. Commands such as
 * `quorate ctl lease history` show the result. Holders are not replicated. Instead, members tell each other about their own
 * clients in messages called news (lease-news.ts).
 *
 * Every lease ends with a log entry that revokes it, even if it has expired. Only the member that proposed the entry explains the
 * end. For an expiry, that member is the leader. For a client's revocation, it is the member that the client has called, which
 * knows the client's address. A replayed entry is not explained again.
 */
import type { ClientInfo, LeaseInfo, LeaseNews } from "../../src/api/gen/holders.ts";
import { lockNameOf } from "../../src/api/lease-ends.ts";
import { fromKey, toKey } from "../../src/base/bytes.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import type { LeaseView } from "../../src/lease/lessor.ts";
import { NO_MEMBER, type MemberId } from "../../src/raft/types.ts";
import type { Origin, RequestId } from "../../src/state-machine/command.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { EndedLeases } from "./ended-leases.ts";
import type { EventRecord } from "./event-record.ts";
import { ClientConnection, holderOf, ensureOwnHolder } from "./lease-holder.ts";
import { LeaseNewsExchange, setBounded } from "./lease-news.ts";
import { LeaseOutages } from "./lease-outages.ts";
import { judgeEnding } from "./lease-verdict.ts";
import { certificateName } from "../base/tls/certificate-name.ts";

/** At most this many keys of a lease are shown, and kept after its end. */
const KEYS_MAX = 16;
const KEY_BYTES_MAX = 2_048;
/** The size limit of `#revokers`. It needs one, because a revocation that fails leaves its entry behind. */
const REVOKERS_MAX = 10_000;
/** Stands for a client that is not known. */
const UNKNOWN_CLIENT = new ClientConnection(0n, "", "");
/** The remaining seconds of a lease that has ended. */
const NO_TIME_LEFT = -1;

export interface HoldersContext {
  readonly replica: Replica;
  readonly events: EventRecord;
}

export class LeaseHolders {
  /** The leases that have ended recently, with the reasons. */
  readonly ended: EndedLeases;
  /** The periods in which this member or a peer could not renew leases, for which the cluster may be blamed. */
  readonly outages: LeaseOutages;
  readonly #replica: Replica;
  readonly #news: LeaseNewsExchange;
  /** The open connections to this member that have used a lease, by address. */
  readonly #connections = new Map<string, ClientConnection>();
  /**
   * The clients that have asked to revoke a lease, by lease and user. The user is part of the key, so that a revocation never
   * shows the address of another user that asked at the same time.
   */
  readonly #revokers = new Map<string, ClientConnection>();

  constructor(context: HoldersContext) {
    this.#replica = context.replica;
    this.ended = new EndedLeases({ events: context.events, logger: context.replica.logger });
    this.outages = new LeaseOutages(
      context.replica.identity.memberId,
      context.replica.config.electionMs,
      performance.now(),
    );
    this.#news = new LeaseNewsExchange(context.replica, this.outages);
  }

  /** Returns the record of the call's connection, and creates it on first use. */
  connectionOf(call: ServerCall): ClientConnection {
    const known = this.#connections.get(call.remoteAddress);
    if (known !== undefined) return known;
    const { memberId } = this.#replica.identity;
    const connection = new ClientConnection(memberId, call.remoteAddress, certificateName(call));
    // If the call has ended, `onDisconnected` may have run already, and would never remove the entry.
    if (call.ended) connection.closedMs = performance.now();
    else setBounded(this.#connections, call.remoteAddress, connection);
    return connection;
  }

  onDisconnected(address: string): void {
    const connection = this.#connections.get(address);
    if (connection === undefined) return;
    this.#connections.delete(address);
    connection.closedMs = performance.now();
    this.#news.queueClosedConnection(connection);
  }

  onGranted(id: bigint, connection: ClientConnection, user: string): void {
    const lease = this.#replica.machine.lessor.find(id);
    if (lease === undefined) return;
    lease.holder = connection.holderOfGrant(user, lease.ttl * 1000, performance.now());
    this.#news.queueLease(lease);
  }

  /**
   * Called when a renewal cannot be answered at once, for example because it must go to the leader. Sets `wasRenewalTried` on the
   * lease's holder. If the renewal then fails and the lease expires, it is not reported as one that was never renewed.
   */
  onRenewalAttempted(id: bigint, connection: ClientConnection, user: string): void {
    const lease = this.#replica.machine.lessor.find(id);
    if (lease === undefined) return;
    const holder = holderOf(lease);
    if (holder === null || holder.wasRenewalTried) return;
    // Leases that were never renewed may share a holder. So this lease gets a copy of its own, in which `wasRenewalTried` is set.
    ensureOwnHolder(lease, connection, user);
    this.#news.queueLease(lease);
  }

  onRenewed(id: bigint, connection: ClientConnection, user: string): void {
    const lease = this.#replica.machine.lessor.find(id);
    if (lease !== undefined) this.onRenewedAt(lease, connection, user, performance.now());
  }

  onRenewedAt(lease: LeaseView, connection: ClientConnection, user: string, nowMs: number): void {
    ensureOwnHolder(lease, connection, user).renew(connection, user, lease.ttl * 1000, nowMs);
    this.#news.queueLease(lease);
  }

  /** Called when a renewal was rejected for lack of permission. This is noted only if the renewal came from the holder's host. */
  onRejected(id: bigint, connection: ClientConnection): void {
    const lease = this.#replica.machine.lessor.find(id);
    if (lease === undefined) return;
    const address = holderOf(lease)?.connection?.address;
    if (address === undefined || withoutPort(address) !== withoutPort(connection.address)) return;
    ensureOwnHolder(lease, connection, "").rejectedMs = performance.now();
    this.#news.queueLease(lease);
  }

  onRevokeRequested(id: bigint, connection: ClientConnection, user: string): void {
    if (this.#revokers.size >= REVOKERS_MAX) this.#revokers.clear();
    this.#revokers.set(`${id} ${user}`, connection);
  }

  /** Explains and records the end of a lease, if this member proposed the entry. Called before the entry revokes the lease. */
  onRevoking(id: bigint, origin: Origin, request: RequestId): void {
    const { machine, requestIds } = this.#replica;
    const isProposedHere = requestIds.hasIssued(request);
    // While this cluster follows another one, its leases end because they have ended there.
    if (!isProposedHere || machine.following.isActive) return;

    const revokerKey = `${id} ${origin.user}`;
    const revoker = this.#revokers.get(revokerKey);
    this.#revokers.delete(revokerKey);
    const lease = machine.lessor.find(id);
    if (lease === undefined) return;

    const info = leaseInfoOf(lease, NO_TIME_LEFT);
    const holder = holderOf(lease);
    // A lease that holds or waits for a lock was meant to be renewed, even if no renewal has arrived.
    const isInLockQueue = info.keys.some((key) => lockNameOf(toKey(key), id) !== null);
    // `own` marks an entry that a member proposed for itself, not for a client. It revokes a lease that way only on expiry.
    const isExpired = origin.own;
    const circumstances = {
      holder,
      ttlMs: lease.ttl * 1000,
      isExpired,
      isQueued: isInLockQueue,
      nowMs: performance.now(),
    };
    const { reason, blame } = judgeEnding(circumstances, this.outages);

    const end = {
      lease: info,
      unixMs: Date.now(),
      reason,
      // The revision after the entry, which makes a new revision only if it deletes keys.
      revision: machine.store.revision + (lease.keyCount > 0 ? 1 : 0),
      // If the entry names no user, the name in the client's certificate is shown.
      revoker: isExpired
        ? null
        : clientInfoOf(revoker ?? UNKNOWN_CLIENT, origin.user || (revoker?.name ?? "")),
      faultyMember: blame?.member ?? 0n,
      outageMs: Math.round(blame?.outageMs ?? 0),
    };
    const peersNeedCopy = this.ended.record(end);
    if (peersNeedCopy) this.#news.queueEndedLease(end);
  }

  onNews(peer: MemberId, news: LeaseNews): void {
    this.#news.hear(peer, news, performance.now());
    for (const end of news.ends) this.ended.copy(end);
  }

  /** Called in each heartbeat interval, before leases expire. */
  tick(nowMs: number): void {
    this.outages.tick(
      nowMs,
      this.#replica.config.heartbeatMs,
      this.#replica.leader() !== NO_MEMBER,
    );
    const hasClients = this.#connections.size > 0;
    this.#news.tick(nowMs, hasClients);
    this.ended.tick(nowMs);
  }
}

/** Describes the lease. `remainingSeconds` is -1 if the lease has ended, or if this member does not know the remaining time. */
export function leaseInfoOf(lease: LeaseView, remainingSeconds: number): LeaseInfo {
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for (const key of lease.keys()) {
    bytes += key.length;
    if (keys.length === KEYS_MAX || bytes > KEY_BYTES_MAX) break;
    keys.push(fromKey(key));
  }
  const holder = holderOf(lease);
  return {
    id: lease.id,
    ttlSeconds: lease.ttl,
    keys,
    keyCount: lease.keyCount,
    holder: holder === null ? null : clientInfoOf(holder.connection, holder.user),
    grantedUnixMs: unixMsOf(holder?.grantedMs ?? null),
    renewedUnixMs: unixMsOf(holder?.renewedMs ?? null),
    remainingSeconds,
  };
}

function clientInfoOf({ member, address, closedMs }: ClientConnection, user: string): ClientInfo {
  return { member, address, user, closedUnixMs: unixMsOf(closedMs) };
}

/** Converts a time of `performance.now()` to milliseconds since 1970. Null becomes 0. */
function unixMsOf(atMs: number | null): number {
  return atMs === null ? 0 : Math.round(Date.now() - (performance.now() - atMs));
}
