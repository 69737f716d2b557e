/** Collects what `route.ts` needs to know about this member and about a call. */
import type { RangeRequest } from "../../../../src/api/gen/kv.ts";
import { KV, Maintenance, Watch } from "../../../../src/api/gen/methods.ts";
import { HEALTH_KEYS } from "../../../../src/api/impairments.ts";
import { DecodeError } from "../../../../src/api/reader.ts";
import type { ServerCall } from "../../../../src/grpc/service.ts";
import { NO_MEMBER } from "../../../../src/raft/types.ts";
import { isSecure } from "../../../base/config/urls.ts";
import { allMembersServe } from "../../../replica/consensus/cluster-version.ts";
import type { HealthMonitor } from "../../../replica/consensus/health-monitor.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { States } from "../../../replica/consensus/states.ts";
import type { DiskIdentity } from "../../../replica/disk-identity/disk-identity.ts";
import type { PathChecks } from "../../../replica/peer/path-checks.ts";
import type { RestartGate } from "../../../replica/upkeep/restart-gate.ts";
import type { SuccessorWatch } from "../../follow/successor-watch.ts";
import { isGoClient, namesMember, redirectConsentOf, requiresLeader } from "./client-kind.ts";
import { ForwardedCall } from "../forward/forwarded-call.ts";
import type { CallFacts, MemberFacts } from "./route.ts";
import type { Rpc } from "../rpcs.ts";
import { type Floor, NO_FLOOR, type ReadFloor } from "../forward/read-floor.ts";
import { replyBytesOf, SHORT_REPLY_BYTES } from "../range/read-size.ts";

export interface FactsContext {
  readonly replica: Replica;
  readonly diskIdentity: DiskIdentity;
  readonly floor: ReadFloor;
  readonly health: HealthMonitor;
  readonly paths: PathChecks;
  readonly restartGate: RestartGate;
  readonly states: States;
  readonly successor: SuccessorWatch;
}

/** Each fact is read from the member when it is used, so one object serves all calls. */
export class CurrentMember implements MemberFacts {
  readonly #context: FactsContext;

  constructor(context: FactsContext) {
    this.#context = context;
  }

  get calls(): MemberFacts["calls"] {
    return this.#context.states.calls;
  }

  get hasLeader(): boolean {
    return this.#context.replica.leader() !== NO_MEMBER;
  }

  get isLearner(): boolean {
    return this.#context.replica.isLearner();
  }

  get hasWrongDisk(): boolean {
    return this.#context.diskIdentity.problem !== null;
  }

  get isOutvoted(): boolean {
    return this.#context.states.own === "outvoted";
  }

  get gate(): MemberFacts["gate"] {
    return this.#context.restartGate.state;
  }

  get mayBeReplaced(): boolean {
    return this.#context.successor.isPending;
  }

  /** While the member steers, streams are stuck only if it is behind, or if its delay exceeds an election timeout. */
  get areStreamsStuck(): boolean {
    const { health, states } = this.#context;
    return states.calls !== "steer" || states.own === "behind" || health.isStalled;
  }

  get lacksCpu(): boolean {
    return this.#context.health.impairment === "process";
  }

  get keepsUp(): boolean {
    return this.#context.states.keepsUp;
  }

  get isForwardingPeerLost(): boolean {
    const { paths, states } = this.#context;
    return states.forwardingPeer !== null && paths.isDoubted(states.forwardingPeer);
  }

  get isBelowFloor(): boolean {
    const { floor } = this.#context;
    return floor.mustWaitFor(floor.highest);
  }
}

/** The facts of a call that has arrived. Those that can change while the call is held are read when they are used. */
export class ArrivedCall<Call extends ServerCall = ServerCall> implements CallFacts {
  readonly rpc: Rpc;
  readonly call: Call;
  readonly form: CallFacts["form"];
  readonly client: CallFacts["client"];
  readonly mayReroute: boolean;
  maySteer = true;
  readonly needsQuorum: boolean;
  readonly requiresLeader: boolean;
  readonly readsState: boolean;
  readonly isRange: boolean;
  readonly isDiagnostic: boolean;
  readonly isServedByLearner: boolean;
  /** What the data must include if the call gets it without a quorum. Other calls have `NO_FLOOR`. */
  readonly floor: Floor;
  /** Whether the call only reads keys. Any other call is never sent twice. */
  readonly isRead: boolean;
  /** The expected size of the rows in the reply. */
  replyBytes: number;
  /** Whether a forwarding peer has lost this read once. */
  wasLost = false;
  /** Whether a write that is to be forwarded has waited until the sockets were read. */
  hasWaitedForCancel = false;
  readonly #context: FactsContext;

  /** `request` is null for a stream, unless its row has `reads`. It is not kept. */
  constructor(context: FactsContext, rpc: Rpc, call: Call, request: Uint8Array | null) {
    const { row, spec } = rpc;
    const head = call instanceof ForwardedCall ? call.head : null;
    this.#context = context;
    this.rpc = rpc;
    this.call = call;
    const streamForm = row.moves === undefined ? "stream" : "movable";
    this.form = spec.kind === "unary" ? "unary" : streamForm;
    this.client = clientOf(call);
    this.isRange = spec.path === KV.range.path;
    const isRoutedByRequest =
      request !== null && (row.reads ?? row.returns) !== undefined && head === null;
    const decoded = isRoutedByRequest ? decodeOrNull(rpc, request) : null;
    const ranges = decoded === null ? null : (row.reads?.(decoded) ?? null);
    const isHealthCheck = this.isRange && ranges?.some(isHealthKey) === true;
    this.mayReroute = rpc.isPortable && head === null && !isHealthCheck;
    const { withoutQuorum } = row;
    this.needsQuorum =
      typeof withoutQuorum === "function"
        ? decoded !== null && !withoutQuorum(decoded)
        : withoutQuorum !== true;
    const isSerializable = !isHealthCheck && ranges?.every((range) => range.serializable) === true;
    const hasFloor = isSerializable || spec.path === Maintenance.snapshot.path;
    this.floor = hasFloor ? context.floor.highest : NO_FLOOR;
    // The estimate takes time. If the member begins to forward while the call is held, the forwarding peer finds the size
    // instead.
    const isEstimated = decoded !== null && context.states.calls === "forward";
    this.isRead = ranges !== null;
    this.replyBytes = isEstimated
      ? replyBytesOf(context.replica.machine.store, ranges ?? row.returns?.(decoded) ?? [])
      : 0;
    // A stream that has moved here is accepted without a leader, because an impaired leader moves its streams while its successor
    // is being elected.
    this.requiresLeader = requiresLeader(call) && head?.position == null;
    this.readsState = readsState(rpc);
    this.isDiagnostic = row.diagnostic === true;
    this.isServedByLearner = row.learner === "served";
  }

  get isBulky(): boolean {
    return this.rpc.spec.path === Watch.watch.path || this.replyBytes > SHORT_REPLY_BYTES;
  }

  get isServedWhileOutvoted(): boolean {
    const { outvoted } = this.rpc.row;
    return outvoted === undefined
      ? this.isDiagnostic && this.form === "unary"
      : outvoted === "served";
  }

  get isImplemented(): boolean {
    const { since } = this.rpc.row;
    return since === undefined || allMembersServe(this.#context.replica, since);
  }

  get exposesCredential(): boolean {
    const { states } = this.#context;
    const { config, links } = this.#context.replica;
    const { forwardingPeer } = states;
    if (forwardingPeer === null || links.routeTo(forwardingPeer)?.url.startsWith("https:") === true)
      return false;
    if (this.rpc.row.hasPassword !== true) return false;
    return [...config.listenClientUrls, ...config.listenClientHttpUrls].some(isSecure);
  }

  get needsNewerData(): boolean {
    const { floor } = this.#context;
    const { machine } = this.#context.replica;
    return this.call instanceof ForwardedCall
      ? this.call.head.appliedIndex > machine.appliedIndex
      : floor.mustWaitFor(this.floor);
  }
}

/** See `CallFacts.readsState`. A transaction counts, because it may only read. */
export function readsState({ row }: Rpc): boolean {
  return row.proposes === undefined || row.proposes === "txn";
}

function clientOf(call: ServerCall): CallFacts["client"] {
  if (namesMember(call)) return "namesMember";
  if (redirectConsentOf(call) === "now") return "connectedElsewhere";
  return isGoClient(call) ? "go" : "other";
}

function isHealthKey({ key, rangeEnd }: RangeRequest): boolean {
  return rangeEnd.length === 0 && HEALTH_KEYS.has(Buffer.from(key).toString("latin1"));
}

/** Returns null if the request cannot be decoded. The request's handler reports that error. */
function decodeOrNull({ spec }: Rpc, request: Uint8Array): unknown {
  try {
    return spec.decodeRequest(request);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return null;
  }
}
