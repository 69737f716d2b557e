/** Attaches the listeners for peers and clients to a member, and starts and stops both. */
import type { Registry } from "prom-client";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { GrpcServer } from "../../src/grpc/server.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import type { HttpHandler, Limits, Router, ServerCall } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { AssertionError } from "../../src/base/assert.ts";
import { revokeEmptyKeys } from "./boot/adoption-mistakes.ts";
import type { StopMode } from "./boot/boot.ts";
import { BootStatus } from "./http/boot-status.ts";
import { ProbeServer } from "./http/probe-server.ts";
import { fail } from "../replica/consensus/fail.ts";
import { CallStats } from "../base/stats/grpc-calls.ts";
import type { Config } from "../base/config/config.ts";
import { transferLeadershipAway } from "../replica/consensus/leadership-transfer.ts";
import { type Diagnostics, openDiagnostics } from "./diagnostics.ts";
import { findDamageIn } from "../replica/integrity/damage.ts";
import { Access } from "./http/gateway/access.ts";
import { Gateway } from "./http/gateway/gateway.ts";
import { buildHttp, buildHttpStreams, reportingRejections } from "./http/http-routes.ts";
import { buildPeerHttp } from "./http/peer-routes.ts";
import { listenAll } from "./http/listen.ts";
import type { MemberLogger } from "../base/runtime/logger.ts";
import { Member } from "./member/member.ts";
import { Stalls } from "../replica/upkeep/stalls.ts";
import { connectionsFor, readSoftLimit } from "../base/runtime/process-limits.ts";
import {
  RECLAIMER_TICK_MS,
  MemoryReclaimer,
  processMemory,
} from "../base/runtime/memory-reclaimer.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { notifyReady } from "../base/runtime/systemd-notify.ts";
import { buildPeerRouter } from "./rpc/peers/peer-service.ts";
import { HealthService } from "./rpc/handlers/health.ts";
import { LocalCalls } from "./rpc/local-call.ts";
import { nameOfCaller } from "./rpc/access/principal.ts";
import { buildRouter } from "./rpc/router.ts";
import { StreamWatchdog } from "./rpc/routing/stream-watchdog.ts";
import { clientOfWatcher } from "./rpc/handlers/watch.ts";
import { toPlainUrl } from "../base/config/urls.ts";
import { SlowRequests } from "../base/stats/slow-requests.ts";
import type { MemberTls } from "../base/tls/credentials.ts";
import { requirePeerCertificates } from "./boot/open-tls.ts";
import { HANDSHAKE_MS_MAX } from "../base/tls/handshake.ts";

/** This limit is high because one message carries everything that a cycle of the Raft loop has for a peer. */
const PEER_MESSAGE_BYTES_MAX = 512 * 1024 * 1024;
/**
 * A peer that has lost power closes no connection. So a peer that is silent for this long gets a PING, and 20 seconds to answer.
 */
const PEER_PING_MS = 10_000;
/** A gRPC message may exceed --max-request-bytes by this much, as in etcd. */
const REQUEST_OVERHEAD_BYTES = 512 * 1024;
/** How long running calls get to end when the member stops gracefully. */
const DRAIN_MS = 2_000;
/** Log entries that an idle member keeps in memory. A follower that is further behind is served from the files. */
const IDLE_LOG_CACHE_BYTES = 256 * 1024;

export interface ListenerOptions {
  readonly config: Config;
  readonly logger: MemberLogger;
  /** The first linearizable read has succeeded. */
  readonly onReady?: () => void;
  /** The disk, the data or Quorate's own code failed, so the process must end. */
  readonly onFatal: (error: unknown) => void;
}

/** Starts the listeners and the member. The returned function stops everything. */
export async function startServing(
  options: ListenerOptions,
  parts: { member: Member; tls: MemberTls; status: BootStatus; probes: ProbeServer },
): Promise<(mode: StopMode) => Promise<void>> {
  const { config, logger } = options;
  const { member, tls, status, probes } = parts;
  const watchdog = new StreamWatchdog();
  const slow = new SlowRequests({
    logger,
    timeline: member.replica.loop.timeline,
    now: () => performance.now(),
    revision: () => member.replica.machine.store.revision,
  });
  const health = new HealthService();
  health.setOutvoted(member.upkeep.fence.isRaised);
  member.upkeep.fence.watchers.add(() => health.setOutvoted(member.upkeep.fence.isRaised));
  const stalls = new Stalls(member.replica);
  const diagnostics = await openDiagnostics(member.contexts.call);
  const listenerParts = { ...parts, options, stalls, watchdog, slow, health, diagnostics };
  const { clients, httpOnly, probeRoutes, calls, router } = buildListeners(listenerParts);
  const peers = buildPeerServer(options, member, router);
  member.observers.recorder.attach({
    clients,
    calls,
    slow,
    tls,
    userOf: (caller) => nameOfCaller(member.contexts.call, caller),
    clientOfWatcher,
    stuck: () => stalls.reason,
    connectionsMax: clientLimits(config).connectionsMax,
  });

  // Peers come first, because the member compares its data with theirs before it serves clients.
  requirePeerCertificates(
    tls.peer,
    config,
    member.replica.identity.memberId,
    () => member.replica.machine.members,
  );
  await listenAll(peers, "listen-peer-urls", config.listenPeerUrls, tls.peer, config);
  await member.upkeep.integrity.checkAtStart();
  member.start(clients);
  const { listenClientUrls, listenClientHttpUrls } = config;
  await listenAll(clients, "listen-client-urls", listenClientUrls, tls.client, config);
  await listenAll(httpOnly, "listen-client-http-urls", listenClientHttpUrls, tls.client, config);
  probes.use(probeRoutes);

  const endPolls = startPolls(member, { watchdog, slow, stalls });
  const endReclaiming = reclaimMemory(member);
  void announceWhenReady(options, member, health);

  return async (mode) => {
    endPolls();
    endReclaiming();
    diagnostics.profiles?.close();
    member.services.states.onStopping();
    if (mode === "graceful") await transferLeadershipAway(member.replica, member.services.states);
    const drainMs = mode === "graceful" ? DRAIN_MS : 0;
    await Promise.all([
      clients.drain(drainMs),
      member.services.forwarder.drain(drainMs),
      httpOnly.close(),
    ]);
    // From here on, the probes are answered from `status` again, as they were before the member ran.
    status.keepLastState("the process ends");
    probes.use(null);
    await Promise.all([member.stop(), diagnostics.spans?.close()]);
    await peers.close();
  };
}

/** Runs these three checks once in each election timeout. Returns a function that ends the polling. */
function startPolls(
  member: Member,
  { watchdog, slow, stalls }: Pick<ClientListenerParts, "watchdog" | "slow" | "stalls">,
): () => void {
  return member.heartbeats.every(member.replica.config.electionMs, () => {
    // The watchdog ends the streams that require a leader once there has been none for a while. A member that forwards its calls
    // to a peer (its forwarding peer) can serve them without knowing a leader.
    watchdog.poll(
      member.replica.leader() !== NO_MEMBER || member.services.states.forwardingPeer !== null,
    );
    slow.tick();
    stalls.poll();
  });
}

/** `clientRouter` serves the calls of clients that a peer forwards to this member. */
function buildPeerServer(
  options: ListenerOptions,
  member: Member,
  clientRouter: Router,
): GrpcServer {
  return new GrpcServer({
    router: buildPeerRouter(member.contexts, member.upkeep.snapshots.inbox, clientRouter),
    http: buildPeerHttp({ replica: member.replica, diskIdentity: member.upkeep.diskIdentity }),
    limits: {
      ...defaultLimits,
      backpressureBytes: member.replica.config.connectionBacklogBytes,
      messageBytesMax: PEER_MESSAGE_BYTES_MAX,
      handshakeTimeoutMs: HANDSHAKE_MS_MAX,
      keepaliveMinTimeMs: 0,
      // A peer sends PING until it has read the end of a call, which can be long after this member has sent it.
      keepaliveIdleMinTimeMs: 0,
      keepaliveIntervalMs: PEER_PING_MS,
    },
    observer: null,
    onError: errorHandler(options),
    // A client may have the wrong port. A peer with a newer release may call a method that this one lacks.
    onTurnedAway: (caller) => {
      if (!caller.path.startsWith("/quorate.Peer/") && caller.path !== "")
        member.observers.recorder.onTurnedAway(caller, "it uses the port for peers");
    },
    onDisconnected: (address) => member.observers.recorder.onDisconnected(address),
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

interface ClientListenerParts {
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
function buildListeners(parts: ClientListenerParts): ClientListeners {
  const { options, member, tls, status, stalls, watchdog, slow, health, diagnostics } = parts;
  const { config } = options;
  const onError = errorHandler(options);
  const limits = clientLimits(config);
  const router = buildRouter(member.contexts, member.services.routing, watchdog, onError, health);
  const calls = new CallStats(
    router,
    {
      extensive: config.extensiveMetrics,
      warnMs: config.warnRequestMs,
      requests: member.replica.stats.requests,
    },
    (path, status, ms, call) => slow.onSlow(path, status, ms, call),
  );
  // The observer counts each call, and also traces it if tracing is on.
  const observer = diagnostics.spans?.around(calls) ?? calls;
  const authenticatesByCertificate = (): boolean =>
    config.clientCertAuth && config.gateway && member.replica.machine.auth.enabled;
  const access = new Access(config, authenticatesByCertificate);
  const { onTurnedAway } = member.observers.recorder;
  const gateway = new Gateway({
    onTurnedAway,
    local: new LocalCalls({ router, observer, onError }),
    messageBytesMax: limits.messageBytesMax,
    memory: member.services.memory,
  });
  const gatewayStreams = config.gateway
    ? buildHttpStreams(access, gateway, limits.messageBytesMax)
    : null;
  // The metrics are loaded at the first scrape, to keep the start short.
  const loadMetrics = async (): Promise<Registry> => {
    const { buildMetrics } = await import("./metrics/build.ts");
    return buildMetrics(member, { calls, clients, tls, slow });
  };
  let registry: Promise<Registry> | null = null;
  const scrape = (): Promise<Registry> => (registry ??= loadMetrics());
  const http = buildHttp(
    {
      replica: member.replica,
      freshness: member.services.freshness,
      states: member.services.states,
    },
    status,
    stalls,
    access,
    scrape,
  );
  const reportingHttp = reportingRejections(http, onTurnedAway);
  const httpWithProfiles = diagnostics.profiles?.around(reportingHttp, access) ?? reportingHttp;
  const clientUrlsServeHttp = config.listenClientHttpUrls.length === 0;
  const onDisconnected = (address: string): void => {
    member.observers.holders.onDisconnected(address);
    member.observers.recorder.onDisconnected(address);
  };
  const reject = (call: ServerCall): void => fail(call, API_ERRORS.tooManyRequests);
  const memory = {
    unsent: member.services.memory.unsent,
    requestLimits: { ...member.services.memory, reject },
  };
  const shared = { limits, ...memory, onError, onDisconnected, onTurnedAway, manyClients: true };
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

/** Returns a function that ends the reclaiming. */
function reclaimMemory(member: Member): () => void {
  const memory = processMemory(
    () => member.replica.trimLogCache(IDLE_LOG_CACHE_BYTES),
    () => member.replica.machine.appliedIndex,
    () => member.replica.loop.proposals.count > 0,
  );
  const reclaimer = new MemoryReclaimer(memory, member.replica.config.electionMs);
  // A collection blocks the event loop, so it waits until the heartbeat has been sent.
  return member.heartbeats.every(RECLAIMER_TICK_MS, () => setImmediate(() => reclaimer.tick()));
}

async function announceWhenReady(
  options: ListenerOptions,
  member: Member,
  health: HealthService,
): Promise<void> {
  const { logger, onReady } = options;
  await member.services.states.firstRead;
  await revokeEmptyKeys(member.replica);
  logger.info(
    { urls: member.replica.config.listenClientUrls.map(toPlainUrl) },
    "ready to serve client requests",
  );
  health.setServing();
  notifyReady(logger);
  onReady?.();
}
