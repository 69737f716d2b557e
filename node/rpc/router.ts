/** Turns the rows of `rpcs.ts` into the methods that clients can call, by path. */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { DecodeError } from "../../src/api/reader.ts";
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
import { fail, nonVoterError, proposeCall } from "../consensus/propose.ts";
import { Guard, IGNORE_ALL } from "./authorize.ts";
import type { RpcContext } from "./context.ts";
import { answerWithHeader } from "./headers.ts";
import type { HealthService } from "./health.ts";
import { LocalCalls } from "./local-call.ts";
import { cancelWork } from "./lock-queue.ts";
import { ALPHA, Reflection } from "./reflection.ts";
import type { ListenerParts, RequestStream, Unary } from "./row.ts";
import { accessOf, ALL_RPCS, type Rpc } from "./rpcs.ts";
import { forwarding } from "./run-on-leader.ts";
import { SnapshotStreams } from "./snapshot.ts";
import type { StreamWatchdog } from "./stream-watchdog.ts";

export function buildRouter(
  context: RpcContext,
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
    const isDiagnostic = rpc.row.diagnostic === true;
    router.set(
      rpc.spec.path,
      readsState(rpc) ? context.restartGate.guard(method, isDiagnostic) : method,
    );
  }
  return router.set(ALPHA.path, {
    kind: "bidiStream",
    open: (call) => parts.reflection.open(call),
  });
}

/** Whether the member may answer from its own state. A write is checked and answered when its entry is applied. */
function readsState({ row }: Rpc): boolean {
  if (row.proposes !== undefined) return row.proposes === "txn";
  return row.always === undefined && row.alwaysOpen === undefined;
}

function buildMethod(
  context: RpcContext,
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
  const admit = buildAdmission(context, rpc);
  const redirect = buildRedirection(context, rpc);
  const guard = new Guard(context, accessOf(rpc), spec.decodeRequest, row);
  const unary = (handler: Unary, onCancel: ((call: ServerCall) => void) | null = null): Method => ({
    kind: "unary",
    handle: (call, message) => {
      if (!redirect(call, message) && admit(call)) guard.request(call, message, handler);
    },
    onCancel,
  });
  const stream = (open: (call: StreamCall) => StreamReceiver): Method => ({
    kind,
    open: (call) => {
      const { redirects } = context;
      const mayRedirect = row.redirected === true && redirects.isActive;
      if ((mayRedirect && redirects.redirectStream(call)) || !admit(call)) return IGNORE_ALL;
      const receiver = open(call);
      return call.header("hasleader") === "true" ? watchdog.guard(call, receiver) : receiver;
    },
  });
  if (row.open !== undefined)
    return stream((call) => guard.stream(call, () => row.open(context, call, parts)));
  if (row.answer !== undefined)
    return stream((call) => receiveRequest(guard, call, row.answer(context, call)));
  if (row.handle !== undefined) return unary(row.handle, row.onCancel);
  if (row.onLeader !== undefined) return unary(forwarding(row.onLeader));
  if (row.compose !== undefined)
    return unary((_, call, message) => row.compose(parts.local, call, message), cancelWork);
  const answer = answerWithHeader(spec.encodeResponse);
  return unary((_, call, message, principal) =>
    proposeCall(context, call, CommandField[row.proposes], message, answer, principal),
  );
}

/** The function returns true if it has sent a unary call to another member. */
function buildRedirection(
  { redirects }: RpcContext,
  { spec, row: { redirected } }: Rpc,
): (call: ServerCall, message: Uint8Array) => boolean {
  if (redirected === undefined) return () => false;
  const applies = (message: Uint8Array): boolean => {
    try {
      return redirected === true || redirected(spec.decodeRequest(message));
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      return false; // The handler reports it.
    }
  };
  return (call, message) =>
    redirects.isActive && applies(message) && redirects.redirectCall(call, message);
}

/** A stream that this member has ended would have stayed open until the watchdog ends it. */
function lacksLeader(context: RpcContext, call: ServerCall): boolean {
  if (context.leader() !== NO_MEMBER || call.header("hasleader") !== "true") return false;
  return !context.redirects.isResumed(call);
}

/** The function ends a call with an error, and returns false, if this member cannot serve it now. */
function buildAdmission(
  context: RpcContext,
  { spec, row: { learner, since, diagnostic } }: Rpc,
): (call: ServerCall) => boolean {
  // The diagnostic streams feed backups and standbys, which must not get the data of a wrong disk.
  const isAlwaysSafe = diagnostic === true && spec.kind === "unary";
  return (call) => {
    const { problem } = context.admission;
    if (problem !== null && !isAlwaysSafe) call.end(Status.unavailable, problem);
    else if (learner !== "served" && context.isLearner()) fail(call, nonVoterError(context));
    else if (lacksLeader(context, call)) fail(call, API_ERRORS.noLeader);
    else if (since === undefined || allMembersServe(context, since)) return true;
    // The error of an etcd that does not have the method.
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
