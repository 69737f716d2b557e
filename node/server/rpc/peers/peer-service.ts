/**
 * The gRPC service that other members call on the peer port. It receives their Raft messages and snapshots, the requests that
 * they forward for their clients, and the calls with which members compare and repair their data.
 */
import { Peer } from "../../../../src/api/gen/methods.ts";
import {
  decodePeerMessages,
  encodePeerMessages,
  type HealthReport,
  peerMessages,
} from "../../../../src/api/gen/peer.ts";
import type {
  CondemnRequest,
  CondemnResponse,
  DescribeResponse,
  Handshake,
  LeaseRenewRequest,
  LeaseRenewResponse,
  TakeOverRequest,
  TakeOverResponse,
} from "../../../../src/api/gen/peer.ts";
import type { MethodSpec } from "../../../../src/api/method.ts";
import { API_ERRORS, toError } from "../../../../src/api/api-errors.ts";
import { DecodeError } from "../../../../src/api/reader.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { SlabAllocator } from "../../../../src/base/slabs.ts";
import {
  Status,
  type Method,
  type Router,
  type ServerCall,
  type StreamCall,
  type StreamReceiver,
} from "../../../../src/grpc/service.ts";
import type { MemberId } from "../../../../src/raft/types.ts";
import { DENIED_TTL, type Renewal } from "../../../replica/consensus/lease-manager.ts";
import type { Integrity } from "../../../replica/integrity/integrity.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import { IGNORE_ALL } from "../access/authorize.ts";
import { apiMembers, promoteLearner } from "../handlers/cluster.ts";
import * as follow from "../handlers/follow.ts";
import { HostedCall } from "../forward/host.ts";
import { catchUp } from "../range/fresh-reads.ts";
import * as lease from "../handlers/lease.ts";
import type { LeaderRpc } from "../row.ts";
import { cancelHash, hashKvChecked } from "../handlers/maintenance.ts";
import { clusterVersionOf } from "../../../replica/consensus/cluster-version.ts";
import { QUORATE_VERSION } from "../../../base/runtime/version.ts";
import { hasChecksum, withChecksum } from "../../../replica/peer/checksum.ts";
import { fromWire } from "../../../replica/peer/codec.ts";
import { makeHandshake, PROTOCOL_MAX, PROTOCOL_MIN } from "../../../replica/peer/handshake.ts";
import { LogLimit } from "../../../base/tls/log-limit.ts";
import { checkedMethod } from "./checked-method.ts";
import { type RebuildLoad, RebuildStream } from "./rebuild-service.ts";
import {
  ALONE_REFUSAL,
  assertSameHistory,
  dataWithheldError,
  foreignReason,
  isAlone,
  isStranger,
} from "./refuse-peer.ts";
import type { SnapshotInbox } from "../../../replica/peer/snapshot-inbox.ts";
import type { Contexts, PeerContext, LeaseContext } from "../context.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** Holds received messages. Their entries are released in the order in which they arrived, so whole slabs become free. */
const slabs = new SlabAllocator(32 * 1024);

/**
 * The methods that a lone member serves. A new member asks for the description before it joins. The others check the caller's
 * handshake themselves, so that a removed member learns of its removal.
 */
const SERVED_ALONE: ReadonlySet<string> = new Set(
  [Peer.describe, Peer.stream, Peer.rebuild, Peer.forward].map(({ path }) => path),
);

/** Returns the handler of each method by its path. `clients` is the router for clients, which also serves forwarded calls. */
export function buildPeerRouter(
  contexts: Contexts,
  snapshots: SnapshotInbox,
  clients: Router,
): Router {
  const context = contexts.peer;
  const { replica, integrity } = context;
  const rebuildLoad: RebuildLoad = { streams: 0 };
  const logLimit = new LogLimit();
  const leaderOnly = <Context, Request, Response>(
    service: Context,
    { run }: LeaderRpc<Context, Request, Response>,
  ) =>
    unary<Request, Response>((request) => {
      // An outvoted leader must not answer from its store, and is about to transfer leadership.
      if (!replica.isLeader() || context.fence.isRaised) throw toError(API_ERRORS.notLeader);
      return run(service, request);
    });
  const builders: { [Name in keyof typeof Peer]: HandlerBuilder<(typeof Peer)[Name]> } = {
    stream: stream((call) => new PeerStream(context, call, logLimit)),
    snapshot: stream((call) => snapshots.open(call)),
    rebuild: stream((call) => new RebuildStream(context, call, rebuildLoad)),
    leaseRenew: unary((request) => renewLeases(contexts.lease, request)),
    leaseTimeToLive: leaderOnly(contexts.lease, lease.timeToLive),
    leaseLeases: leaderOnly(contexts.lease, lease.leases),
    memberPromote: leaderOnly(contexts.cluster, promoteLearner),
    moveLeader: () => null, // clients have to call the leader itself
    followStatus: leaderOnly(contexts.follow, follow.status),
    followSwitch: leaderOnly(contexts.follow, follow.switchOver),
    followPromote: leaderOnly(contexts.follow, follow.promote),
    followBegin: leaderOnly(contexts.follow, follow.begin),
    followCatchUp: leaderOnly(contexts.follow, catchUp),
    hashKv: ({ encodeResponse }) => ({
      kind: "unary",
      handle: (call, message) => {
        const error = dataWithheldError(context); // not null if this member's data cannot be trusted
        const encode = encoderFor(message, encodeResponse);
        integrity.onHashRequest();
        // A peer has no permission that could change while the hash is computed, so there is nothing to check afterward.
        if (error === null)
          hashKvChecked(
            contexts.maintenance,
            call,
            message,
            { usesSummaries: true },
            () => null,
            encode,
          );
        else failWith(call, error);
      },
      onCancel: cancelHash,
    }),
    describe: unary(({ padding }) => describe(context, integrity, copyBytes(padding))),
    condemn: unary((request) => markDivergent(context, integrity, request)),
    agreed: unary(({ handshake, copyId, hashRevision }) => {
      checkedSender(context, handshake);
      integrity.onAgreed(copyId, hashRevision);
      return {};
    }),
    takeOver: unary((request) => takeOver(context, request)),
    forward: stream((call) => new HostedCall(context, clients, call)),
  };
  const router = new Map<string, Method>();
  for (const [name, spec] of Object.entries(Peer)) {
    const method = builders[name as keyof typeof Peer](spec as never);
    if (method === null) continue;
    const guarded = SERVED_ALONE.has(spec.path) ? method : unlessAlone(replica, method);
    router.set(spec.path, checkedMethod(guarded, replica.logger));
  }
  return router;
}

/** Returns a method that rejects every call while this member has no peers. */
function unlessAlone(replica: Replica, method: Method): Method {
  const admits = (call: ServerCall): boolean => {
    if (!isAlone(replica)) return true;
    call.end(Status.unavailable, ALONE_REFUSAL);
    return false;
  };
  if (method.kind !== "unary")
    return { ...method, open: (call) => (admits(call) ? method.open(call) : IGNORE_ALL) };
  return {
    ...method,
    handle: (call, message) => {
      if (admits(call)) method.handle(call, message);
    },
  };
}

/** Builds the handler of one method, or returns null if the method is not served. */
type HandlerBuilder<Spec> = (spec: Spec) => Method | null;

function stream(
  open: (call: StreamCall) => StreamReceiver,
): HandlerBuilder<{ kind: "bidiStream" }> {
  return ({ kind }) => ({ kind, open });
}

/** Wraps `handle` as a unary method. The response is encoded only when it is sent, since all encoders share one output buffer. */
function unary<Request, Response>(
  handle: (request: Request) => Response | Promise<Response>,
): HandlerBuilder<MethodSpec<Request, Response, "unary">> {
  return ({ kind, decodeRequest, encodeResponse }) => {
    const answer = async (message: Uint8Array): Promise<Response> =>
      await handle(decodeRequest(copyBytes(message)));
    return {
      kind,
      handle: (call, message) => {
        const encode = encoderFor(message, encodeResponse);
        answer(message).then(
          (response) => call.reply(encode(response)),
          (error: unknown) => failWith(call, error),
        );
      },
      onCancel: null,
    };
  };
}

/** Returns the encoder for the answer to `request`, which adds a checksum if the request has one. */
function encoderFor<Response>(
  request: Uint8Array,
  encode: (response: Response) => Uint8Array,
): (response: Response) => Uint8Array {
  return hasChecksum(request) ? (response) => withChecksum(encode(response)) : encode;
}

/** Receives a peer's Raft messages, after a handshake. */
class PeerStream implements StreamReceiver {
  readonly #context: PeerContext;
  readonly #replica: Replica;
  readonly #call: StreamCall;
  /** Shared by all streams, because a rejected peer opens a new one several times a second. */
  readonly #logLimit: LogLimit;
  /** The peer's last accepted handshake; null before the first, and after the stream has closed. */
  #peerHandshake: Handshake | null = null;

  constructor(context: PeerContext, call: StreamCall, logLimit: LogLimit) {
    this.#context = context;
    this.#replica = context.replica;
    this.#call = call;
    this.#logLimit = logLimit;
  }

  onMessage(message: Uint8Array): void {
    try {
      // Copied, because log entries keep views of these bytes.
      const kept = slabs.take(message.length);
      kept.set(message);
      const batch = decodePeerMessages(kept);
      if (batch.handshake !== null || this.#peerHandshake === null) {
        // The first message, or a later one that measures the round-trip time.
        this.#onHandshake(batch.handshake, encoderFor(message, encodePeerMessages));
        return;
      }
      // The stream may be from before this member was alone.
      if (isStranger(this.#replica, this.#peerHandshake)) return;
      // Drop the batch unless `diskIdentity`, which checks the members' histories, lets this peer's messages through to Raft.
      if (!this.#context.diskIdentity.hears(this.#peerHandshake, this)) return;
      const from = this.#peerHandshake.from as MemberId;
      const { memberId } = this.#replica.identity;
      for (const wire of batch.messages) {
        const received = fromWire(wire, from, memberId);
        if (received !== null) this.#replica.loop.receive(received);
      }
      if (batch.leaseNews !== null)
        this.#context.observers.emit("leaseNews", from, batch.leaseNews);
      if (batch.health !== null) onHealthReport(this.#context, from, batch.health);
      const { peerBytesReceived } = this.#replica.stats;
      peerBytesReceived.set(from, (peerBytesReceived.get(from) ?? 0) + message.length);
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
    if (this.#peerHandshake === null) return;
    this.#context.diskIdentity.onStreamClosed(this.#peerHandshake.from, this);
    this.#replica.links.onPeerStreamClosed(this.#peerHandshake, this);
    this.#peerHandshake = null;
  }

  #end(status: Status, message: string): void {
    this.onClose();
    this.#call.end(status, message);
  }

  /**
   * Answers the peer's handshake, and accepts or rejects the peer. There are three reasons to reject it:
   *
   * - The peer is foreign, such as a removed member or a member of another cluster.
   * - This member is alone. `diskIdentity` still judges the handshake, because this disk may be older than the peer's addition.
   * - `diskIdentity` finds a conflict between what the two members know of each other's history.
   *
   * Unless the peer is foreign, the answer includes what this member knows (`evidence`), so that both reach the same verdict.
   */
  #onHandshake(theirs: Handshake | null, encode: typeof encodePeerMessages): void {
    if (theirs === null) {
      this.#call.end(Status.failedPrecondition, "a peer stream begins with a handshake");
      return;
    }
    const { diskIdentity } = this.#context;
    const { identity, logger } = this.#replica;
    const from = theirs.from as MemberId;
    // `foreignError` and `error` are reasons to reject the peer, and are empty if there is none.
    const foreignError = foreignReason(this.#replica, theirs);
    const isForeign = foreignError !== "";
    if (!isForeign) diskIdentity.onHandshake(theirs);
    // If the histories differ, `meet` rejects the peer too, and names the real cause.
    const isUnknown = isStranger(this.#replica, theirs) && !diskIdentity.isApart(from);
    const error = foreignError || (isUnknown ? ALONE_REFUSAL : diskIdentity.meet(theirs, this));
    const evidence = isForeign ? null : diskIdentity.evidenceFor(from);
    const handshake = { ...makeHandshake(identity, from, error), ...evidence };
    this.#call.send(encode(peerMessages({ handshake })));
    if (error === "") {
      this.#peerHandshake = theirs;
      this.#replica.links.onPeerHandshake(theirs, this);
      return;
    }
    if (this.#logLimit.admits())
      logger.warn({ peer: from, reason: error }, "rejected the connection of a peer");
    this.#end(Status.failedPrecondition, error);
  }
}

/** Renews leases for the clients of a peer. Fails unless this member is the leader. */
async function renewLeases(
  context: LeaseContext,
  { ids, checkedUser: user }: LeaseRenewRequest,
): Promise<LeaseRenewResponse> {
  const isAllowed = (id: bigint): boolean => {
    const { auth, authorizer } = context.replica.machine;
    if (user === "" || !auth.enabled) return true;
    return authorizer.checkLease({ user, authRevision: auth.revision }, "leaseWrite", id) === null;
  };
  const renew = async (id: bigint): Promise<Renewal> =>
    isAllowed(id) ? await context.leases.renew(id, undefined, isAllowed) : { kind: "denied" };
  const ttls = (await Promise.all(ids.map(renew))).map((renewal) => {
    if (renewal.kind === "denied") return DENIED_TTL;
    if (renewal.kind === "renewed") return renewal.ttl;
    throw new QuorateError("unavailable", API_ERRORS.notPrimaryLessor.text);
  });
  return { ttls };
}

/**
 * Handles a peer's report that the data of the `condemned` members, which include this one, differs from that of the majority.
 * The response says whether this member will rebuild its data.
 */
function markDivergent(
  context: PeerContext,
  integrity: Integrity,
  { handshake, reason, condemned, copyId }: CondemnRequest,
): CondemnResponse {
  checkedSender(context, handshake);
  return { rebuilds: integrity.onDivergent(reason, condemned as readonly MemberId[], copyId) };
}

/**
 * Starts an election at the leader's request. This is Raft's TimeoutNow, sent as its own call so that it waits behind no entries.
 */
function takeOver(context: PeerContext, request: TakeOverRequest): TakeOverResponse {
  const { replica } = context;
  const from = checkedSender(context, request.handshake);
  const { leader, term } = replica.loop.softState;
  if (from === leader && request.term === term)
    replica.loop.receive({
      kind: "timeoutNow",
      from,
      to: replica.identity.memberId,
      term,
    });
  return {};
}

/** Returns the ID of the member that sent a request. Throws unless that member shares this member's history. */
function checkedSender(context: PeerContext, handshake: Handshake | null): MemberId {
  if (handshake === null)
    throw new QuorateError("failedPrecondition", "the request has no handshake");
  assertSameHistory(context, handshake);
  return handshake.from as MemberId;
}

/** Tells a peer about this member and its cluster. */
function describe(
  context: PeerContext,
  { isLeaving }: Integrity,
  padding: Uint8Array,
): DescribeResponse {
  const { replica } = context;
  const { identity, machine } = replica;
  // A peer may take an answer to mean that it can rely on this member. So the call fails while this member is still joining, if
  // it has another history than the majority (`isKeptOut`), or if it is about to stop because of damage (`isLeaving`).
  const isJoining = machine.members.list().length === 0;
  if (isJoining || context.diskIdentity.isKeptOut || isLeaving) throw toError(API_ERRORS.unhealthy);
  return {
    clusterId: identity.clusterId,
    memberId: identity.memberId,
    incarnation: identity.idSeed,
    members: apiMembers(replica),
    version: QUORATE_VERSION,
    clusterVersion: clusterVersionOf(machine),
    protocolMin: PROTOCOL_MIN,
    protocolMax: PROTOCOL_MAX,
    leader: replica.leader(),
    raftAppliedIndex: machine.appliedIndex,
    padding,
  };
}

/**
 * Heavy writers wait for a voter that lags, but only while it serves its own clients. A sick one forwards their calls instead.
 */
function onHealthReport(
  { replica: { loop, machine }, health }: PeerContext,
  peer: MemberId,
  report: HealthReport,
): void {
  health.onReport(peer, report);
  const { applyLagMs, state } = report;
  if (applyLagMs > 0 && state === "serving" && machine.membership().voters.includes(peer))
    loop.proposals.window.onPeerLag(applyLagMs, performance.now());
}
