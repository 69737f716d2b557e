/**
 * Exchanges news with the peers about the holder of each lease: the client that uses it. So the leader can explain an expiry even
 * if the client used another member, which may be down by then.
 *
 * Changes are queued, and sent in rounds of one message to each peer. A message has ages instead of times, so the members' clocks
 * need not agree. The news travels with the Raft messages, and older members ignore it. Lost news is not sent again, because the
 * next renewal repeats it.
 */
import type { ConnectionNews, HolderNews, LeaseEnd, LeaseNews } from "../../src/api/gen/holders.ts";
import { encodePeerMessages, peerMessages } from "../../src/api/gen/peer.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { LeaseView } from "../../src/lease/lessor.ts";
import { NO_MEMBER, type MemberId } from "../../src/raft/types.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Links } from "../peer/links.ts";
import { ClientConnection, holderOf, keptHolderOf } from "./lease-holder.ts";
import type { LeaseOutages } from "./lease-outages.ts";

/**
 * News is sent this many times in an election timeout. A peer counts as silent after one election timeout, so several messages
 * must be missed for that.
 */
const ROUNDS_PER_ELECTION = 4;
/** The most leases in one message. Encoding or applying that many takes about 2 ms. */
const LEASES_MAX = 4_000;
const ENDS_MAX = 200;
const OUTAGES_MAX = 8;
/**
 * The most connections that are remembered, which is more than a member accepts. Beyond that, the oldest ones are forgotten,
 * since their closing must have been missed.
 */
const CONNECTIONS_MAX = 50_000;
/** The age of something that has never happened. Most ages are of that kind, and 0 takes no bytes on the wire. */
const NEVER = 0;

interface NewsContext extends Replica {
  readonly links: Links;
}

export class LeaseNewsExchange {
  readonly #context: NewsContext;
  readonly #outages: LeaseOutages;
  readonly #startedUnixMs = Date.now();
  /** The open connections of other members, by member and address. */
  readonly #remote = new Map<string, ClientConnection>();
  #changed: LeaseView[] = [];
  #closed: ClientConnection[] = [];
  #ends: LeaseEnd[] = [];
  #round = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #leader: MemberId = NO_MEMBER;
  /** Whether a new leader still needs a recap: news of all leases. It may have been down when they were last renewed. */
  #owesRecap = false;
  /**
   * The position of the running recap. It is dropped while the recap cannot advance, because a Map's iterator holds on to each
   * table that the Map has had since the iterator's last step.
   */
  #recap: Iterator<LeaseView, undefined> | null = null;

  constructor(context: NewsContext, outages: LeaseOutages) {
    this.#context = context;
    this.#outages = outages;
  }

  /** Queues the lease for the next news, because its holder has changed. */
  tell(lease: LeaseView): void {
    const holder = holderOf(lease);
    if (holder === null || this.#changed.length >= LEASES_MAX) return;
    // Skip a lease that is already queued for this round. That is known only if `isKept`, because other holders may be shared by
    // several leases.
    if (holder.isKept && holder.round === this.#round) return;
    holder.round = this.#round;
    this.#changed.push(lease);
  }

  tellClosed(connection: ClientConnection): void {
    this.#closed.push(connection);
  }

  /** Queues an ended lease for the next news. Revocations can be frequent, so they may fill only a quarter of the queue. */
  tellEnd(end: LeaseEnd): void {
    if (this.#ends.length < (end.revoker === null ? ENDS_MAX : ENDS_MAX / 4)) this.#ends.push(end);
  }

  /**
   * Sends the news if it is due. While `hasClients`, even empty news is sent, so that the peers can tell a silent client from a
   * silent member.
   */
  tick(nowMs: number, hasClients: boolean): void {
    const { config, links } = this.#context;
    const isHalfFull = this.#changed.length >= LEASES_MAX / 2;
    if (!isHalfFull && nowMs - this.#sentMs < config.electionMs / ROUNDS_PER_ELECTION) return;
    this.#sentMs = nowMs;
    const isRecapping = this.#continueRecap();
    const count = this.#changed.length + this.#closed.length + this.#ends.length;
    if (count === 0 && !hasClients && !isRecapping) return;
    const active = links.all().filter(({ isActive }) => isActive);
    if (active.length > 0) {
      const leaseNews = this.#build(nowMs);
      const bytes = copyBytes(encodePeerMessages(peerMessages({ leaseNews })));
      for (const link of active) link.sendNews(bytes);
    }
    this.#changed = [];
    this.#closed = [];
    this.#ends = [];
    this.#round++;
  }

  /** Applies a peer's news, except for the ended leases, which the caller handles. */
  hear(peer: MemberId, news: LeaseNews, nowMs: number): void {
    const reported = news.outages
      .slice(-OUTAGES_MAX)
      .map(({ isLeaderless, fromAgeMs, toAgeMs }) => {
        return { isLeaderless, fromMs: nowMs - fromAgeMs, toMs: nowMs - toAgeMs };
      });
    const heardBeforeRestartMs = this.#outages.onHeard(peer, news.startedUnixMs, reported, nowMs);
    if (heardBeforeRestartMs !== null) this.#closeAll(peer, heardBeforeRestartMs);
    for (const told of news.connections) {
      const connection = this.#connectionOf(told, nowMs);
      // A recap also covers the clients of other members. Such news has been delayed twice, which makes a renewal look later than
      // it was. The slack keeps it from replacing a direct report of the same renewal.
      const slackMs = told.member === peer ? 0 : this.#context.config.electionMs;
      for (const holder of told.holders) this.#hearHolder(connection, holder, slackMs, nowMs);
    }
  }

  /** Updates a lease's holder. A reported renewal counts only if it is more than `slackMs` later than the known one. */
  #hearHolder(
    connection: ClientConnection,
    told: HolderNews,
    slackMs: number,
    nowMs: number,
  ): void {
    const lease = this.#context.machine.lessor.find(told.id);
    if (lease === undefined) return;
    const ttlMs = lease.ttl * 1000;
    const grantedMs = timeOf(told.grantedAgeMs, nowMs);
    if (lease.holder === null && grantedMs !== null)
      lease.holder = connection.holderOfGrant(told.user, ttlMs, grantedMs);
    // No client has tried to renew the lease, so the news has nothing but the grant.
    if (!told.isKept) return;
    const holder = keptHolderOf(lease, connection, told.user);
    const renewedMs = timeOf(told.renewedAgeMs, nowMs);
    if (renewedMs !== null && (holder.renewedMs === null || renewedMs > holder.renewedMs + slackMs))
      holder.renew(connection, told.user, ttlMs, renewedMs);
    const rejectedMs = timeOf(told.rejectedAgeMs, nowMs);
    if (rejectedMs !== null && rejectedMs > holder.lastMs) holder.rejectedMs = rejectedMs;
  }

  #connectionOf({ member, address, closedAgeMs }: ConnectionNews, nowMs: number): ClientConnection {
    const name = `${member} ${address}`;
    const connection = this.#remote.get(name) ?? new ClientConnection(member, address, "");
    connection.closedMs = timeOf(closedAgeMs, nowMs);
    if (connection.closedMs === null) setBounded(this.#remote, name, connection);
    else this.#remote.delete(name);
    return connection;
  }

  /**
   * Marks all client connections of a peer that has restarted as closed. They ended at some time after the peer was last heard.
   */
  #closeAll(peer: MemberId, heardMs: number): void {
    for (const [name, connection] of this.#remote) {
      if (connection.member !== peer) continue;
      connection.closedMs = heardMs + 1;
      this.#remote.delete(name);
    }
  }

  /**
   * Queues the next leases of the recap for a new leader. Returns false if no recap is due, or if the leader is not connected.
   */
  #continueRecap(): boolean {
    const { links, machine } = this.#context;
    const leader = this.#context.leader();
    const isConnected = links.activeSinceMs(leader) !== null;
    const isNewLeader = leader !== this.#leader;
    if (isNewLeader) this.#owesRecap = machine.lessor.size > 0;
    if (isNewLeader || !isConnected) this.#recap = null;
    this.#leader = leader;
    if (!this.#owesRecap || !isConnected) return false;
    this.#recap ??= machine.lessor.all();
    for (let left = LEASES_MAX - this.#changed.length; left > 0; left--) {
      const { done, value } = this.#recap.next();
      if (done === true) {
        this.#recap = null;
        this.#owesRecap = false;
        break;
      }
      this.tell(value);
    }
    return true;
  }

  #build(nowMs: number): LeaseNews {
    const ageOf = (atMs: number | null): number =>
      atMs === null ? NEVER : Math.max(1, Math.round(nowMs - atMs));
    // The holders are grouped by connection. A closed connection is reported even if it has none.
    const groups = new Map<ClientConnection, HolderNews[]>(
      this.#closed.map((closed) => [closed, []]),
    );
    for (const lease of this.#changed) {
      const holder = holderOf(lease);
      if (holder === null) continue;
      const group = groups.get(holder.connection) ?? [];
      if (group.length === 0) groups.set(holder.connection, group);
      group.push({
        id: lease.id,
        user: holder.user,
        grantedAgeMs: ageOf(holder.grantedMs),
        renewedAgeMs: ageOf(holder.renewedMs),
        rejectedAgeMs: ageOf(holder.rejectedMs),
        isKept: holder.isKept,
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
      ends: this.#ends,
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
