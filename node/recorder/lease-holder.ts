/**
 * The record that a member keeps about the holder of a lease: the client that was granted the lease, or last renewed it. The
 * record is not replicated, and its times are from this member's `performance.now()`.
 */
import type { LeaseView } from "../../src/lease/lessor.ts";

/**
 * The share of the TTL after which a client gives its lease up. It is less than 1, because clients count from the moment at which
 * they sent a renewal.
 */
const GIVES_UP_AT = 0.9;
/** Renewals that arrive within this share of the TTL after a late one may have been queued before the client gave up. */
const QUEUED_FOR = 0.1;
/** Grants share one time and one holder if they are closer together than both this and a hundredth of their TTL. */
const SHARED_MS_MAX = 1_000;

export interface Span {
  readonly fromMs: number;
  toMs: number;
}

export class ClientConnection {
  /** The member to which the client is connected; 0 for clients of older members, which do not report their clients. */
  readonly member: bigint;
  readonly address: string;
  /** The common name of the client's certificate. Empty if it has none, or if the client is connected to another member. */
  readonly name: string;
  closedMs: number | null = null;
  #lastGrant: Holder | null = null;

  constructor(member: bigint, address: string, name: string) {
    this.member = member;
    this.address = address;
    this.name = name;
  }

  /**
   * Returns the holder for a new lease. Leases that are granted together share one holder, so that those which are never renewed
   * take next to no memory.
   */
  holderOfGrant(user: string, ttlMs: number, nowMs: number): Holder {
    const last = this.#lastGrant;
    const isNear =
      last !== null && Math.abs(nowMs - last.lastMs) < Math.min(SHARED_MS_MAX, ttlMs / 100);
    if (isNear && last.user === user) return last;
    const isKept = false;
    this.#lastGrant = new Holder(this, user, nowMs, isKept);
    return this.#lastGrant;
  }
}

export class Holder {
  connection: ClientConnection;
  user: string;
  readonly grantedMs: number | null;
  /**
   * Whether a client keeps the lease alive, or has tried to. Until then, several leases may share the holder, so the holder must
   * not change.
   */
  readonly isKept: boolean;
  renewedMs: number | null = null;
  /** When a renewal was rejected for lack of permission; null if there was a successful one since. */
  rejectedMs: number | null = null;
  /**
   * A gap between two renewals that was long enough for the client to give the lease up. Null if there was none, or if a later
   * renewal shows that the client has not given up.
   */
  lapse: Span | null = null;
  /** The last round of news to the peers (lease-news.ts) for which the lease was queued; -1 if there was none. */
  round = -1;

  constructor(
    connection: ClientConnection,
    user: string,
    grantedMs: number | null,
    isKept: boolean,
  ) {
    this.connection = connection;
    this.user = user;
    this.grantedMs = grantedMs;
    this.isKept = isKept;
  }

  /** The time from which the client counts the TTL: the last renewal, or else the grant. -Infinity if both are unknown. */
  get lastMs(): number {
    return this.renewedMs ?? this.grantedMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Notes a renewal. A renewal that comes too late sets `lapse`, and one that comes clearly after that clears it again. */
  renew(connection: ClientConnection, user: string, ttlMs: number, nowMs: number): void {
    if (this.isOverdue(ttlMs, nowMs)) this.lapse = { fromMs: this.lastMs, toMs: nowMs };
    else if (this.lapse !== null && nowMs > this.lapse.toMs + QUEUED_FOR * ttlMs) this.lapse = null;
    this.connection = connection;
    this.user = user;
    this.renewedMs = nowMs;
    this.rejectedMs = null;
  }

  /**
   * Whether the client must assume that it has lost the lease. The lease may still exist, since a new leader restarts the TTL.
   */
  isOverdue(ttlMs: number, nowMs: number): boolean {
    return Number.isFinite(this.lastMs) && nowMs - this.lastMs >= GIVES_UP_AT * ttlMs;
  }
}

export function holderOf({ holder }: LeaseView): Holder | null {
  return holder instanceof Holder ? holder : null;
}

/**
 * Returns a holder that belongs to this lease alone, and so may be changed. Creates one if the lease has none, or shares one.
 * `connection` and `user` are used only if no client is known yet.
 */
export function keptHolderOf(lease: LeaseView, connection: ClientConnection, user: string): Holder {
  const known = holderOf(lease);
  if (known?.isKept === true) return known;
  const isKept = true;
  const holder = new Holder(
    known?.connection ?? connection,
    known?.user ?? user,
    known?.grantedMs ?? null,
    isKept,
  );
  lease.holder = holder;
  return holder;
}
