/**
 * The JSON gateway: every RPC as a POST request with JSON, like the grpc-gateway of etcd. It calls the methods of the gRPC
 * services, so that both have the same checks.
 */
import { API_ERRORS, GRPC_STATUS } from "../../../../src/api/api-errors.ts";
import { METHOD_BY_REST } from "../../../../src/api/services.ts";
import type { HttpHead, HttpReceiver, HttpStream } from "../../../../src/grpc/service.ts";
import type { Caller } from "../../rpc/local-call.ts";
import { splitTarget } from "./access.ts";
import { parseTimeout } from "./deadline.ts";
import type { GatewayOptions } from "./exchange.ts";
import { httpStatus, respondWith, type Failure } from "./reply.ts";
import { StreamRequest } from "./stream-request.ts";
import { UnaryRequest } from "./unary-request.ts";

const NOT_FOUND: Failure = { code: GRPC_STATUS.notFound, text: "Not Found" };
const DEADLINE_EXCEEDED: Failure = {
  code: GRPC_STATUS[API_ERRORS.deadlineExceeded.code],
  text: API_ERRORS.deadlineExceeded.text,
};
const NOT_POST: Failure = { code: GRPC_STATUS.unimplemented, text: "Method Not Allowed" };

export class Gateway {
  readonly #options: GatewayOptions;

  constructor(options: GatewayOptions) {
    this.#options = options;
  }

  /** Serves a request for a path under `/v3/`, or under its alias `/v3beta/`. `headers` are added to the response. */
  open(
    head: HttpHead,
    stream: HttpStream,
    headers: Readonly<Record<string, string>>,
  ): HttpReceiver {
    const [path] = splitTarget(head.target);
    const method = METHOD_BY_REST.get(path.replace(/^\/v3beta\//, "/v3/"));
    const caller = callerOf(head, stream);
    if (method === undefined || head.method !== "POST") {
      const failure = method === undefined ? NOT_FOUND : NOT_POST;
      const reason = `HTTP status ${httpStatus(failure.code)} for /v3`;
      this.#options.onTurnedAway({ ...caller, path: method?.path ?? "" }, reason);
      return reject(stream, failure, headers);
    }
    const timeout = head.headers.get("grpc-timeout");
    // Null means no timeout, and NaN an invalid header.
    const timeoutMs = timeout === undefined ? null : parseTimeout(timeout);
    if (Number.isNaN(timeoutMs)) {
      const failure = {
        code: GRPC_STATUS.invalidArgument,
        text: `invalid grpc-timeout: ${timeout}`,
      };
      return reject(stream, failure, headers);
    }
    // Less than a millisecond is too short for any call.
    if (timeoutMs !== null && timeoutMs < 1) return reject(stream, DEADLINE_EXCEEDED, headers);
    const exchange = {
      options: this.#options,
      caller,
      stream,
      bodyBytes: Number(head.headers.get("content-length")) || null,
      headers,
      timeoutMs,
    };
    return method.kind === "unary"
      ? new UnaryRequest(exchange, method)
      : new StreamRequest(exchange, method);
  }
}

/** Discards the body of a request that was already answered. */
const IGNORED: HttpReceiver = { onData() {}, onEnd() {}, onClose() {} };

function reject(
  stream: HttpStream,
  failure: Failure,
  headers: Readonly<Record<string, string>>,
): HttpReceiver {
  respondWith(stream, failure, headers);
  return IGNORED;
}

const METADATA_PREFIX = "grpc-metadata-";
/** The headers that become gRPC metadata even without `METADATA_PREFIX`. */
const UNPREFIXED: ReadonlySet<string> = new Set([
  "authorization",
  "traceparent",
  "tracestate",
  "user-agent",
]);

/**
 * Describes the caller for the gRPC services. The metadata comes from the headers `Grpc-Metadata-…` and from those in
 * `UNPREFIXED`. As in etcd, the gateway ignores certificates: its clients authenticate with a token.
 */
function callerOf({ headers, remoteAddress }: HttpHead, stream: HttpStream): Caller {
  let idleChecks = 0;
  return {
    header: (name) => {
      const value = headers.get(METADATA_PREFIX + name);
      return UNPREFIXED.has(name) ? (headers.get(name) ?? value) : value;
    },
    remoteAddress,
    certificate: null,
    unsent: stream.unsent,
    get readProgress(): number {
      // A client with nothing left to read has not stopped, but waits for the member.
      if (stream.queuedBytes === 0 && !stream.unsent.isSocketFull) idleChecks++;
      return stream.readProgress + idleChecks;
    },
    reconnect: (ageMsMin) => stream.reconnect(ageMsMin),
  };
}
