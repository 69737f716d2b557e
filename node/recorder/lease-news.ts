/**
 * Exchanges news with the peers about the holder of each lease: the client that uses it. So the leader can explain an expiry even
 * if the client used another member, which may be down by then. The news has grants and renewals, closed client connections,
 * ended leases, and the sender's outages: the periods in which it could not renew leases.
 *
 * Changes are queued, and sent in rounds of one message to each peer. A message has ages instead of times, so the members' clocks
 * need not agree. The news travels with the Raft messages. Lost news is not sent again, because the
 * next renewal repeats it.
 *
 * A new leader may have been down when the leases were last renewed. So after a leader change, each member sends a recap: news of
 * all leases, spread over as many rounds as that takes.
 *
 * `lease-holders.ts` queues the news, and passes on what arrives from the peers.
 */
import type { ConnectionNews, HolderNews, LeaseEnd, LeaseNews } from "../../src/api/gen/holders.ts";
import { encodePeerMessages, peerMessages } from "../../src/api/gen/peer.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { LeaseView } from "../../src/lease/lessor.ts";
import { NO_MEMBER, type MemberId } from "../../src/raft/types.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { ClientConnection, holderOf, ensureOwnHolder } from "./lease-holder.ts";
import type { LeaseOutages } from "./lease-outages.ts";

/**
 * News is sent this many times in an election timeout. A peer counts as silent after one election timeout, so several messages
 * must be missed for that.
 */
const ROUNDS_PER_ELECTION = 4;
/** The most leases in one message. Encoding or applying that many takes about 2 ms. */
const LEASES_MAX = 4_000;
/** The most ended leases in one message. */
const ENDS_MAX = 200;
/** The most outages in one message. The newest ones are sent. */
const OUTAGES_MAX = 8;
/**
 * The most connections that are remembered, which is more than a member accepts. Beyond that, the oldest ones are forgotten,
 * since their closing must have been missed.
 */
const CONNECTIONS_MAX = 50_000;
/** The age of something that has never happened. Most ages are of that kind, and 0 takes no bytes on the wire. */
const NEVER = 0;

export class LeaseNewsExchange {
  readonly #replica: Replica;
  readonly #outages: LeaseOutages;
  readonly #startedUnixMs = Date.now();
  /** The open connections of other members, by member and address. */
  readonly #remoteConnections = new Map<string, ClientConnection>();
  // These three queues become the next message.
  #changedLeases: LeaseView[] = [];
  #closedConnections: ClientConnection[] = [];
  #endedLeases: LeaseEnd[] = [];
  /** The number of the round for which news is being queued. */
  #round = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** The leader at the last round. */
  #leader: MemberId = NO_MEMBER;
  /** Whether that leader still needs a recap. */
  #owesRecap = false;
  /**
   * The position of the running recap. While the leader is not connected, it is dropped, and the recap later starts over. Keeping
   * it would leak memory: a Map's iterator holds on to each table that the Map has had since the iterator's last step.
   */
  #recap: Iterator<LeaseView, undefined> | null = null;

  constructor(replica: Replica, outages: LeaseOutages) {
    this.#replica = replica;
    this.#outages = outages;
  }

  /** Queues the lease for the next round, for example after a grant or a renewal. Does nothing if the queue is full. */
  queueLease(lease: LeaseView): void {
    const holder = holderOf(lease);
    if (holder === null || this.#changedLeases.length >= LEASES_MAX) return;
    // `holder.round` avoids queuing a lease twice in one round. But it can be trusted only once a client has tried to renew the
    // lease. Until then, leases that were granted together may share one holder, and another of them may have set it.
    const isQueued = holder.wasRenewalTried && holder.round === this.#round;
    if (isQueued) return;
    holder.round = this.#round;
    this.#changedLeases.push(lease);
  }

  queueClosedConnection(connection: ClientConnection): void {
    this.#closedConnections.push(connection);
  }

  /**
   * Queues an ended lease for the next round. Revocations can be frequent, so they may fill only a quarter of the queue. The rest
   * is reserved for expiries.
   */
  queueEndedLease(end: LeaseEnd): void {
    const hasExpired = end.revoker === null;
    const queuedMax = hasExpired ? ENDS_MAX : ENDS_MAX / 4;
    if (this.#endedLeases.length < queuedMax) this.#endedLeases.push(end);
  }

  /**
   * Sends the news if it is due. While `hasClients`, even empty news is sent, so that the peers can tell a silent client from a
   * silent member.
   */
  tick(nowMs: number, hasClients: boolean): void {
    const { config, links } = this.#replica;
    // A round begins early if the queue of leases is half full, because a full queue drops news.
    const isHalfFull = this.#changedLeases.length >= LEASES_MAX / 2;
    if (!isHalfFull && nowMs - this.#sentMs < config.electionMs / ROUNDS_PER_ELECTION) return;
    this.#sentMs = nowMs;
    const isRecapping = this.#continueRecap();
    const queuedCount =
      this.#changedLeases.length + this.#closedConnections.length + this.#endedLeases.length;
    if (queuedCount === 0 && !hasClients && !isRecapping) return;
    const active = links.all().filter(({ isActive }) => isActive);
    if (active.length > 0) {
      const leaseNews = this.#buildNews(nowMs);
      const bytes = copyBytes(encodePeerMessages(peerMessages({ leaseNews })));
      for (const link of active) link.sendNews(bytes);
    }
    this.#changedLeases = [];
    this.#closedConnections = [];
    this.#endedLeases = [];
    this.#round++;
  }

  /** Applies a peer's news, except for the ended leases, which the caller handles. */
  hear(peer: MemberId, news: LeaseNews, nowMs: number): void {
    const outages = news.outages.slice(-OUTAGES_MAX).map(({ isLeaderless, fromAgeMs, toAgeMs }) => {
      return { isLeaderless, fromMs: nowMs - fromAgeMs, toMs: nowMs - toAgeMs };
    });
    // Null unless the peer has restarted since its previous message.
    const heardBeforeRestartMs = this.#outages.onHeard(peer, news.startedUnixMs, outages, nowMs);
    if (heardBeforeRestartMs !== null) this.#closeConnectionsOf(peer, heardBeforeRestartMs);
    for (const reported of news.connections) {
      const connection = this.#applyConnectionNews(reported, nowMs);
      // In a recap, a peer also passes on what it has heard about the clients of other members. Ages do not include the time in
      // transit, so a renewal looks later with each hop. The slack keeps such secondhand news from replacing a direct report of
      // the same renewal.
      const slackMs = reported.member === peer ? 0 : this.#replica.config.electionMs;
      for (const holder of reported.holders)
        this.#applyHolderNews(connection, holder, slackMs, nowMs);
    }
  }

  /** Updates a lease's holder. A reported renewal counts only if it is more than `slackMs` later than the known one. */
  #applyHolderNews(
    connection: ClientConnection,
    reported: HolderNews,
    slackMs: number,
    nowMs: number,
  ): void {
    const lease = this.#replica.machine.lessor.find(reported.id);
    if (lease === undefined) return;
    const ttlMs = lease.ttl * 1000;
    const grantedMs = timeOf(reported.grantedAgeMs, nowMs);
    if (lease.holder === null && grantedMs !== null)
      lease.holder = connection.holderOfGrant(reported.user, ttlMs, grantedMs);
    // `isKept` says whether a client has tried to renew the lease. If none has, the news has nothing but the grant.
    if (!reported.isKept) return;
    const holder = ensureOwnHolder(lease, connection, reported.user);
    const renewedMs = timeOf(reported.renewedAgeMs, nowMs);
    if (renewedMs !== null && (holder.renewedMs === null || renewedMs > holder.renewedMs + slackMs))
      holder.renew(connection, reported.user, ttlMs, renewedMs);
    const rejectedMs = timeOf(reported.rejectedAgeMs, nowMs);
    // A rejected renewal matters only if it came after the last successful renewal or the grant (`ttlStartMs`).
    if (rejectedMs !== null && rejectedMs > holder.ttlStartMs) holder.rejectedMs = rejectedMs;
  }

  /** Returns this member's record of the reported connection. The record is remembered until the connection closes. */
  #applyConnectionNews(
    { member, address, closedAgeMs }: ConnectionNews,
    nowMs: number,
  ): ClientConnection {
    const name = `${member} ${address}`;
    const connection =
      this.#remoteConnections.get(name) ?? new ClientConnection(member, address, "");
    connection.closedMs = timeOf(closedAgeMs, nowMs);
    if (connection.closedMs === null) setBounded(this.#remoteConnections, name, connection);
    else this.#remoteConnections.delete(name);
    return connection;
  }

  /**
   * Marks all client connections of a peer that has restarted as closed. They ended at some time after the peer was last heard.
   * The peer's silence begins at `heardMs`, and can be blamed for a lost lease only if the connection closed later than that.
   */
  #closeConnectionsOf(peer: MemberId, heardMs: number): void {
    for (const [name, connection] of this.#remoteConnections) {
      if (connection.member !== peer) continue;
      connection.closedMs = heardMs + 1;
      this.#remoteConnections.delete(name);
    }
  }

  /**
   * Queues the next leases of the recap for a new leader. Returns false if no recap is due, or if the leader is not connected.
   */
  #continueRecap(): boolean {
    const { links, machine } = this.#replica;
    const leader = this.#replica.leader();
    const isConnected = links.activeSinceMs(leader) !== null;
    const isNewLeader = leader !== this.#leader;
    // Each new leader gets a recap from the beginning.
    if (isNewLeader) this.#owesRecap = machine.lessor.size > 0;
    if (isNewLeader || !isConnected) this.#recap = null;
    this.#leader = leader;
    if (!this.#owesRecap || !isConnected) return false;
    this.#recap ??= machine.lessor.all();
    for (let left = LEASES_MAX - this.#changedLeases.length; left > 0; left--) {
      const { done, value } = this.#recap.next();
      if (done === true) {
        this.#recap = null;
        this.#owesRecap = false;
        break;
      }
      this.queueLease(value);
    }
    return true;
  }

  #buildNews(nowMs: number): LeaseNews {
    const ageOf = (atMs: number | null): number =>
      atMs === null ? NEVER : Math.max(1, Math.round(nowMs - atMs));
    // The holders are grouped by connection. A closed connection is reported even if it has none.
    const groups = new Map<ClientConnection, HolderNews[]>(
      this.#closedConnections.map((closed) => [closed, []]),
    );
    for (const lease of this.#changedLeases) {
      const holder = holderOf(lease);
      if (holder === null) continue;
      const group = groups.getOrInsert(holder.connection, []);
      group.push({
        id: lease.id,
        user: holder.user,
        grantedAgeMs: ageOf(holder.grantedMs),
        renewedAgeMs: ageOf(holder.renewedMs),
        rejectedAgeMs: ageOf(holder.rejectedMs),
        isKept: holder.wasRenewalTried,
      });
    }
    return {
      startedUnixMs: this.#startedUnixMs,
      connections: Array.from(groups, ([{ member, address, closedMs }, holders]) => {
        return { member, address, closedAgeMs: ageOf(closedMs), holders };
      }),
      outages: this.#outages.own.slice(-OUTAGES_MAX).map(({ isLeaderless, fromMs, toMs }) => {
        return { isLeaderless, fromAgeMs: ageOf(fromMs), toAgeMs: ageOf(toMs) };
      }),
      ends: this.#endedLeases,
    };
  }
}

/** Adds the connection, and forgets the oldest one if there are more than `CONNECTIONS_MAX`. */
export function setBounded(
  connections: Map<string, ClientConnection>,
  name: string,
  connection: ClientConnection,
): void {
  connections.set(name, connection);
  if (connections.size > CONNECTIONS_MAX) connections.delete(connections.keys().next().value ?? "");
}

function timeOf(ageMs: number, nowMs: number): number | null {
  return ageMs === NEVER ? null : nowMs - ageMs;
}
