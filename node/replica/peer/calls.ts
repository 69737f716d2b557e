/**
 * Unary calls to other members. There is one gRPC client for each peer and lane, which the first call on it creates.
 *
 * Raft messages go over a separate stream to each peer, called the link (`link.ts`). The link tries the peer's URLs until one
 * works, and its `Route` has that URL. Calls use the same URL, or the peer's first URL until the link has connected.
 */
import type { Client } from "@grpc/grpc-js";
import { Peer } from "../../../src/api/gen/methods.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import type { HashKVResponse } from "../../../src/api/gen/maintenance.ts";
import type { DescribeResponse, LeaseRenewResponse } from "../../../src/api/gen/peer.ts";
import { API_ERRORS, codeOfStatus, toError } from "../../../src/api/api-errors.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import { QuorateError, type ErrorCode } from "../../../src/base/errors.ts";
import type { Member } from "../../../src/state-machine/members.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import type { Identity } from "../storage/data-dir.ts";
import { checked } from "./checksum.ts";
import { type PeerDialer, requestFor } from "./dialer.ts";
import { grpcJs } from "./grpc-js.ts";
import { makeHandshake } from "./handshake.ts";
import type { Route } from "./link.ts";

const DEADLINE_MS = 5_000;
/** The most lease renewals in one call. */
const RENEWALS_MAX = 1_000;

/** The codes of a peer's errors that clients see. Any other code, such as an exceeded deadline, is reported as "unavailable". */
const CODES_PASSED_ON: ReadonlySet<ErrorCode> = new Set([
  "unknown",
  "invalidArgument",
  "notFound",
  "resourceExhausted",
  "failedPrecondition",
  "outOfRange",
]);

interface RpcError extends Error {
  readonly code?: number;
  readonly details?: string;
}

/** Renewals that go to the leader in one call. The answer has the order of `ids`. */
interface Renewals {
  readonly isChecked: boolean;
  readonly leader: MemberId;
  readonly ids: bigint[];
  readonly answer: Promise<LeaseRenewResponse>;
}

/**
 * Each lane is a connection of its own, with its own window and its own backpressure at the peer. So a short call waits neither
 * for large replies, nor for streams that clients do not read.
 */
export type Lane = "short" | "large" | "streams";

interface PeerClients {
  readonly lanes: Map<Lane, Client>;
  readonly url: string;
  /** The route of the link when the client was created. The link gets a new route object each time that it reconnects. */
  readonly route: Route | null;
}

export class PeerCalls {
  readonly #memberOf: (id: MemberId) => Member | null;
  readonly #dial: PeerDialer;
  readonly #routeTo: (id: MemberId) => Route | null;
  readonly #clients = new Map<MemberId, PeerClients>();
  /** The renewals of this event-loop iteration, by user. */
  readonly #renewals = new Map<string, Renewals>();

  constructor(
    member: (id: MemberId) => Member | null,
    dial: PeerDialer,
    routeTo: (id: MemberId) => Route | null,
  ) {
    this.#routeTo = routeTo;
    this.#memberOf = member;
    this.#dial = dial;
  }

  /**
   * Renews a lease at the leader. Returns the TTL in seconds, or 0 if there is no such lease. A user's renewals of one event-loop
   * iteration share one call. Users do not share a call, because its answer waits for the slowest renewal. If `isChecked`,
   * the leader checks the user's permission, and may return `DENIED_TTL`.
   */
  async renewLease(
    leader: MemberId,
    id: bigint,
    user: string = "",
    isChecked: boolean = false,
  ): Promise<number> {
    let batch = this.#renewals.get(user);
    if (
      batch?.leader !== leader ||
      batch.isChecked !== isChecked ||
      batch.ids.length >= RENEWALS_MAX
    ) {
      batch = this.#beginRenewals(leader, user, isChecked);
      this.#renewals.set(user, batch);
    }
    const at = batch.ids.push(id) - 1;
    const { ttls } = await batch.answer;
    return ttls[at] ?? 0;
  }

  /** Returns an empty batch, which is sent at the end of this event-loop iteration with the IDs that it has by then. */
  #beginRenewals(leader: MemberId, user: string, isChecked: boolean): Renewals {
    const ids: bigint[] = [];
    const iterationEnded = new Promise<void>((resolve) => setImmediate(resolve));
    const answer = iterationEnded.then(() => {
      if (this.#renewals.get(user)?.ids === ids) this.#renewals.delete(user);
      return this.ask(leader, Peer.leaseRenew, {
        ids,
        tellsHolders: true,
        checkedUser: isChecked ? user : "",
      });
    });
    return { leader, isChecked, ids, answer };
  }

  describe(peer: MemberId, padding: Uint8Array = EMPTY): Promise<DescribeResponse> {
    return this.ask(peer, Peer.describe, { padding });
  }

  /** The peer's hash of its history at `revision`. */
  hashKv(peer: MemberId, revision: number, deadlineMs: number): Promise<HashKVResponse> {
    return this.ask(peer, Peer.hashKv, { revision }, deadlineMs);
  }

  /**
   * Reports to `peer` that its data differ from those of the majority. `condemned` lists all members that differ. Returns whether
   * the peer rebuilds itself.
   */
  async reportDivergence(
    self: Identity,
    peer: MemberId,
    reason: string,
    condemned: readonly MemberId[],
    copyId: bigint,
  ): Promise<boolean> {
    const handshake = makeHandshake(self, peer);
    const { rebuilds } = await this.ask(peer, Peer.condemn, {
      handshake,
      reason,
      condemned: [...condemned],
      byWitnesses: true,
      copyId,
    });
    return rebuilds;
  }

  /** Reports to `peer` that all members had the hash with which it has answered. */
  async reportAgreement(self: Identity, peer: MemberId, answer: HashKVResponse): Promise<void> {
    const { copyId, hashRevision } = answer;
    await this.ask(peer, Peer.agreed, {
      handshake: makeHandshake(self, peer),
      copyId,
      hashRevision,
    });
  }

  /**
   * Returns the client for `peer`, for calls that have no method here. The client is replaced whenever the link has reconnected.
   * Otherwise grpc-js would keep trying a dead address for two minutes, as long as the kernel does.
   */
  clientOf(peer: MemberId, lane: Lane = "short"): Client {
    const route = this.#routeTo(peer);
    const url = this.urlOf(peer);
    let clients = this.#clients.get(peer);
    if (clients?.url !== url || clients.route !== route) {
      // Closing a client fails the calls that still wait for its connection. After a renewal, they are about to get one.
      this.#closeClientsOf(peer, route?.isRenewed === true ? DEADLINE_MS : 0);
      clients = { lanes: new Map(), url, route };
      this.#clients.set(peer, clients);
    }
    const client =
      clients.lanes.get(lane) ?? this.#dial([url], lane === "short" ? "calls" : "bulk");
    clients.lanes.set(lane, client);
    return client;
  }

  #closeClientsOf(peer: MemberId, delayMs: number = 0): void {
    for (const client of this.#clients.get(peer)?.lanes.values() ?? []) {
      if (delayMs === 0) client.close();
      else setTimeout(() => client.close(), delayMs).unref();
    }
    this.#clients.delete(peer);
  }

  urlOf(peer: MemberId): string {
    const member = this.#memberOf(peer);
    // The peer is usually the leader, which this member's list may lack. After `noLeader`, `runOnLeader` retries even a write.
    if (member === null) throw toError(API_ERRORS.noLeader);
    return this.#routeTo(peer)?.url ?? member.peerUrls[0] ?? "";
  }

  /**
   * Called when the member list may have changed. Closes each client whose URL is not the first peer URL of a current member.
   * Otherwise a connection without TLS, for example, would stay open after its peer has moved to https.
   *
   * This also closes a working client if the link uses another of the peer's URLs. That only costs a new connection: calls in
   * progress still complete, and the next call creates a client again.
   */
  update(members: readonly Member[]): void {
    for (const [peer, { url }] of this.#clients) {
      if (members.some(({ id, peerUrls }) => id === peer && peerUrls[0] === url)) continue;
      this.#closeClientsOf(peer);
    }
  }

  close(): void {
    this.update([]);
  }

  async ask<Request, Response>(
    peer: MemberId,
    method: MethodSpec<Request, Response>,
    request: Request,
    deadlineMs: number = DEADLINE_MS,
  ): Promise<Response> {
    return await askPeer(this.clientOf(peer), method, request, deadlineMs);
  }
}

/** Makes one unary call. Rejects with the code and text of the peer's error. */
export function askPeer<Request, Response>(
  client: Client,
  method: MethodSpec<Request, Response>,
  request: Request,
  deadlineMs: number,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest<Request, Response>(
      method.path,
      (message) => requestFor(client, method.encodeRequest(message)),
      (bytes) => method.decodeResponse(checked(bytes)),
      request,
      new (grpcJs().Metadata)(),
      { deadline: Date.now() + deadlineMs },
      (error: RpcError | null, response) => {
        if (error === null && response !== undefined) resolve(response);
        else reject(peerError(error));
      },
    );
  });
}

/** Asks the member at `peerUrl` which cluster it belongs to. */
export async function describePeer(
  dial: PeerDialer,
  peerUrl: string,
  deadlineMs: number,
): Promise<DescribeResponse> {
  const client = dial([peerUrl]);
  try {
    return await askPeer(client, Peer.describe, { padding: EMPTY }, deadlineMs);
  } finally {
    client.close();
  }
}

function peerError(error: RpcError | null): QuorateError {
  const code = codeOfStatus(error?.code);
  return new QuorateError(
    code !== null && CODES_PASSED_ON.has(code) ? code : "unavailable",
    error?.details ?? "the peer did not answer",
    error,
  );
}
