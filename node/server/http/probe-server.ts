/**
 * Serves --listen-metrics-urls for as long as the process runs. While the member runs, these listeners serve its routes. Before
 * the member has started and after it has stopped, they answer with the boot status: the phase of the process, and its reason.
 */
import type { HttpHandler, HttpRequest, HttpResponse, Limits } from "../../../src/grpc/service.ts";
import { GrpcServer } from "../../../src/grpc/server.ts";
import type { Config } from "../../base/config/config.ts";
import { Access, splitTarget } from "./gateway/access.ts";
import { listenAll } from "./listen.ts";
import { isRoute, notFound } from "./route-table.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { BootStatus } from "./boot-status.ts";

const TEXT = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };
const JSON_TYPE = { "content-type": "application/json" };

export class ProbeServer {
  readonly #server: GrpcServer;
  readonly #bootHandler: HttpHandler;
  #handler: HttpHandler;

  constructor(
    config: Config,
    status: BootStatus,
    limits: Limits,
    onError: (error: unknown, where: string) => void,
  ) {
    this.#bootHandler = bootHandler(config, status);
    this.#handler = this.#bootHandler;
    this.#server = new GrpcServer({
      router: new Map(),
      http: (request, respond) => this.#handler(request, respond),
      limits,
      observer: null,
      onError,
    });
  }

  /** Rejects with a "configuration" error if an address is in use. */
  async listen(config: Config, credentials: Credentials): Promise<void> {
    await listenAll(
      this.#server,
      "listen-metrics-urls",
      config.listenMetricsUrls,
      credentials,
      config,
    );
  }

  /** Passes further requests to the running member's `handler`. With null, the boot status answers again. */
  use(handler: HttpHandler | null): void {
    this.#handler = handler ?? this.#bootHandler;
  }

  async close(): Promise<void> {
    await this.#server.close();
  }
}

export function bootResponse(status: BootStatus): HttpResponse {
  return { status: 200, headers: JSON_TYPE, body: `${JSON.stringify(status.report())}\n` };
}

function bootHandler(config: Config, status: BootStatus): HttpHandler {
  const usesCertificates = (): boolean => false;
  const access = new Access(config, usesCertificates);
  return (request, respond) => {
    const rejection = access.findEarlyResponse(request);
    if (rejection !== null) respond(rejection);
    else {
      const response = answer(status, request);
      respond({ ...response, headers: { ...response.headers, ...access.headers(request) } });
    }
  };
}

/** Answers while no member is running: the process is alive, but not ready. */
function answer(status: BootStatus, { method, target }: HttpRequest): HttpResponse {
  const [path] = splitTarget(target);
  const [, firstSegment = ""] = path.split("/");
  if (!isRoute(firstSegment)) return notFound(path);
  if (method !== "GET" && method !== "HEAD") {
    return { status: 405, headers: { ...TEXT, allow: "GET" }, body: "Method Not Allowed\n" };
  }
  const reason = `${status.phase}: ${status.reason}`;
  switch (firstSegment) {
    case "boot":
      return bootResponse(status);
    case "livez":
      return { status: 200, headers: TEXT, body: "ok\n" };
    case "health":
      return { status: 503, headers: JSON_TYPE, body: JSON.stringify({ health: "false", reason }) };
    default:
      return { status: 503, headers: TEXT, body: `${reason}\n` };
  }
}
