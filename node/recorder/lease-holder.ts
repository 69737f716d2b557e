/**
 * The record that a member keeps about the holder of a lease: the client that was granted the lease, or last renewed it. When the
 * lease ends, `lease-verdict.ts` uses the record to tell why. The record is not replicated, and its times are from this member's
 * `performance.now()`.
 *
 * The record is a `Holder`. To save memory, leases that are granted to one client at about the same time share one. A lease gets
 * a `Holder` of its own when a client first tries to renew it.
 */
import type { LeaseView } from "../../src/lease/lessor.ts";

/**
 * The share of the TTL after which a client gives its lease up. It is less than 1, because clients count from the moment at which
 * they sent a renewal.
 */
const GIVE_UP_TTL_SHARE = 0.9;
/** Renewals that arrive within this share of the TTL after a late one may have been queued before the client gave up. */
const QUEUED_RENEWAL_TTL_SHARE = 0.1;
/**
 * Leases that share a holder also share its `grantedMs`. So their grants must be less than 1% of the TTL apart, and also less
 * than this: 100 ms for a TTL of 10 s, but only 1 s for a TTL of an hour.
 */
const SHARED_MS_MAX = 1_000;

/** A period of time. */
export interface Span {
  readonly fromMs: number;
  toMs: number;
}

/** A client's connection to this member or to a peer. */
export class ClientConnection {
  /** The member to which the client is connected; 0 if the client is unknown. */
  readonly member: bigint;
  readonly address: string;
  /** The common name of the client's certificate. Empty if it has none, or if the client is connected to another member. */
  readonly name: string;
  /** When the connection was closed; null while it is open. */
  closedMs: number | null = null;
  #lastGrantHolder: Holder | null = null;

  constructor(member: bigint, address: string, name: string) {
    this.member = member;
    this.address = address;
    this.name = name;
  }

  /** Returns the holder for a new lease: that of the previous grant if the two can share it, or else a new one. */
  holderOfGrant(user: string, ttlMs: number, nowMs: number): Holder {
    const last = this.#lastGrantHolder;
    const isAboutSameTime =
      last !== null && Math.abs(nowMs - last.ttlStartMs) < Math.min(SHARED_MS_MAX, ttlMs / 100);
    if (isAboutSameTime && last.user === user) return last;
    this.#lastGrantHolder = new Holder(this, user, nowMs, /* wasRenewalTried */ false);
    return this.#lastGrantHolder;
  }
}

export class Holder {
  connection: ClientConnection;
  user: string;
  /** When the lease was granted; null if this member does not know. */
  readonly grantedMs: number | null;
  /**
   * Whether a client has tried to renew the lease, with or without success. If so, this holder belongs to that lease alone. If
   * not, several leases may share it, so it must not change: `ensureOwnHolder` first gives the lease a holder of its own.
   */
  readonly wasRenewalTried: boolean;
  renewedMs: number | null = null;
  /** When a renewal was rejected for lack of permission; null if there was a successful one since. */
  rejectedMs: number | null = null;
  /**
   * A gap between two renewals that was long enough for the client to give the lease up. Null if there was none, or if a later
   * renewal shows that the client has not given up.
   */
  lapse: Span | null = null;
  /**
   * A member sends news about leases to its peers in numbered rounds (lease-news.ts). This is the last round for which the lease
   * was queued; -1 if there was none.
   */
  round = -1;

  constructor(
    connection: ClientConnection,
    user: string,
    grantedMs: number | null,
    wasRenewalTried: boolean,
  ) {
    this.connection = connection;
    this.user = user;
    this.grantedMs = grantedMs;
    this.wasRenewalTried = wasRenewalTried;
  }

  /** The time from which the client counts the TTL: the last renewal, or else the grant. -Infinity if both are unknown. */
  get ttlStartMs(): number {
    return this.renewedMs ?? this.grantedMs ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Notes a renewal, and updates `lapse`. For example, with a TTL of 10 s and a previous renewal at 0 s:
   * - A renewal at 9.5 s is overdue, so the lapse is from 0 s to 9.5 s.
   * - Another one at 10 s leaves the lapse, because the client may have sent it before it gave up.
   * - Another one at 12 s shows that the client has not given up, and clears the lapse.
   */
  renew(connection: ClientConnection, user: string, ttlMs: number, nowMs: number): void {
    if (this.isOverdue(ttlMs, nowMs)) this.lapse = { fromMs: this.ttlStartMs, toMs: nowMs };
    else if (this.lapse !== null && nowMs > this.lapse.toMs + QUEUED_RENEWAL_TTL_SHARE * ttlMs)
      this.lapse = null;
    this.connection = connection;
    this.user = user;
    this.renewedMs = nowMs;
    this.rejectedMs = null;
  }

  /**
   * Whether the client must assume that it has lost the lease. The lease may still exist, since a new leader restarts the TTL.
   */
  isOverdue(ttlMs: number, nowMs: number): boolean {
    return Number.isFinite(this.ttlStartMs) && nowMs - this.ttlStartMs >= GIVE_UP_TTL_SHARE * ttlMs;
  }
}

export function holderOf({ holder }: LeaseView): Holder | null {
  return holder instanceof Holder ? holder : null;
}

/**
 * Returns a holder that belongs to this lease alone, and so may be changed. Creates one if the lease has none, or shares one.
 * `connection` and `user` are used only if no client is known yet.
 */
export function ensureOwnHolder(
  lease: LeaseView,
  connection: ClientConnection,
  user: string,
): Holder {
  const known = holderOf(lease);
  if (known?.wasRenewalTried === true) return known;
  const holder = new Holder(
    known?.connection ?? connection,
    known?.user ?? user,
    known?.grantedMs ?? null,
    /* wasRenewalTried */ true,
  );
  lease.holder = holder;
  return holder;
}
