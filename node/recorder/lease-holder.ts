/**
 * The record that a member keeps about the client of a lease. The record is not replicated, and its times are from this member's
 * `performance.now()`.
 */
import type { LeaseView } from "../../src/lease/lessor.ts";

/** Clients count a lease's time from the moment they sent a renewal, so they give up a little before the whole TTL has passed. */
const GIVES_UP_AT = 0.9;
/** Renewals that arrive within this share of the TTL after a late one may have been queued before the client gave up. */
const QUEUED_FOR = 0.1;
/** Grants that are closer together than this, and than a hundredth of their TTL, share their time. */
const SHARED_MS_MAX = 1_000;

export interface Span {
  readonly fromMs: number;
  toMs: number;
}

export class ClientConnection {
  /** 0 for the clients of older members, which do not tell who they are. */
  readonly member: bigint;
  readonly address: string;
  /** The common name of the client's certificate. Empty if it has none, and at other members. */
  readonly name: string;
  closedMs: number | null = null;
  #lastGrant: Holder | null = null;

  constructor(member: bigint, address: string, name: string) {
    this.member = member;
    this.address = address;
    this.name = name;
  }

  /** Leases that are granted together share one holder, so that those which are never renewed take next to no memory. */
  holderOfGrant(user: string, ttlMs: number, nowMs: number): Holder {
    const last = this.#lastGrant;
    const isNear =
      last !== null && Math.abs(nowMs - last.lastMs) < Math.min(SHARED_MS_MAX, ttlMs / 100);
    if (isNear && last.user === user) return last;
    this.#lastGrant = new Holder(this, user, nowMs, false);
    return this.#lastGrant;
  }
}

export class Holder {
  connection: ClientConnection;
  user: string;
  readonly grantedMs: number | null;
  /** A client has tried to renew the lease. Until then the holder may be shared, and must not change. */
  readonly isKept: boolean;
  renewedMs: number | null = null;
  /** When a renewal was rejected for lack of permission; null if there was a successful one since. */
  rejectedMs: number | null = null;
  /** The time between two renewals that was too long for the client, until it shows that it has not given up. */
  lapse: Span | null = null;
  /** The last round of news for which the lease was queued. */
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

  /** From when the client counts the lease's time. */
  get lastMs(): number {
    return this.renewedMs ?? this.grantedMs ?? Number.NEGATIVE_INFINITY;
  }

  renew(connection: ClientConnection, user: string, ttlMs: number, nowMs: number): void {
    if (this.isOverdue(ttlMs, nowMs)) this.lapse = { fromMs: this.lastMs, toMs: nowMs };
    else if (this.lapse !== null && nowMs > this.lapse.toMs + QUEUED_FOR * ttlMs) this.lapse = null;
    this.connection = connection;
    this.user = user;
    this.renewedMs = nowMs;
    this.rejectedMs = null;
  }

  /** Whether the client must assume that it has lost the lease. It may still exist, since a new leader starts the TTL again. */
  isOverdue(ttlMs: number, nowMs: number): boolean {
    return Number.isFinite(this.lastMs) && nowMs - this.lastMs >= GIVES_UP_AT * ttlMs;
  }
}

export function holderOf({ holder }: LeaseView): Holder | null {
  return holder instanceof Holder ? holder : null;
}

/** The lease's own holder, which may be changed. `connection` and `user` count only if no client is known yet. */
export function keptHolderOf(lease: LeaseView, connection: ClientConnection, user: string): Holder {
  const known = holderOf(lease);
  if (known?.isKept === true) return known;
  const holder = new Holder(
    known?.connection ?? connection,
    known?.user ?? user,
    known?.grantedMs ?? null,
    true,
  );
  lease.holder = holder;
  return holder;
}
