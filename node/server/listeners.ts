/** Builds the servers of a member: one for its peers, and two for its clients. */
import type { Registry } from "prom-client";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { AssertionError } from "../../src/base/assert.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import { GrpcServer } from "../../src/grpc/server.ts";
import type { HttpHandler, Limits, Router, ServerCall } from "../../src/grpc/service.ts";
import type { Config } from "../base/config/config.ts";
import type { MemberLogger } from "../base/runtime/logger.ts";
import { connectionsFor, readSoftLimit } from "../base/runtime/process-limits.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { CallStats } from "../base/stats/grpc-calls.ts";
import type { SlowRequests } from "../base/stats/slow-requests.ts";
import type { MemberTls } from "../base/tls/credentials.ts";
import { HANDSHAKE_MS_MAX } from "../base/tls/handshake.ts";
import { fail } from "../replica/consensus/fail.ts";
import { findDamageIn } from "../replica/integrity/damage.ts";
import type { Stalls } from "../replica/upkeep/stalls.ts";
import type { Diagnostics } from "./diagnostics.ts";
import type { BootStatus } from "./http/boot-status.ts";
import { Access } from "./http/gateway/access.ts";
import { Gateway } from "./http/gateway/gateway.ts";
import { buildHttp, buildHttpStreams, reportingRejections } from "./http/http-routes.ts";
import { buildPeerHttp } from "./http/peer-routes.ts";
import type { Member } from "./member/member.ts";
import type { HealthService } from "./rpc/handlers/health.ts";
import { LocalCalls } from "./rpc/local-call.ts";
import { buildPeerRouter } from "./rpc/peers/peer-service.ts";
import { buildRouter } from "./rpc/router.ts";
import type { StreamWatchdog } from "./rpc/routing/stream-watchdog.ts";

/** This limit is high because one message carries everything that a cycle of the Raft loop has for a peer. */
const PEER_MESSAGE_BYTES_MAX = 512 * 1024 * 1024;
/**
 * A peer that has lost power closes no connection. So a peer that is silent for this long gets a PING, and 20 seconds to answer.
 */
const PEER_PING_MS = 10_000;
/** A gRPC message may exceed --max-request-bytes by this much, as in etcd. */
const REQUEST_OVERHEAD_BYTES = 512 * 1024;
export interface ListenerOptions {
  readonly config: Config;
  readonly logger: MemberLogger;
  /** The first linearizable read has succeeded. */
  readonly onReady?: () => void;
  /** The disk, the data or Quorate's own code failed, so the process must end. */
  readonly onFatal: (error: unknown) => void;
}

/** `clientRouter` serves the calls of clients that a peer forwards to this member. */
export function buildPeerServer(
  options: ListenerOptions,
  { replica, upkeep, services, observers, contexts }: Member,
  clientRouter: Router,
): GrpcServer {
  return new GrpcServer({
    router: buildPeerRouter(contexts, upkeep.snapshots.inbox, clientRouter),
    http: buildPeerHttp({ replica, diskIdentity: upkeep.diskIdentity }),
    limits: {
      ...defaultLimits,
      backpressureBytes: replica.config.connectionBacklogBytes,
      messageBytesMax: PEER_MESSAGE_BYTES_MAX,
      handshakeTimeoutMs: HANDSHAKE_MS_MAX,
      keepaliveMinTimeMs: 0,
      // A peer sends PING until it has read the end of a call, which can be long after this member has sent it.
      keepaliveIdleMinTimeMs: 0,
      keepaliveIntervalMs: PEER_PING_MS,
    },
    held: services.memory.peerRequests,
    unsent: services.memory.peerUnsent,
    observer: null,
    onError: errorHandler(options),
    // A client may have the wrong port. A peer with a newer release may call a method that this one lacks.
    onTurnedAway: (caller) => {
      if (!caller.path.startsWith("/quorate.Peer/") && caller.path !== "")
        observers.recorder.onTurnedAway(caller, "it uses the port for peers");
    },
    onDisconnected: (address) => observers.recorder.onDisconnected(address),
  });
}

interface ClientListeners {
  /** Serves --listen-client-urls. */
  readonly clients: GrpcServer;
  /** Serves --listen-client-http-urls, which have HTTP without gRPC. */
  readonly httpOnly: GrpcServer;
  /** Health checks and metrics, without the HTTP API and profiles. */
  readonly probeRoutes: HttpHandler;
  readonly calls: CallStats;
  readonly router: Router;
}

export interface ClientListenerParts {
  readonly options: ListenerOptions;
  readonly member: Member;
  readonly tls: MemberTls;
  readonly status: BootStatus;
  readonly stalls: Stalls;
  readonly watchdog: StreamWatchdog;
  readonly slow: SlowRequests;
  readonly health: HealthService;
  readonly diagnostics: Diagnostics;
}

/**
 * The servers for clients: one for gRPC, which also serves HTTP unless --listen-client-http-urls is set, and one for
 * HTTP only.
 */
export function buildListeners(parts: ClientListenerParts): ClientListeners {
  const { options, member, tls, status, stalls, watchdog, slow, health, diagnostics } = parts;
  const { replica, services, observers, contexts } = member;
  const { freshness, memory, routing, states } = services;
  const { config } = options;
  const onError = errorHandler(options);
  const limits = clientLimits(config);
  const router = buildRouter(contexts, routing, watchdog, onError, health);
  const calls = new CallStats(
    router,
    {
      extensive: config.extensiveMetrics,
      warnMs: config.warnRequestMs,
      requests: replica.stats.requests,
    },
    (path, status, ms, call) => slow.onSlow(path, status, ms, call),
  );
  // The observer counts each call, and also traces it if tracing is on.
  const observer = diagnostics.spans?.around(calls) ?? calls;
  const authenticatesByCertificate = (): boolean =>
    config.clientCertAuth && config.gateway && replica.machine.auth.enabled;
  const access = new Access(config, authenticatesByCertificate);
  const { onTurnedAway } = observers.recorder;
  const gateway = new Gateway({
    onTurnedAway,
    local: new LocalCalls({ router, observer, onError }),
    messageBytesMax: limits.messageBytesMax,
    memory,
  });
  const gatewayStreams = config.gateway
    ? buildHttpStreams(access, gateway, limits.messageBytesMax)
    : null;
  // The metrics are loaded at the first scrape, to keep the start short.
  const loadMetrics = async (): Promise<Registry> => {
    const { buildMetrics } = await import("./member/attach-metrics.ts");
    return buildMetrics(member, { calls, clients, tls, slow });
  };
  let registry: Promise<Registry> | null = null;
  const scrape = (): Promise<Registry> => (registry ??= loadMetrics());
  const http = buildHttp({ replica, freshness, states }, status, stalls, access, scrape);
  const reportingHttp = reportingRejections(http, onTurnedAway);
  const httpWithProfiles = diagnostics.profiles?.around(reportingHttp, access) ?? reportingHttp;
  const clientUrlsServeHttp = config.listenClientHttpUrls.length === 0;
  const onDisconnected = (address: string): void => {
    observers.holders.onDisconnected(address);
    observers.recorder.onDisconnected(address);
  };
  const reject = (call: ServerCall): void => fail(call, API_ERRORS.tooManyRequests);
  const accounts = { unsent: memory.unsent, requestLimits: { ...memory, reject } };
  const shared = { limits, ...accounts, onError, onDisconnected, onTurnedAway, manyClients: true };
  const clients = new GrpcServer({
    router,
    http: clientUrlsServeHttp ? httpWithProfiles : null,
    streams: clientUrlsServeHttp ? gatewayStreams : null,
    ...shared,
    observer,
    onTurn: (connection, step) => systemScheduler.onTurn(connection, step),
  });
  const httpOnly = new GrpcServer({
    router: new Map(),
    http: httpWithProfiles,
    ...shared,
    observer: null,
    streams: gatewayStreams,
  });
  return { clients, httpOnly, probeRoutes: http, calls, router };
}

export function clientLimits(config: Config): Limits {
  return {
    ...defaultLimits,
    connectionsMax: connectionsFor(
      defaultLimits.connectionsMax,
      readSoftLimit("Max open files"),
      config.quotaBytes,
    ),
    messageBytesMax: config.maxRequestBytes + REQUEST_OVERHEAD_BYTES,
    backpressureBytes: config.connectionBacklogBytes,
    heldBytesMax: config.incompleteRequestBytes,
    concurrentStreamsMax: config.maxConcurrentStreams,
    keepaliveMinTimeMs: config.keepaliveMinTimeMs,
    keepaliveIntervalMs: config.keepaliveIntervalMs,
    keepaliveTimeoutMs: config.keepaliveTimeoutMs,
  };
}

/** A broken invariant or damaged data ends the process. Other errors are logged, and only their call fails. */
export function errorHandler(options: ListenerOptions): (error: unknown, where: string) => void {
  return (error, where) => {
    if (error instanceof AssertionError || findDamageIn(error) !== null) options.onFatal(error);
    else options.logger.error({ where, reason: String(error) }, "a request failed unexpectedly");
  };
}
