/**
 * Builds the methods that clients can call, by path. `rpcs.ts` has one row for each RPC, which declares its handler and its
 * rules; `row.ts` explains the fields. A call passes up to four steps before it reaches its handler:
 * - The detours hold, forward, or reject the call if this member is unhealthy. They apply only to portable RPCs, which any member
 *   answers alike.
 * - The restart gate holds the call until the member has caught up after a start.
 * - `buildServeCheck` rejects the call if this member cannot serve it.
 * - The `Guard` validates the request and checks its permission.
 */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import {
  type Method,
  type Router,
  type ServerCall,
  type StreamCall,
  Status,
  type StreamReceiver,
} from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import { allMembersServe } from "../consensus/cluster-version.ts";
import { fail } from "../consensus/fail.ts";
import { nonVoterError, proposeCall } from "../consensus/propose.ts";
import { Guard, IGNORE_ALL } from "./authorize.ts";
import { isGoClient, requiresLeader } from "./client-kind.ts";
import type { RpcContext } from "./context.ts";
import type { Detours } from "./detours.ts";
import { ForwardedCall } from "./forward/forwarded-call.ts";
import { answerWithHeader } from "./headers.ts";
import type { HealthService } from "./health.ts";
import { LocalCalls } from "./local-call.ts";
import { cancelWork } from "./lock-queue.ts";
import { REFLECTION_V1ALPHA, Reflection } from "./reflection.ts";
import type { AnyRow, ListenerParts, RequestStream, Unary } from "./row.ts";
import { accessOf, ALL_RPCS, type Rpc } from "./rpcs.ts";
import { forwarding } from "./run-on-leader.ts";
import { SnapshotStreams } from "./snapshot.ts";
import type { StreamWatchdog } from "./stream-watchdog.ts";

interface RouterContext extends RpcContext {
  readonly detours: Detours;
}

export function buildRouter(
  context: RouterContext,
  watchdog: StreamWatchdog,
  onError: (error: unknown, where: string) => void,
  health: HealthService,
): Router {
  const router = new Map<string, Method>();
  const parts: ListenerParts = {
    health,
    local: new LocalCalls({ router, observer: null, onError }),
    reflection: new Reflection(router),
    snapshots: new SnapshotStreams(),
  };
  for (const rpc of ALL_RPCS) {
    const method = buildMethod(context, watchdog, parts, rpc);
    const { diagnostic = false, moves } = rpc.row;
    const gated = readsState(rpc) ? context.restartGate.guard(method, diagnostic) : method;
    // A row with `moves` is a stream that can move to a peer, such as a watch. The detours open it with this function.
    const openMoving =
      moves &&
      ((call: StreamCall) => watchdog.guard(call, openMovableStream(context, call, moves)));
    router.set(
      rpc.spec.path,
      rpc.isPortable ? context.detours.guard(rpc, gated, openMoving ?? null) : gated,
    );
  }
  // Older tools call gRPC's reflection service by its v1alpha path.
  return router.set(REFLECTION_V1ALPHA.path, {
    kind: "bidiStream",
    open: (call) => parts.reflection.open(call),
  });
}

/**
 * Whether the member may answer the RPC from its own state, so that the call must wait at the restart gate. A write need not
 * wait, because it is checked and answered when its entry is applied. A transaction must wait, because it may only read.
 */
function readsState({ row }: Rpc): boolean {
  if (row.proposes !== undefined) return row.proposes === "txn";
  // `always` (unary) and `alwaysOpen` (streams) are the handlers of RPCs that are served to anyone, in any state of the member.
  return row.always === undefined && row.alwaysOpen === undefined;
}

/** Builds the method of an RPC, with the last two of the steps above. The field that has the row's handler decides its form. */
function buildMethod(
  context: RouterContext,
  watchdog: StreamWatchdog,
  parts: ListenerParts,
  rpc: Rpc,
): Method {
  const { spec, row } = rpc;
  const kind = spec.kind === "bidiStream" ? "bidiStream" : "serverStream";
  if (row.alwaysOpen !== undefined) return { kind, open: (call) => row.alwaysOpen(parts, call) };
  if (row.always !== undefined)
    return {
      kind: "unary",
      handle: (call, message) => row.always(parts, call, message),
      onCancel: null,
    };
  const mayServe = buildServeCheck(context, rpc);
  const guard = new Guard(context, accessOf(rpc), spec.decodeRequest, row);
  const unary = (handler: Unary, onCancel: ((call: ServerCall) => void) | null = null): Method => ({
    kind: "unary",
    handle: (call, message) => {
      if (mayServe(call)) guard.request(call, message, handler);
    },
    onCancel,
  });
  const stream = (open: (call: StreamCall) => StreamReceiver): Method => ({
    kind,
    open: (call) => (mayServe(call) ? watchdog.guard(call, open(call)) : IGNORE_ALL),
  });
  if (row.moves !== undefined)
    return stream((call) => guard.stream(call, () => openMovableStream(context, call, row.moves)));
  if (row.open !== undefined)
    return stream((call) => guard.stream(call, () => row.open(context, call, parts)));
  if (row.answer !== undefined)
    return stream((call) => receiveRequest(guard, call, row.answer(context, call)));
  if (row.handle !== undefined) return unary(row.handle, row.onCancel);
  if (row.onLeader !== undefined) return unary(forwarding(row.onLeader));
  if (row.compose !== undefined)
    return unary((_, call, message) => row.compose(parts.local, call, message), cancelWork);
  // The row has no handler, so the request is proposed unchanged, and the response has only a header.
  const answer = answerWithHeader(spec.encodeResponse);
  return unary((_, call, message, principal) =>
    proposeCall(context, call, CommandField[row.proposes], message, answer, principal),
  );
}

/** Opens a stream that moves to a peer while this member cannot serve it. The client keeps its connection to this member. */
function openMovableStream(
  context: RouterContext,
  call: StreamCall,
  moves: NonNullable<AnyRow["moves"]>,
): StreamReceiver {
  return context.detours.openMoving(call, (position) => moves(context, call, position));
}

/** Whether the call must fail with "no leader". `canMove` is true for a stream that can move to a peer, such as a watch. */
function lacksLeader(context: RpcContext, call: ServerCall, canMove: boolean): boolean {
  if (context.leader() !== NO_MEMBER || !requiresLeader(call)) return false;
  // A stream that has moved here from a peer brings the position at which it continues. It is accepted without a leader, because
  // an impaired leader moves its streams while its successor is being elected.
  if (call instanceof ForwardedCall && call.head.position !== null) return false;
  // In some unhealthy states, this member ends streams so that their clients try another member. etcd's Go client may come back,
  // and would give up a watch after "no leader". So its stream is accepted, and the error is left to the watchdog, which ends the
  // stream if there is still no leader after a few election timeouts.
  const { calls } = context.states;
  const sendsClientsAway = calls === "steer" || calls === "reject";
  const isLeftToWatchdog = canMove && isGoClient(call) && sendsClientsAway;
  return !isLeftToWatchdog;
}

/**
 * Returns a function that tells whether this member can serve a call now. If not, the function also ends the call with an error.
 */
function buildServeCheck(
  context: RpcContext,
  { spec, row: { learner, since: sinceVersion, diagnostic, moves } }: Rpc,
): (call: ServerCall) => boolean {
  // A member that runs on a wrong disk, such as an old copy, has a `problem` and serves only unary diagnostic calls. The
  // diagnostic streams feed backups and standbys, which must not get the data of that disk.
  const isAlwaysSafe = diagnostic === true && spec.kind === "unary";
  return (call) => {
    const { problem } = context.admission;
    if (problem !== null && !isAlwaysSafe) call.end(Status.unavailable, problem);
    else if (learner !== "served" && context.isLearner()) fail(call, nonVoterError(context));
    else if (lacksLeader(context, call, moves !== undefined)) fail(call, API_ERRORS.noLeader);
    else if (sinceVersion === undefined || allMembersServe(context, sinceVersion)) return true;
    // Not all members are known to have the method yet, so answer like an etcd that does not have it.
    else call.end(Status.unimplemented, `unknown method ${spec.name} for service ${spec.service}`);
    return false;
  };
}

/** Checks the first message of a stream like a unary request, and ignores any further ones. */
function receiveRequest(
  guard: Guard<unknown>,
  call: StreamCall,
  stream: RequestStream,
): StreamReceiver {
  let isReceived = false;
  return {
    onMessage: (message) => {
      if (isReceived) return;
      isReceived = true;
      guard.request(call, message, (_context, _call, request, principal) =>
        stream.onRequest(request, principal),
      );
    },
    onHalfClose: () => {
      if (!isReceived) call.end(Status.internal, "the request is missing");
    },
    onClose: () => stream.onClose(),
  };
}
