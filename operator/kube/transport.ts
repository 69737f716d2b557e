/**
 * Sends requests to the API server. Each request has a deadline, and is repeated once with new credentials if the server rejects
 * the old ones. Errors are thrown as `KubeError`.
 */
import type { Duplex, Readable } from "node:stream";
import { type Dispatcher, errors, request } from "undici";
import type { Time } from "../../src/process/time.ts";
import { KubeError } from "./api.ts";
import type { Access, Credentials } from "./credentials.ts";
import { type Query, queryText } from "./paths.ts";
import { openPort } from "./port-forward.ts";
import { errorOf } from "./status.ts";

/** More than the largest possible page of a list. */
const BODY_BYTES_MAX = 256 * 1024 * 1024;

/** A request to the API server. */
export interface Outgoing {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly query?: Query;
  readonly body?: object;
  readonly contentType?: string;
  /** Deadline of the whole call; by default that of the transport. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** Labels in metrics. */
  readonly verb: string;
  readonly resource: string;
}

/** One request, for metrics. `status` is 0 if there was no response. */
export interface CallReport {
  readonly verb: string;
  readonly resource: string;
  readonly status: number;
  readonly seconds: number;
}

export interface TransportOptions {
  readonly credentials: Credentials;
  readonly time: Time;
  readonly timeoutMs: number;
  readonly userAgent: string;
  readonly onCall: (report: CallReport) => void;
}

/** A streamed body. Destroying it ends the request. */
export interface Incoming {
  readonly body: Readable;
}

export class Transport {
  readonly #options: TransportOptions;

  constructor(options: TransportOptions) {
    this.#options = options;
  }

  /** Resolves with the parsed body of a 2xx response, or its text if it is not JSON. */
  async call(outgoing: Outgoing): Promise<unknown> {
    const deadline = new Deadline(outgoing, outgoing.timeoutMs ?? this.#options.timeoutMs);
    try {
      const response = await this.#sendAuthenticated(outgoing, deadline);
      return parseBody(response, await textOf(response.body));
    } catch (thrown) {
      throw deadline.toKubeError(thrown);
    } finally {
      deadline.stopTimer();
    }
  }

  /**
   * Opens a stream, and resolves when the headers of a 2xx response arrive. The deadline covers only the wait for the headers,
   * whereas `signal` also ends the body.
   */
  async open(outgoing: Outgoing): Promise<Incoming> {
    const deadline = new Deadline(outgoing, outgoing.timeoutMs ?? this.#options.timeoutMs);
    try {
      const { body } = await this.#sendAuthenticated(outgoing, deadline);
      return { body };
    } catch (thrown) {
      throw deadline.toKubeError(thrown);
    } finally {
      deadline.stopTimer();
    }
  }

  /**
   * Opens a connection to a port of a pod. `path` is the path of the subresource `portforward`. If the WebSocket cannot be
   * opened, the request is repeated without a WebSocket, to learn the reason from the API server.
   */
  async openPort(path: string, port: number): Promise<Duplex> {
    const { credentials, userAgent } = this.#options;
    const query = { ports: String(port) };
    try {
      return await openPort(await credentials.access(), `${path}${queryText(query)}`, userAgent);
    } catch (thrown) {
      const labels = { verb: "portForward", resource: "pods" };
      await this.call({ method: "GET", path, query, ...labels }).catch((reason: unknown) => {
        // "invalid" only means that the API server requires a WebSocket, so it does not explain the failure.
        if (!(reason instanceof KubeError && reason.code === "invalid")) throw reason;
      });
      throw unreachableError(thrown);
    }
  }

  async #sendAuthenticated(
    outgoing: Outgoing,
    deadline: Deadline,
  ): Promise<Dispatcher.ResponseData> {
    const { credentials } = this.#options;
    const access = await credentials.access();
    const firstResponse = await this.#sendWithRetry(outgoing, access, deadline);
    if (firstResponse.statusCode !== 401) return await assertOk(firstResponse);
    await discard(firstResponse.body);
    credentials.onRejected(access);
    return assertOk(await this.#sendWithRetry(outgoing, await credentials.access(), deadline));
  }

  /**
   * Sends a request. A GET is repeated once if the server had closed the reused connection. A write is never repeated, because
   * the server may have executed it.
   */
  async #sendWithRetry(
    outgoing: Outgoing,
    access: Access,
    deadline: Deadline,
  ): Promise<Dispatcher.ResponseData> {
    try {
      return await this.#sendOnce(outgoing, access, deadline);
    } catch (thrown) {
      if (outgoing.method !== "GET" || !isConnectionClosed(thrown) || deadline.signal.aborted)
        throw thrown;
      return await this.#sendOnce(outgoing, access, deadline);
    }
  }

  async #sendOnce(
    outgoing: Outgoing,
    access: Access,
    deadline: Deadline,
  ): Promise<Dispatcher.ResponseData> {
    const { time, userAgent, onCall } = this.#options;
    const { verb, resource, method, path, query = {}, body } = outgoing;
    const began = time.now();
    let status = 0;
    try {
      const response = await request(`${access.server}${path}${queryText(query)}`, {
        method,
        dispatcher: access.dispatcher,
        headers: {
          ...access.headers,
          accept: "application/json",
          "user-agent": userAgent,
          ...(body === undefined
            ? {}
            : { "content-type": outgoing.contentType ?? "application/json" }),
        },
        body: body === undefined ? null : JSON.stringify(body),
        signal: deadline.signal,
      });
      status = response.statusCode;
      return response;
    } finally {
      onCall({ verb, resource, status, seconds: (time.now() - began) / 1000 });
    }
  }
}

/** Ends a call after its timeout or when the caller's signal is aborted. */
class Deadline {
  readonly signal: AbortSignal;
  readonly #timeout = new AbortController();
  readonly #timer: NodeJS.Timeout;
  readonly #outgoing: Outgoing;
  readonly #timeoutMs: number;

  constructor(outgoing: Outgoing, timeoutMs: number) {
    this.#outgoing = outgoing;
    this.#timeoutMs = timeoutMs;
    this.#timer = setTimeout(() => this.#timeout.abort(), timeoutMs);
    const { signal } = this.#timeout;
    this.signal =
      outgoing.signal === undefined ? signal : AbortSignal.any([signal, outgoing.signal]);
  }

  stopTimer(): void {
    clearTimeout(this.#timer);
  }

  toKubeError(thrown: unknown): KubeError {
    if (thrown instanceof KubeError) return thrown;
    const { verb, resource } = this.#outgoing;
    if (this.#timeout.signal.aborted) {
      const text = `${verb} ${resource}: no response within ${this.#timeoutMs} ms`;
      return new KubeError("timeout", text, { cause: thrown });
    }
    return unreachableError(thrown);
  }
}

function isConnectionClosed(thrown: unknown): boolean {
  if (thrown instanceof errors.SocketError) return true;
  const code = thrown instanceof Error && "code" in thrown ? thrown.code : null;
  return code === "ECONNRESET" || code === "EPIPE";
}

export function unreachableError(thrown: unknown): KubeError {
  if (thrown instanceof KubeError) return thrown;
  const cause = thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
  const reason = cause instanceof Error ? cause.message || cause.name : String(cause);
  return new KubeError("unavailable", `cannot reach the API server: ${reason}`, {
    cause: thrown,
  });
}

async function assertOk(response: Dispatcher.ResponseData): Promise<Dispatcher.ResponseData> {
  const { statusCode, headers, body } = response;
  if (statusCode >= 200 && statusCode < 300) return response;
  const text = await textOf(body);
  throw errorOf(statusCode, jsonOrText(text), secondsOf(headers["retry-after"]));
}

function parseBody({ headers, statusCode }: Dispatcher.ResponseData, text: string): unknown {
  const type = String(headers["content-type"] ?? "");
  if (!type.startsWith("application/json")) return text;
  try {
    return JSON.parse(text);
  } catch {
    // The parser's error is left out, because it quotes the response, which may be a Secret.
    const message = `the API server's response (status ${statusCode}) is not valid JSON`;
    throw new KubeError("internal", message, { status: statusCode });
  }
}

function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function secondsOf(header: string | string[] | undefined): number | null {
  const seconds = Number(typeof header === "string" ? header : Number.NaN);
  return Number.isFinite(seconds) && seconds >= 0 ? seconds : null;
}

async function textOf(body: Readable): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > BODY_BYTES_MAX) {
      body.destroy();
      throw new KubeError("internal", `a response is longer than ${BODY_BYTES_MAX} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Reads the rest of a body, so that its connection can be reused. */
async function discard(body: Readable): Promise<void> {
  try {
    await textOf(body);
  } catch {
    // The connection was closed instead.
  }
}
