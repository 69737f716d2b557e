/**
 * Declares the fields of a row in `rpcs.ts`. A row describes one RPC: who may call it, in which states of the member, and what
 * handles it. The types of the fields follow from the RPC's protobuf schema. For example, this row says that Put proposes
 * the command `put`, after `checkPut` has accepted the request:
 *
 * ```
 * put: { proposes: "put", validate: checkPut, writes: kv.put },
 * ```
 *
 * `UnaryRow` and `StreamRow` list the forms that a row can have, and `router.ts` serves each form.
 */
import type { ApiError } from "../../../src/api/api-errors.ts";
import type { RangeRequest } from "../../../src/api/gen/kv.ts";
import type { StreamPosition } from "../../../src/api/gen/peer.ts";
import type { MethodSpec } from "../../../src/api/method.ts";
import type {
  ServerCall,
  StreamCall,
  UnaryCall,
  StreamReceiver,
} from "../../../src/grpc/service.ts";
import type {
  CommandName,
  CommandValue,
  Permission,
} from "../../../src/state-machine/authorize.ts";
import type { MinorVersion } from "../../replica/consensus/cluster-version.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { CallContext, KvContext } from "./context.ts";
import type { MovableStream } from "./forward/movable.ts";
import type { HealthService } from "./handlers/health.ts";
import type { LocalCalls } from "./local-call.ts";
import type { Principal } from "./access/principal.ts";
import type { Reflection } from "./handlers/reflection.ts";
import type { SnapshotStreams } from "./handlers/snapshot.ts";
import type { Write } from "../../../src/state-machine/command.ts";

/** Handles a request. `principal` is null while authentication is off, and for methods that need no authentication. */
export type Unary<Context, Call = UnaryCall> = (
  context: Context,
  call: Call,
  message: Uint8Array,
  principal: Principal | null,
) => void;

/** Decodes and validates a request. Returns null if it has ended the call, or has served it as a read. */
export type DecodeWrite = (
  context: KvContext,
  call: UnaryCall,
  message: Uint8Array,
  principal: Principal | null,
) => Write | null;

/** Serves a stream that answers one request. */
export interface RequestStream {
  /** Called at most once, and only if the request is permitted. */
  onRequest(message: Uint8Array, principal: Principal | null): void;
  onClose(): void;
}

/** A request that only the leader can answer. */
export interface LeaderRpc<Context, Request, Response> {
  /** The RPC of the service Peer with which other members send the request to the leader. */
  readonly via: MethodSpec<Request, Response>;
  /** Only a read is repeated after a lost connection. */
  readonly kind: "read" | "write";
  /** How long another member waits for the leader, if the usual few seconds are too short. */
  readonly deadlineMs?: number;
  /** Computes the response, on the leader. */
  readonly run: (leader: Context, request: Request) => Promise<Response>;
  /** Checks or completes the leader's response, on the member that the client has called. */
  readonly finish?: (
    context: Context,
    response: Response,
    principal: Principal | null,
  ) => Response | Promise<Response>;
  /** Answers from this member's own state once the request timeout has passed without a leader. */
  readonly withoutLeader?: (context: Context, principal: Principal | null) => Response;
}

/** The `LeaderRpc` with the messages of a method. */
export type LeaderCall<Context, Spec> =
  Spec extends MethodSpec<infer Request, infer Response>
    ? LeaderRpc<Context, Request, Response>
    : never;

/** What the methods of one listener share. */
export interface ListenerParts {
  readonly health: HealthService;
  readonly local: LocalCalls;
  readonly reflection: Reflection;
  readonly snapshots: SnapshotStreams;
}

/**
 * The access to an RPC for which the router requires no user and no permission. Either the RPC is public, or its handler checks
 * the permissions.
 */
export interface Unchecked {
  /** What the caller needs, as a text for the reference of permissions. */
  readonly needs: string;
  /** With "none", the router ignores the call's token. With "token", the call may have no token, but not an invalid one. */
  readonly check: "none" | "token";
}

export type Access<Request> = Permission<Request> | Unchecked;

/** Who may call, and when. */
export interface CallRules<Request> {
  /** Lets a learner serve the call. By default, a learner rejects it. */
  readonly learner?: "served";
  /** Also served by a member that cannot catch up after a crash, from the state that it has. See `restart-gate.ts`. */
  readonly diagnostic?: true;
  /** What an outvoted member does. By default, it serves only the calls that are both unary and diagnostic. */
  readonly outvoted?: "served" | "rejected";
  /**
   * A member that is cut off from the quorum still answers the call. If this is a function, it selects the requests that are
   * answered. See `route.ts`.
   */
  readonly withoutQuorum?: true | ((request: Request) => boolean);
  /**
   * Returns the ranges that a request may read, or null if it may also write. Their size decides where the request is served, and
   * serializable ones must not be older than the member's read floor (`read-floor.ts`).
   */
  readonly reads?: (request: Request) => readonly RangeRequest[] | null;
  /** Returns the ranges whose rows the reply to a write may have. A write with a large reply is routed like a large read. */
  readonly returns?: (request: Request) => readonly RangeRequest[];
  /** The request has a password in plain text. */
  readonly hasPassword?: true;
  /**
   * No member serves the call until all members implement this version. Otherwise a client could lose the method by reconnecting.
   */
  readonly since?: MinorVersion;
  /** Runs before the permission is checked, as in etcd: an invalid request gets the same error from every user. */
  readonly validate?: (request: Request, replica: Replica) => ApiError | null;
  /** Whether the request is permitted without a user. */
  readonly needsNoUser?: (request: Request) => boolean;
}

/** An RPC whose row states the permission that it needs. */
interface Guarded<Request> extends CallRules<Request> {
  readonly access: Access<Request>;
}

interface Handler<Context> {
  readonly handle: Unary<Context>;
  readonly onCancel?: (call: ServerCall) => void;
}

/**
 * An RPC that proposes a log entry. The command in that entry decides which permission the RPC needs, and whether a standby
 * rejects it.
 */
interface Proposing<Request> extends CallRules<Request> {
  /** The name of a command that takes this request. If `Request` is `unknown`, as in `AnyRow`, any name is allowed. */
  readonly proposes: unknown extends Request ? CommandName : CommandOf<Request>;
}

/**
 * An RPC that proposes an entry, but admits more callers than the entry's command does, and so states its own `access`.
 *
 * An entry names its caller, and is rejected when it is applied if that name is not a user. But a lease grant is open to any
 * client certificate, even one whose name is not a user. For such a caller, the handler proposes the entry as the member's own
 * (`originForAnyCaller`).
 */
type ProposingWithOwnAccess<Request> = Proposing<Request> & Guarded<Request>;

/** The forms that the row of a unary RPC can have. The first three have a handler, and differ in what decides the permission. */
type UnaryRow<Context, Request, Response> =
  | (Guarded<Request> & Handler<Context>)
  | (Proposing<Request> & Handler<Context>)
  | (ProposingWithOwnAccess<Request> & Handler<Context>)
  // A write of keys, which `serveWrite` takes through its steps.
  | (Proposing<Request> & { readonly writes: DecodeWrite })
  // Without a handler, the request is proposed unchanged. That is possible only if the response has nothing but a header.
  | (keyof Response extends "header" ? Proposing<Request> : never)
  // Any member takes the call, and the leader answers it.
  | (Guarded<Request> & { readonly onLeader: LeaderRpc<Context, Request, Response> })
  // Calls other RPCs of this member on behalf of the client, through `local`.
  | (Guarded<Request> & {
      readonly compose: (local: LocalCalls, call: UnaryCall, message: Uint8Array) => void;
      /** See `Method`. */
      readonly awaitsOthers?: true;
    })
  // Served to anyone, in any state of the member.
  | { readonly always: (parts: ListenerParts, call: UnaryCall, message: Uint8Array) => void };

/** The forms that the row of a streaming RPC can have. */
type StreamRow<Context, Request> =
  // The permission is checked before any message, and again when users or roles change. So it cannot depend on a request.
  | (Pick<CallRules<Request>, "learner" | "diagnostic" | "since"> & {
      readonly access: Unchecked | { readonly needs: string; readonly check: "user" | "root" };
      readonly open: (context: Context, call: StreamCall, parts: ListenerParts) => StreamReceiver;
    })
  // A watch or a stream of lease renewals, whose handler checks each message itself. While this member cannot serve the stream, a
  // peer does (`moving-stream.ts`). `position` tells where to continue after such a move, and is null for a new stream.
  | {
      readonly withoutQuorum?: true;
      readonly access: Unchecked;
      readonly moves: (
        context: Context,
        call: StreamCall,
        position: StreamPosition | null,
      ) => MovableStream;
    }
  // The first message is checked like a unary request.
  | (Guarded<Request> & {
      readonly answer: (context: Context, call: StreamCall) => RequestStream;
    })
  // Served to anyone, in any state of the member.
  | { readonly alwaysOpen: (parts: ListenerParts, call: StreamCall) => StreamReceiver };

/** The row of any RPC, for code that handles all rows alike. */
export type AnyRow = OneOf<
  UnaryRow<CallContext, unknown, { header: unknown }> | StreamRow<CallContext, unknown>
>;

/** The row of the RPC that `Spec` describes. Its handler gets a `Context`. */
export type Row<Context, Spec> =
  Spec extends MethodSpec<infer Request, infer Response, infer Kind>
    ? OneOf<
        Kind extends "unary" ? UnaryRow<Context, Request, Response> : StreamRow<Context, Request>
      >
    : never;

/** The names of the commands whose value has exactly the type `Request`. */
type CommandOf<Request> = {
  [Name in CommandName]: CommandValue<Name> extends Request
    ? Request extends CommandValue<Name>
      ? Name
      : never
    : never;
}[CommandName];

/**
 * Like `Union`, but an object of one variant must not have the fields of another variant. `Union extends unknown` is always true,
 * and makes the compiler handle each variant separately, while `All` remains the whole union.
 */
type OneOf<Union, All = Union> = Union extends unknown
  ? Union & { readonly [Key in Exclude<KeysOf<All>, keyof Union>]?: never }
  : never;
type KeysOf<Union> = Union extends unknown ? keyof Union : never;
