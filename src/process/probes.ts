/** Serves /livez, /readyz, /metrics, and a program's own pages over plain HTTP. The operator and the archiver use this server. */
import { type IncomingMessage, type Server, type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Registry } from "prom-client";

/** Returns the reasons why the check fails; empty if it passes. */
export type Check = () => readonly string[];

export interface ProbeOptions {
  /** Null: all addresses, IPv4 and IPv6. */
  readonly host: string | null;
  /** 0: any free port. */
  readonly port: number;
  readonly live: Check;
  readonly ready: Check;
  readonly registry: Registry;
  /** Further paths, with their content as JSON. */
  readonly pages?: Readonly<Record<string, () => object>>;
}

export interface Probes {
  readonly port: number;
  close(): Promise<void>;
}

const REQUEST_MS_MAX = 10_000;
const PLAIN_TEXT = "text/plain; charset=utf-8";

/** Resolves when the server listens. Rejects if the port is in use. */
export async function serveProbes(options: ProbeOptions): Promise<Probes> {
  const server = createServer({ requestTimeout: REQUEST_MS_MAX }, (request, response) => {
    answer(options, request).then(
      ({ status, type, body }) => sendReply(request, response, status, type, body),
      (thrown: unknown) => sendReply(request, response, 500, PLAIN_TEXT, `${String(thrown)}\n`),
    );
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(
      { port: options.port, ...(options.host === null ? {} : { host: options.host }) },
      resolve,
    );
  });
  return { port: (server.address() as AddressInfo).port, close: () => closeServer(server) };
}

interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

async function answer(
  { live, ready, registry, pages = {} }: ProbeOptions,
  request: IncomingMessage,
): Promise<Reply> {
  if (request.method !== "GET" && request.method !== "HEAD")
    return { status: 405, type: PLAIN_TEXT, body: "only GET and HEAD are allowed\n" };
  const path = (request.url ?? "").replace(/\?.*$/, "");
  const page = Object.hasOwn(pages, path) ? pages[path] : undefined;
  if (page !== undefined)
    return { status: 200, type: "application/json", body: `${JSON.stringify(page())}\n` };
  switch (path) {
    case "/livez":
    case "/healthz":
      return checkReply(live());
    case "/readyz":
      return checkReply(ready());
    case "/metrics":
      return { status: 200, type: registry.contentType, body: await registry.metrics() };
    default:
      return { status: 404, type: PLAIN_TEXT, body: "not found\n" };
  }
}

function checkReply(reasons: readonly string[]): Reply {
  if (reasons.length === 0) return { status: 200, type: PLAIN_TEXT, body: "ok\n" };
  return { status: 503, type: PLAIN_TEXT, body: reasons.map((reason) => `${reason}\n`).join("") };
}

function sendReply(
  request: IncomingMessage,
  response: ServerResponse,
  status: number,
  type: string,
  body: string,
): void {
  response.writeHead(status, { "content-type": type, "content-length": Buffer.byteLength(body) });
  response.end(request.method === "HEAD" ? undefined : body);
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
