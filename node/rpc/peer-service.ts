/** The service for other members, on the peer port. */
import {
  encodeLeaseLeasesResponse,
  encodeLeaseTimeToLiveResponse,
  decodeLeaseTimeToLiveRequest,
} from "../../src/api/gen/lease.ts";
import type { LeaseLeasesResponse, LeaseTimeToLiveResponse } from "../../src/api/gen/lease.ts";
import {
  decodeMemberPromoteRequest,
  encodeMemberPromoteResponse,
} from "../../src/api/gen/cluster.ts";
import type { MemberPromoteResponse } from "../../src/api/gen/cluster.ts";
import {
  decodeFollowSwitchRequest,
  encodeFollowBeginResponse,
  encodeFollowPromoteResponse,
  encodeFollowStatusResponse,
  encodeFollowSwitchResponse,
} from "../../src/api/gen/follow.ts";
import { Peer } from "../../src/api/gen/methods.ts";
import {
  decodeCondemnRequest,
  decodeLeaseRenewRequest,
  decodePeerMessages,
  encodeCondemnResponse,
  encodeDescribeResponse,
  encodeFollowCatchUpResponse,
  encodeLeaseRenewResponse,
  encodePeerMessages,
} from "../../src/api/gen/peer.ts";
import type { CondemnResponse, Handshake, LeaseRenewResponse } from "../../src/api/gen/peer.ts";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { DecodeError } from "../../src/api/reader.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import { QuorateError } from "../../src/base/errors.ts";
import {
  Status,
  type Method,
  type Router,
  type ServerCall,
  type StreamReceiver,
} from "../../src/grpc/service.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Admission } from "../integrity/admission.ts";
import type { Integrity } from "../integrity/integrity.ts";
import { neededProtocol } from "../consensus/entry-rules.ts";
import { fail, failWith } from "../consensus/propose.ts";
import { apiMembers, promoteAsLeader } from "./cluster.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import {
  beginAsLeader,
  promoteAsLeader as endFollowing,
  statusAsLeader,
  switchAsLeader,
} from "./follow.ts";
import { leasesAsLeader, timeToLiveAsLeader } from "./lease.ts";
import { cancelHash, hashKvChecked } from "./maintenance.ts";
import { clusterVersionOf } from "../consensus/cluster-version.ts";
import { QUORATE_VERSION } from "../runtime/version.ts";
import { fromWire } from "../peer/codec.ts";
import { makeHandshake, PROTOCOL_MAX, PROTOCOL_MIN } from "../peer/handshake.ts";
import { type RebuildLoad, RebuildStream } from "./rebuild-service.ts";
import { refusePeer } from "./refuse-peer.ts";
import type { SnapshotInbox } from "../peer/snapshot-inbox.ts";

/** Bytes received from each peer. */
export type ReceivedBytes = Map<MemberId, number>;

export interface PeerContext extends MemberContext {
  readonly admission: Admission;
}

export function buildPeerRouter(
  context: PeerContext,
  snapshots: SnapshotInbox,
  integrity: Integrity,
  received: ReceivedBytes,
): Router {
  const load: RebuildLoad = { streams: 0 };
  return new Map<string, Method>([
    [
      Peer.stream.path,
      { kind: "bidiStream", open: (call) => new PeerStream(context, call, received) },
    ],
    [Peer.snapshot.path, { kind: "bidiStream", open: (call) => snapshots.open(call) }],
    [
      Peer.rebuild.path,
      { kind: "bidiStream", open: (call) => new RebuildStream(context, call, load) },
    ],
    [Peer.leaseRenew.path, unary(encodeLeaseRenewResponse, (message) => renew(context, message))],
    [
      Peer.leaseTimeToLive.path,
      unary(encodeLeaseTimeToLiveResponse, (message) => timeToLive(context, message)),
    ],
    [Peer.leaseLeases.path, unary(encodeLeaseLeasesResponse, () => leases(context))],
    [
      Peer.hashKv.path,
      {
        kind: "unary",
        handle: (call, message) => hashKvChecked(context, call, message, () => null),
        onCancel: cancelHash,
      },
    ],
    [
      Peer.condemn.path,
      unary(encodeCondemnResponse, async (message) => markDivergent(context, integrity, message)),
    ],
    [
      Peer.memberPromote.path,
      unary(encodeMemberPromoteResponse, (message) => promote(context, message)),
    ],
    ...followMethods(context),
    [
      Peer.describe.path,
      { kind: "unary", handle: (call) => describe(context, call), onCancel: null },
    ],
  ]);
}

function followMethods(context: MemberContext): (readonly [string, Method])[] {
  const asLeader = async <T>(run: () => Promise<T>): Promise<T> => {
    assertLeader(context);
    return await run();
  };
  return [
    [
      Peer.followStatus.path,
      unary(encodeFollowStatusResponse, () => asLeader(() => statusAsLeader(context))),
    ],
    [
      Peer.followSwitch.path,
      unary(encodeFollowSwitchResponse, (message) => {
        const request = decodeFollowSwitchRequest(message);
        return asLeader(() => switchAsLeader(context, request));
      }),
    ],
    [
      Peer.followPromote.path,
      unary(encodeFollowPromoteResponse, () => asLeader(() => endFollowing(context))),
    ],
    [
      Peer.followCatchUp.path,
      unary(encodeFollowCatchUpResponse, () =>
        asLeader(async () => {
          await context.sourceReader.catchUp();
          return {};
        }),
      ),
    ],
    [
      Peer.followBegin.path,
      unary(encodeFollowBeginResponse, () => asLeader(() => beginAsLeader(context))),
    ],
  ];
}

/** Receives a peer's Raft messages, after a handshake. */
class PeerStream implements StreamReceiver {
  readonly #context: PeerContext;
  readonly #call: ServerCall;
  readonly #received: ReceivedBytes;
  /** The last handshake that was accepted. */
  #theirs: Handshake | null = null;

  constructor(context: PeerContext, call: ServerCall, received: ReceivedBytes) {
    this.#context = context;
    this.#call = call;
    this.#received = received;
  }

  onMessage(message: Uint8Array): void {
    try {
      // Copied, because log entries keep views of these bytes.
      const batch = decodePeerMessages(copyBytes(message));
      if (batch.handshake !== null || this.#theirs === null) {
        this.#begin(batch.handshake); // the first message, or a later one that measures the round-trip time
        return;
      }
      if (!this.#context.admission.hears(this.#theirs, this)) return;
      const from = this.#theirs.from as MemberId;
      const { memberId } = this.#context.identity;
      for (const wire of batch.messages) {
        const received = fromWire(wire, from, memberId);
        if (received !== null) this.#context.loop.receive(received);
      }
      this.#received.set(from, (this.#received.get(from) ?? 0) + message.length);
    } catch (error) {
      // Any other error is a bug in this member and must not look like a lost connection.
      if (!(error instanceof DecodeError)) throw error;
      failWith(this.#call, error);
    }
  }

  onHalfClose(): void {
    this.#end(Status.ok, "");
  }

  onClose(): void {
    if (this.#theirs !== null) this.#context.admission.onStreamClosed(this.#theirs.from, this);
    this.#theirs = null;
  }

  #end(status: Status, message: string): void {
    this.onClose();
    this.#call.end(status, message);
  }

  #begin(theirs: Handshake | null): void {
    if (theirs === null) {
      this.#call.end(Status.failedPrecondition, "a peer stream begins with a handshake");
      return;
    }
    const { admission, identity, logger } = this.#context;
    const from = theirs.from as MemberId;
    const foreign = refusePeer(this.#context, theirs, neededProtocol(this.#context));
    if (foreign === "") admission.onHandshake(theirs);
    const error = foreign === "" ? admission.meet(theirs, this) : foreign;
    const evidence = foreign === "" ? admission.evidenceFor(from) : null;
    const handshake = { ...makeHandshake(identity, from, error), ...evidence };
    this.#call.send(encodePeerMessages({ handshake, messages: [] }));
    if (error === "") {
      this.#theirs = theirs;
      this.#context.links.onPeerHandshake(theirs);
      return;
    }
    logger.warn({ peer: from, reason: error }, "rejected the connection of a peer");
    this.#end(Status.failedPrecondition, error);
  }
}

/**
 * A unary method that answers when `handle` resolves. The response is encoded only then, since all encoders share one output
 * buffer.
 */
function unary<Response>(
  encode: (response: Response) => Uint8Array,
  handle: (message: Uint8Array) => Promise<Response>,
): Method {
  return {
    kind: "unary",
    handle: (call, message) => {
      handle(message).then(
        (response) => call.reply(encode(response)),
        (error: unknown) => failWith(call, error),
      );
    },
    onCancel: null,
  };
}

function assertLeader(context: MemberContext): void {
  if (!context.isLeader()) {
    throw new QuorateError(API_ERRORS.notLeader.code, API_ERRORS.notLeader.text);
  }
}

async function renew(context: MemberContext, message: Uint8Array): Promise<LeaseRenewResponse> {
  const { ids } = decodeLeaseRenewRequest(message);
  const renewals = await Promise.all(ids.map(async (id) => context.leases.renew(id)));
  const ttls = renewals.map((renewal) => {
    if (renewal.kind === "renewed") return renewal.ttl;
    throw new QuorateError("unavailable", API_ERRORS.notPrimaryLessor.text);
  });
  return { ttls };
}

async function timeToLive(
  context: MemberContext,
  message: Uint8Array,
): Promise<LeaseTimeToLiveResponse> {
  const request = decodeLeaseTimeToLiveRequest(message);
  assertLeader(context);
  return await timeToLiveAsLeader(context, request);
}

async function leases(context: MemberContext): Promise<LeaseLeasesResponse> {
  assertLeader(context);
  return await leasesAsLeader(context);
}

async function promote(
  context: MemberContext,
  message: Uint8Array,
): Promise<MemberPromoteResponse> {
  const { id } = decodeMemberPromoteRequest(message);
  assertLeader(context);
  await promoteAsLeader(context, id);
  return { header: null, members: apiMembers(context) };
}

/** Handles another member's report of members with divergent data. */
function markDivergent(
  context: MemberContext,
  integrity: Integrity,
  message: Uint8Array,
): CondemnResponse {
  const { handshake, reason, condemned } = decodeCondemnRequest(message);
  const error =
    handshake === null ? "the request has no handshake" : refusePeer(context, handshake);
  if (error !== "") throw new QuorateError("failedPrecondition", error);
  const rebuilds = integrity.onDivergent(reason, condemned as readonly MemberId[]);
  return { rebuilds };
}

function describe(context: MemberContext, call: ServerCall): void {
  const { identity, machine } = context;
  if (machine.members.list().length === 0) {
    fail(call, API_ERRORS.unhealthy); // this member is still joining the cluster
    return;
  }
  call.reply(
    encodeDescribeResponse({
      clusterId: identity.clusterId,
      memberId: identity.memberId,
      incarnation: identity.incarnation,
      members: apiMembers(context),
      version: QUORATE_VERSION,
      clusterVersion: clusterVersionOf(machine),
      protocolMin: PROTOCOL_MIN,
      protocolMax: PROTOCOL_MAX,
      leader: context.leader(),
      raftAppliedIndex: machine.appliedIndex,
    }),
  );
}
