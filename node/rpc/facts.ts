/** Collects what `route.ts` needs to know about this member and about a call. */
import { decodeRangeRequest } from "../../src/api/gen/kv.ts";
import { KV } from "../../src/api/gen/methods.ts";
import { HEALTH_KEYS } from "../../src/api/impairments.ts";
import { DecodeError } from "../../src/api/reader.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { isSecure } from "../config/urls.ts";
import { allMembersServe } from "../consensus/cluster-version.ts";
import { isGoClient, namesMember, redirectConsentOf, requiresLeader } from "./client-kind.ts";
import type { RpcContext } from "./context.ts";
import { ForwardedCall } from "./forward/forwarded-call.ts";
import type { CallFacts, MemberFacts } from "./route.ts";
import type { Rpc } from "./rpcs.ts";

/** Each fact is read from the member when it is used, so one object serves all calls. */
export class CurrentMember implements MemberFacts {
  readonly #context: RpcContext;

  constructor(context: RpcContext) {
    this.#context = context;
  }

  get calls(): MemberFacts["calls"] {
    return this.#context.states.calls;
  }

  get hasLeader(): boolean {
    return this.#context.leader() !== NO_MEMBER;
  }

  get isLearner(): boolean {
    return this.#context.isLearner();
  }

  get hasWrongDisk(): boolean {
    return this.#context.admission.problem !== null;
  }

  get gate(): MemberFacts["gate"] {
    return this.#context.restartGate.state;
  }

  /** While the member steers, streams are stuck only if it is behind, or if its delay exceeds an election timeout. */
  get areStreamsStuck(): boolean {
    const { health, states } = this.#context;
    return states.calls !== "steer" || states.own === "behind" || health.isStalled;
  }

  get lacksCpu(): boolean {
    return this.#context.health.impairment === "process";
  }
}

/** The facts of a call that has arrived. Those that can change while the call is held are read when they are used. */
export class ArrivedCall implements CallFacts {
  readonly call: ServerCall;
  readonly form: CallFacts["form"];
  readonly client: CallFacts["client"];
  readonly mayDetour: boolean;
  maySteer = true;
  readonly needsQuorum: boolean;
  readonly requiresLeader: boolean;
  readonly readsState: boolean;
  readonly isRange: boolean;
  readonly isDiagnostic: boolean;
  readonly isServedByLearner: boolean;
  readonly #context: RpcContext;
  readonly #rpc: Rpc;

  /** `request` is null for a stream. It is not kept. */
  constructor(context: RpcContext, rpc: Rpc, call: ServerCall, request: Uint8Array | null) {
    const { row, spec } = rpc;
    const head = call instanceof ForwardedCall ? call.head : null;
    this.#context = context;
    this.#rpc = rpc;
    this.call = call;
    const streamForm = row.moves === undefined ? "stream" : "movable";
    this.form = spec.kind === "unary" ? "unary" : streamForm;
    this.client = clientOf(call);
    this.isRange = spec.path === KV.range.path;
    this.mayDetour = rpc.isPortable && head === null && !(this.isRange && isHealthCheck(request));
    this.needsQuorum = needsQuorum(rpc, request);
    // A stream that has moved here is accepted without a leader, because an impaired leader moves its streams while its successor
    // is being elected.
    this.requiresLeader = requiresLeader(call) && head?.position == null;
    this.readsState = readsState(rpc);
    this.isDiagnostic = row.diagnostic === true;
    this.isServedByLearner = row.learner === "served";
  }

  get isImplemented(): boolean {
    const { since } = this.#rpc.row;
    return since === undefined || allMembersServe(this.#context, since);
  }

  get exposesCredential(): boolean {
    const { config, links, states } = this.#context;
    if (this.#rpc.row.hasPassword !== true || states.standIn === null) return false;
    if (links.routeTo(states.standIn)?.url.startsWith("https:") === true) return false;
    return [...config.listenClientUrls, ...config.listenClientHttpUrls].some(isSecure);
  }

  get needsNewerData(): boolean {
    const { call } = this;
    return (
      call instanceof ForwardedCall && call.head.appliedIndex > this.#context.machine.appliedIndex
    );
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

function isHealthCheck(request: Uint8Array | null): boolean {
  if (request === null) return false;
  return unlessUndecodable(() => {
    const { key, rangeEnd } = decodeRangeRequest(request);
    return rangeEnd.length === 0 && HEALTH_KEYS.has(Buffer.from(key).toString("latin1"));
  });
}

function needsQuorum({ spec, row: { withoutQuorum } }: Rpc, request: Uint8Array | null): boolean {
  if (typeof withoutQuorum !== "function") return withoutQuorum !== true;
  return request === null || unlessUndecodable(() => !withoutQuorum(spec.decodeRequest(request)));
}

/** Returns the result of `check`, or false if the request cannot be decoded. The request's handler reports that error. */
function unlessUndecodable(check: () => boolean): boolean {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return false;
  }
}
