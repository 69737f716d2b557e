/**
 * Builds the methods that clients can call, by path. `rpcs.ts` has one row for each RPC, which declares its handler and its
 * rules; `row.ts` explains the fields. A call passes two steps before it reaches its handler:
 * - Routing holds, forwards, or rejects the call if this member cannot serve it well.
 * - The `Guard` validates the request and checks its permission.
 */
import {
  type Method,
  type Router,
  type ServerCall,
  type StreamCall,
  Status,
  type StreamReceiver,
} from "../../../src/grpc/service.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { Guard } from "./access/authorize.ts";
import type { Routing } from "./routing/routing.ts";
import { answerWithHeader } from "./headers.ts";
import type { HealthService } from "./handlers/health.ts";
import { LocalCalls } from "./local-call.ts";
import { cancelWork } from "./handlers/locks/lock-queue.ts";
import { REFLECTION_V1ALPHA, Reflection } from "./handlers/reflection.ts";
import type { ListenerParts, RequestStream, Unary } from "./row.ts";
import { accessOf, ALL_RPCS, type Rpc, type ServiceContexts } from "./rpcs.ts";
import { forwarding } from "./run-on-leader.ts";
import { SnapshotStreams } from "./handlers/snapshot.ts";
import type { StreamWatchdog } from "./routing/stream-watchdog.ts";
import type { CallContext } from "./context.ts";
import { serveWrite, proposeCall } from "./write/write.ts";

export function buildRouter(
  contexts: ServiceContexts,
  routing: Routing,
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
    const method = buildMethod(contexts, routing, watchdog, parts, rpc);
    const { always, alwaysOpen } = rpc.row;
    const isServedInAnyState = always !== undefined || alwaysOpen !== undefined;
    router.set(rpc.spec.path, isServedInAnyState ? method : routing.route(rpc, method));
  }
  // Older tools call gRPC's reflection service by its v1alpha path.
  return router.set(REFLECTION_V1ALPHA.path, {
    kind: "bidiStream",
    open: (call) => parts.reflection.open(call),
  });
}

/** Builds the method of an RPC, with its `Guard`. The field that has the row's handler decides its form. */
function buildMethod(
  contexts: ServiceContexts,
  routing: Routing,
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
  if (row.writes !== undefined) {
    const guard = new Guard(contexts.kv, accessOf(rpc), spec.decodeRequest, row);
    const handler = serveWrite(row.writes);
    return {
      kind: "unary",
      handle: (call, message) => guard.authorize(call, message, handler),
      onCancel: null,
      awaitsOthers: false,
    };
  }
  const context: CallContext = contexts[rpc.contextName];
  const guard = new Guard(context, accessOf(rpc), spec.decodeRequest, row);
  const unary = (
    handler: Unary<CallContext>,
    onCancel: ((call: ServerCall) => void) | null = null,
  ): Method => ({
    kind: "unary",
    handle: (call, message) => guard.authorize(call, message, handler),
    onCancel,
    awaitsOthers: row.awaitsOthers === true,
  });
  const stream = (open: (call: StreamCall) => StreamReceiver): Method => ({
    kind,
    open: (call) => watchdog.guard(call, open(call)),
  });
  if (row.moves !== undefined)
    return stream((call) =>
      routing.openMoving(rpc, call, (position) => row.moves(context, call, position)),
    );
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
    proposeCall(context.replica, call, CommandField[row.proposes], message, answer, principal),
  );
}

/** Checks the first message of a stream like a unary request, and ignores any further ones. */
function receiveRequest(
  guard: Guard<CallContext, unknown>,
  call: StreamCall,
  stream: RequestStream,
): StreamReceiver {
  let isReceived = false;
  return {
    onMessage: (message) => {
      if (isReceived) return;
      isReceived = true;
      guard.authorize(call, message, (_context, _call, request, principal) =>
        stream.onRequest(request, principal),
      );
    },
    onHalfClose: () => {
      if (!isReceived) call.end(Status.internal, "the request is missing");
    },
    onClose: () => stream.onClose(),
  };
}
