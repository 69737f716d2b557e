/**
 * Takes one transaction through the code that a client's first write needs, from its HTTP/2 frames to its response. V8 compiles a
 * function at its first call, and that would take most of the time of the first write. This costs a few percent of the start's
 * CPU time, whereas compiling all functions would take 12 MiB.
 *
 * Nothing here belongs to the member: the connection is in memory, and the state machine has no disk. Admission and the recorder
 * need the real member, so the first write still compiles those.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { appendHeader, HeaderIds } from "../../src/api/fast-encoders.ts";
import {
  compare,
  CompareTarget,
  decodeTxnRequest,
  encodeTxnRequest,
  putRequest,
  rangeRequest,
  txnRequest,
} from "../../src/api/gen/kv.ts";
import { KV } from "../../src/api/gen/methods.ts";
import { checkTxn } from "../../src/api/validate.ts";
import type { Backend, BackendView } from "../../src/backend/backend.ts";
import { assert } from "../../src/base/assert.ts";
import { Connection } from "../../src/grpc/connection.ts";
import { Engine } from "../../src/grpc/engine.ts";
import {
  CLIENT_PREFACE,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  writeFrameHeader,
} from "../../src/grpc/frame.ts";
import { encodeFields } from "../../src/grpc/hpack.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import type { UnaryCall } from "../../src/grpc/service.ts";
import { CommandField, encodeCommand } from "../../src/state-machine/command.ts";
import type { Reply } from "../../src/state-machine/reply.ts";
import { StateMachine } from "../../src/state-machine/state-machine.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { replyGathered } from "./rpc/range/gathered-reply.ts";
import { appendBody } from "./rpc/range/txn-encoding.ts";
import { NO_ROWS } from "./rpc/range/txn-rows.ts";

const REQUEST_PREFIX = 1;
const STREAM_ID = 1;

function ignore(): void {}

/** Resolves with the revision of the transaction, once it is answered. */
export async function warmUp(): Promise<number> {
  const { promise: answered, resolve, reject } = Promise.withResolvers<number>();
  const machine = await openEmptyMachine(reject);
  const handle = (call: UnaryCall, message: Uint8Array): void => {
    assert(checkTxn(decodeTxnRequest(message), Infinity) === null, "the transaction is valid");
    const reply = apply(machine, encodeCommand(REQUEST_PREFIX, 1, CommandField.txn, message));
    assert(reply?.kind === "op", "the transaction is applied at once");
    replyGathered(call, (writer) => {
      appendBody(writer, reply.op, NO_ROWS);
      appendHeader(writer, new HeaderIds(1n, 1n), reply.revision, 1);
    });
    resolve(reply.revision);
  };
  const engine = new Engine({
    router: new Map([[KV.txn.path, { kind: "unary", handle, onCancel: null }]]),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: reject,
  });
  const socket = new Duplex({ read: ignore, write: (_bytes, _encoding, done) => done() });
  new Connection(engine, socket as Socket, ignore).receive(requestFrames());
  engine.flush();
  socket.destroy();
  engine.deadlines.close();
  return await answered;
}

/** Its writes stay in its buffer, so its backend needs only the methods with which an empty store is opened. */
function openEmptyMachine(onFatal: (error: unknown) => void): Promise<StateMachine> {
  const none = async (): Promise<never[]> => [];
  const done = async (): Promise<void> => {};
  const view: Pick<BackendView, "iterate" | "close"> = {
    iterate: () => ({ next: none, close: done }),
    close: done,
  };
  const backend: Pick<Backend, "getSync" | "scan" | "view"> = {
    getSync: () => undefined,
    scan: done,
    view: () => view as BackendView,
  };
  return StateMachine.open({
    backend: backend as Backend,
    runSoon: ignore,
    clock: performance,
    scheduler: systemScheduler,
    valueCacheBytes: 4096,
    compactionBatchRevisions: 1,
    compactionSleepMs: 0,
    requestPrefix: REQUEST_PREFIX,
    onFatal,
  });
}

function apply(machine: StateMachine, data: Uint8Array): Reply | null {
  let result: Reply | null = null;
  machine.connect({
    isWaiting: () => true,
    onReply: (_sequence, reply) => (result = reply),
    onChanges: ignore,
    onRevoking: ignore,
    onMembers: ignore,
    onAuth: ignore,
    onFollowState: ignore,
    onApplied: ignore,
  });
  machine.apply({ index: 1, term: 1, data });
  return result;
}

/** What a new client sends to create a key, as kube-apiserver does. */
function requestFrames(): Buffer {
  const key = Buffer.from("key");
  const targetUnion = { kind: "modRevision", value: 0 } as const;
  const message = encodeTxnRequest(
    txnRequest({
      compare: [compare({ key, target: CompareTarget.mod, targetUnion })],
      success: [{ request: { kind: "requestPut", value: putRequest({ key, value: key }) } }],
      failure: [{ request: { kind: "requestRange", value: rangeRequest({ key }) } }],
    }),
  );
  const body = Buffer.of(0, 0, 0, 0, message.length, ...message);
  const head = encodeFields([
    [":method", "POST"],
    [":scheme", "http"],
    [":path", KV.txn.path],
    ["content-type", "application/grpc"],
    ["te", "trailers"],
    ["grpc-timeout", "1H"],
  ]);
  return Buffer.concat([
    Buffer.from(CLIENT_PREFACE, "latin1"),
    frame(FrameType.settings, 0, 0, Buffer.of()),
    frame(FrameType.headers, Flag.endHeaders, STREAM_ID, head),
    frame(FrameType.data, Flag.endStream, STREAM_ID, body),
  ]);
}

function frame(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(FRAME_HEADER_BYTES), payload]);
  writeFrameHeader(bytes, 0, payload.length, type, flags, stream);
  return bytes;
}
