/** Answers the HTTP routes of a running member, beside gRPC. */
import type { Registry } from "prom-client";
import type {
  HttpHandler,
  HttpRequest,
  HttpResponse,
  HttpStreams,
  OnTurnedAway,
} from "../../../src/grpc/service.ts";
import { NOT_FOUND } from "../../../src/grpc/http-exchange.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { BootStatus } from "./boot-status.ts";
import { bootResponse } from "./probe-server.ts";
import { clusterVersionOf } from "../../replica/consensus/cluster-version.ts";
import { isGatewayPath, splitTarget, type Access } from "./gateway/access.ts";
import type { Gateway } from "./gateway/gateway.ts";
import { textSizeMax } from "./gateway/request-message.ts";
import { acceptWebSocket, rejectUpgrade } from "./gateway/websocket.ts";
import { health, probes, ready, type StuckWork, type HealthContext } from "./health.ts";
import { ETCD_VERSION, QUORATE_VERSION } from "../../base/runtime/version.ts";
import { isRoute, notFound } from "./route-table.ts";

export const TEXT = { "content-type": "text/plain; charset=utf-8" };
export const JSON_TYPE = { "content-type": "application/json" };
export const METHOD_NOT_ALLOWED: HttpResponse = {
  status: 405,
  headers: { ...TEXT, allow: "GET" },
  body: "Method Not Allowed\n",
};

/** Serves the routes that only report on the member: its health, boot status, version, and metrics. */
export function buildHttp(
  context: HealthContext,
  status: BootStatus,
  stuck: StuckWork,
  access: Access,
  registry: () => Promise<Registry>,
): HttpHandler {
  return (request, respond) => {
    const rejection = access.findEarlyResponse(request);
    if (rejection !== null) {
      respond(rejection);
      return;
    }
    const corsHeaders = access.headers(request);
    answer(context, status, stuck, registry, request).then(
      (response) => respond({ ...response, headers: { ...response.headers, ...corsHeaders } }),
      (error: unknown) => {
        context.replica.logger.error(
          { target: request.target, reason: String(error) },
          "an HTTP request failed",
        );
        respond({ status: 500, headers: TEXT, body: "internal server error\n" });
      },
    );
  };
}

const API_VERSION = /^\/v\d(?:alpha|beta)?(?=\/|$)/;

/** Reports the requests that `handler` rejects as the client's fault. A request for `/` is a health check, and does not count. */
export function reportingRejections(handler: HttpHandler, onTurnedAway: OnTurnedAway): HttpHandler {
  return (request, respond) =>
    handler(request, (response) => {
      const { status } = response;
      if (status >= 400 && status < 500 && /^\/[\w.-]/.test(request.target)) {
        // Only the version of the API is recorded, because any other part of a path may be a key.
        const [start = "another path"] = API_VERSION.exec(request.target) ?? [];
        const { remoteAddress, headers } = request;
        const caller = { remoteAddress, path: "", header: (name: string) => headers.get(name) };
        onTurnedAway(caller, `HTTP status ${status} for ${start}`);
      }
      respond(response);
    });
}

/** Serves the JSON gateway, over HTTP and WebSockets. */
export function buildHttpStreams(
  access: Access,
  gateway: Gateway,
  messageBytesMax: number,
): HttpStreams {
  return {
    open: (head, stream) => {
      // Null leaves the request to the handler of `buildHttp`, which also sends the rejections.
      if (!isGatewayPath(head.target) || access.findEarlyResponse(head) !== null) return null;
      return gateway.open(head, stream, access.headers(head));
    },
    // Returns true also after a rejection, because it has taken over the socket to send it.
    upgrade: (head, upgrade) => {
      const rejection =
        access.findEarlyResponse(head) ?? (isGatewayPath(head.target) ? null : NOT_FOUND);
      if (rejection !== null) {
        rejectUpgrade(upgrade.socket, rejection);
        return true;
      }
      acceptWebSocket(head, upgrade, {
        messageBytesMax: textSizeMax(messageBytesMax),
        open: (request, stream) => gateway.open(request, stream, {}),
      });
      return true;
    },
  };
}

async function answer(
  context: HealthContext,
  status: BootStatus,
  stuck: StuckWork,
  registry: () => Promise<Registry>,
  request: HttpRequest,
): Promise<HttpResponse> {
  const [path, query] = splitTarget(request.target);
  const [, route = "", check = null] = path.split("/");
  if (!isRoute(route)) return notFound(path);
  const parameters = new URLSearchParams(query);
  if (request.method !== "GET" && request.method !== "HEAD") return METHOD_NOT_ALLOWED;
  switch (route) {
    case "health":
      return await health(context, parameters);
    case "livez":
    case "readyz":
      // A second segment names a single check, as in /readyz/non_learner.
      return await probes(context, stuck, route, check === "" ? null : check, parameters);
    case "ready":
      return await ready(context);
    case "boot":
      return bootResponse(status);
    case "version":
      return version(context.replica);
    default: {
      // The only remaining route is /metrics.
      const metrics = await registry();
      const headers = { "content-type": metrics.contentType };
      return { status: 200, headers, body: await metrics.metrics() };
    }
  }
}

export function version(replica: Pick<Replica, "machine">): HttpResponse {
  const body = JSON.stringify({
    etcdserver: ETCD_VERSION,
    etcdcluster: clusterVersionOf(replica.machine),
    storage: clusterVersionOf(replica.machine),
    quorate: QUORATE_VERSION,
  });
  return { status: 200, headers: JSON_TYPE, body };
}
