/** A server with methods of each kind, which records what happens to its calls. */
import type { TlsOptions } from "node:tls";
import { readUint32 } from "../../../../../src/grpc/frame.ts";
import type { TlsListenerOptions } from "../../../../../src/grpc/tls.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import type { RequestLimits } from "../../../../../src/grpc/receive/intake.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import {
  Status,
  type CallObserver,
  type Limits,
  type MessageCounts,
  type Method,
  type UnaryCall,
} from "../../../../../src/grpc/service.ts";
import { longReply } from "../../../../support/fake-outlet.ts";

export interface EchoServer {
  readonly server: GrpcServer;
  readonly port: number;
  /** "cancel", "close", "end STATUS" and so on, in order. */
  readonly events: string[];
  readonly errors: unknown[];
  /** Calls of /t.T/Hold, which the test itself must answer. */
  readonly held: UnaryCall[];
  /** Counts the messages of all streams. */
  readonly messages: MessageCounts;
}

export const PART: Buffer = Buffer.alloc(10_000, 7);

function methods(events: string[], held: UnaryCall[]): Map<string, Method> {
  return new Map<string, Method>([
    [
      "/t.T/Echo",
      { kind: "unary", handle: (call, message) => call.reply(message), onCancel: null },
    ],
    [
      "/t.T/Hold",
      {
        kind: "unary",
        handle: (call) => void held.push(call),
        onCancel: () => void events.push("cancel"),
      },
    ],
    [
      "/t.T/Lock",
      {
        kind: "unary",
        handle: (call) => void held.push(call),
        onCancel: () => {},
        awaitsOthers: true,
      },
    ],
    ["/t.T/Stuck", { kind: "unary", handle: (call) => void held.push(call), onCancel: null }],
    [
      "/t.T/Wait",
      {
        kind: "unary",
        handle: (call) => {
          held.push(call);
          call.pull({ pace: "connection", produce: () => void events.push("drained") });
        },
        onCancel: null,
      },
    ],
    [
      "/t.T/Fail",
      {
        kind: "unary",
        handle: (call) => call.end(Status.failedPrecondition, "not 100 % fine: ä"),
        onCancel: null,
      },
    ],
    [
      "/t.T/Throw",
      {
        kind: "unary",
        handle: () => {
          throw new Error("a bug");
        },
        onCancel: null,
      },
    ],
    [
      "/t.T/Meta",
      {
        kind: "unary",
        handle: (call) =>
          call.reply(Buffer.from(`${call.header("token")}|${call.header("x-bin")}`)),
        onCancel: null,
      },
    ],
    [
      "/t.T/Parts",
      {
        kind: "unary",
        handle: (call, message) => {
          const count = readUint32(message, 0);
          let left = count;
          call.write(
            longReply(count * PART.length, {
              next: () => (left-- > 0 ? PART : null),
              failure: { status: Status.internal, text: "no parts left" },
              onSent: () => {},
              onDropped: () => {},
            }),
          );
        },
        onCancel: null,
      },
    ],
    [
      "/t.T/Count",
      {
        kind: "serverStream",
        open: (call) => ({
          onMessage: (message) => {
            for (let at = 0; at < (message[0] ?? 0); at++) call.send(Buffer.from([at]));
          },
          onHalfClose: () => call.end(Status.ok, ""),
          onClose: () => void events.push("close"),
        }),
      },
    ],
    [
      "/t.T/Chat",
      {
        kind: "bidiStream",
        open: (call) => ({
          onMessage: (message) => call.send(message),
          onHalfClose: () => call.end(Status.ok, ""),
          onClose: () => void events.push("close"),
        }),
      },
    ],
  ]);
}

export async function startEcho(
  limits: Partial<Limits> = {},
  tls: (TlsOptions & Partial<Omit<TlsListenerOptions, "options">>) | null = null,
  requestLimits?: RequestLimits,
): Promise<EchoServer> {
  const events: string[] = [];
  const errors: unknown[] = [];
  const held: UnaryCall[] = [];
  const messages: MessageCounts = { received: 0, sent: 0 };
  const observer: CallObserver = {
    onStart: ({ kind }, _path, call) => {
      if (kind !== "unary" && call !== undefined) call.messages = messages;
    },
    onEnd: (_method, _path, status, elapsedMs) => {
      if (!(elapsedMs >= 0)) errors.push(new Error("a negative duration"));
      events.push(`end ${status}`);
    },
  };
  const server = new GrpcServer({
    router: methods(events, held),
    http: (request, respond) => {
      if (request.target === "/whoami") {
        const name = request.certificate?.subject.CN ?? "nobody";
        respond({ status: 200, headers: {}, body: String(name) });
      } else if (request.target === "/missing")
        respond({ status: 404, headers: { "content-type": "text/plain" }, body: "no\n" });
      else
        respond({
          status: 200,
          headers: { "content-type": "text/plain" },
          body: `${request.method} ${request.target} ${request.body.length}`,
        });
    },
    limits: { ...defaultLimits, ...limits },
    observer,
    onError: (error) => errors.push(error),
    ...(requestLimits === undefined ? {} : { requestLimits }),
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, tls && toTerms(tls));
  return { server, port, events, errors, held, messages };
}

function toTerms({
  checkClient = null,
  onRejected = null,
  allowPlaintext = false,
  onPlaintext = null,
  ...options
}: TlsOptions & Partial<Omit<TlsListenerOptions, "options">>): TlsListenerOptions {
  return { options, checkClient, onRejected, allowPlaintext, onPlaintext };
}
