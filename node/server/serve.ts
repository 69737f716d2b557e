/**
 * Runs a member with its listeners. `serve` reads the files that the settings name, opens the member's data, and then listens for
 * peers and clients.
 *
 * Under the operator, `config.bootDir` is set. `Boot` then reads the operator's instructions from that directory, and decides
 * when and how the member starts and stops. Without an operator, `boot` is null.
 */
import type { Registry } from "prom-client";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { GrpcServer } from "../../src/grpc/server.ts";
import { defaultLimits } from "../../src/grpc/limits.ts";
import type { HttpHandler, Limits, Router, ServerCall } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import { AssertionError } from "../../src/base/assert.ts";
import { revokeEmptyKeys, warnOfLoneLearner } from "./boot/adoption-mistakes.ts";
import { Boot, type BootOptions, type BootStart, type StopMode } from "./boot/boot.ts";
import { checkOtherDirectories, blockMigratedEtcd, needsAdoption } from "./boot/etcd-data.ts";
import { FirstStart } from "./boot/first-start.ts";
import { throwAsTooEarly } from "../replica/storage/too-early.ts";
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
import { Authenticator } from "./auth/authenticator.ts";
import { Member } from "./member/member.ts";
import { Stalls } from "../replica/upkeep/stalls.ts";
import { connectionsFor, descriptorsFor, readSoftLimit } from "../base/runtime/process-limits.ts";
import {
  RECLAIMER_TICK_MS,
  MemoryReclaimer,
  processMemory,
} from "../base/runtime/memory-reclaimer.ts";
import { MemberStats } from "../base/stats/stats.ts";
import { DataDir } from "../replica/storage/data-dir.ts";
import { deleteCanceledRestores } from "../replica/storage/canceled-restores.ts";
import { systemScheduler } from "../base/runtime/scheduler.ts";
import { notifyReady } from "../base/runtime/systemd-notify.ts";
import { openMember } from "./boot/open-member.ts";
import {
  type PeerConnector,
  peerConnector,
  type PeerDialer,
  peerDialer,
} from "../replica/peer/dialer.ts";
import { peerLocator } from "../replica/peer/local-address.ts";
import { grpcJs } from "../replica/peer/grpc-js.ts";
import { buildPeerRouter } from "./rpc/peers/peer-service.ts";
import { HealthService } from "./rpc/handlers/health.ts";
import { LocalCalls } from "./rpc/local-call.ts";
import { nameOfCaller } from "./rpc/access/principal.ts";
import { buildRouter } from "./rpc/router.ts";
import { StreamWatchdog } from "./rpc/routing/stream-watchdog.ts";
import { clientOfWatcher } from "./rpc/handlers/watch.ts";
import { ignoredPeers } from "../base/config/initial-cluster.ts";
import { toPlainUrl } from "../base/config/urls.ts";
import { SlowRequests } from "../base/stats/slow-requests.ts";
import type { MemberTls } from "../base/tls/credentials.ts";
import { openTls, requirePeerCertificates } from "./boot/open-tls.ts";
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

export interface Running {
  readonly member: Member;
  /** Transfers leadership, ends running requests and closes everything. The process may end when this resolves. */
  stop(): Promise<void>;
}

export interface ServeOptions {
  readonly config: Config;
  readonly logger: MemberLogger;
  /** The member was removed from the cluster. */
  readonly onEnd: (reason: string) => void;
  /** The first linearizable read has succeeded. */
  readonly onReady?: () => void;
  /** The disk, the data or Quorate's own code failed, so the process must end. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * What a member reads from the files that its settings name. Reading them may fail, so it happens before any directory changes.
 */
interface Prepared {
  readonly tls: MemberTls;
  readonly authenticator: Authenticator;
}

export async function serve(options: ServeOptions): Promise<Running> {
  const { config, logger } = options;
  for (const warning of config.warnings) logger.warn({}, warning);
  const dataDir = new DataDir(config.dataDir, config.walDir);
  // Adoption converts a data directory of etcd in place.
  const willAdopt = config.bootDir === null && needsAdoption(dataDir);
  // Null unless this is the first start of a member without an operator. If that start fails, `undo` removes its files.
  const firstStart = FirstStart.of(config);
  // Catches a new member that would start empty although etcd's data is in another directory.
  if (firstStart !== null && !willAdopt)
    checkOtherDirectories(config, process.env["ETCD_DATA_DIR"] ?? "", logger);
  const prepare = async (): Promise<Prepared> => {
    try {
      const authenticator = new Authenticator(config);
      const tls = await openTls(config, logger);
      await firstStart?.checkAddresses(tls);
      return { tls, authenticator };
    } catch (error) {
      // Another program may still be writing the keys and certificates, and their dates are judged by a clock that may be wrong.
      return throwAsTooEarly(error);
    }
  };
  try {
    // `adopt` calls `prepare` itself before it changes anything, so that a member that cannot start leaves etcd's data alone.
    const prepared = await (willAdopt
      ? (await import("./boot/adopt.ts")).adopt(config, logger, prepare)
      : prepare());
    const running = await openAndServe(options, prepared);
    warnOfLoneLearner(running.member);
    const peers = ignoredPeers(config, running.member.machine.members);
    if (peers.length > 0)
      logger.warn(
        { peers },
        "--initial-cluster has no effect, because the data directory has a cluster of one member: nothing is replicated until you add the others with 'member add'",
      );
    // If the member's data was migrated from an etcd directory that still exists, keeps etcd from serving that older data.
    await blockMigratedEtcd(config, logger);
    return running;
  } catch (error) {
    await firstStart?.undo();
    throw error;
  }
}

/** Opens the member's data, through `Boot` if there is an operator, and then starts the listeners. */
async function openAndServe(
  options: ServeOptions,
  { tls, authenticator }: Prepared,
): Promise<Running> {
  const { config } = options;
  warnOfFewDescriptors(options);
  const status = new BootStatus(config.name, tls);
  // Serves --listen-metrics-urls. While no member runs, it answers from `status`, which tells how far the start has come.
  const probes = new ProbeServer(config, status, clientLimits(config), errorHandler(options));
  await probes.listen(config, tls.client);
  // grpc-js is loaded on first use. A standby or a read replica needs it even without peers, so it is loaded before such a member
  // serves.
  if (config.follow.endpoints.length > 0) grpcJs();
  const locate = peerLocator(config, options.logger);
  const dial = peerDialer(tls.peer, locate);
  const connect = peerConnector(tls.peer, locate);
  const boot = openBoot(options, { dial, status, probes });
  const open = (bootStart: BootStart): Promise<Member> =>
    buildMember(options, { ...bootStart, dial, connect, status, authenticator }, boot);
  const member = await (boot === null ? open(bootStartFromFlags(config)) : boot.open(open));
  const stopMember = await startServing(options, { member, tls, status, probes });
  let stopped: Promise<void> | null = null;
  const stop = (mode: StopMode): Promise<void> => (stopped ??= stopMember(mode));
  if (boot === null) status.run(member);
  else {
    boot.run(member, stop);
    // The operator builds restored data beside that of a stopped member. Now that the member runs, nothing will use such data.
    void deleteCanceledRestores(config.dataDir, options.logger);
  }
  return {
    member,
    stop: async () => {
      boot?.close();
      await stop("graceful");
      await probes.close();
      tls.close();
    },
  };
}

function openBoot(
  { config, logger, onEnd }: ServeOptions,
  parts: Pick<BootOptions, "dial" | "status" | "probes">,
): Boot | null {
  const { bootDir } = config;
  return bootDir === null
    ? null
    : new Boot({ ...parts, config, directory: bootDir, logger, onEnd });
}

/**
 * Without an operator, the flags determine how the member starts. `force` is set only for --force-new-cluster. `bootstrap`,
 * `nonce`, and `fenceIncarnation` are null, because only an operator supplies them.
 */
function bootStartFromFlags({ forceNewCluster }: Config): BootStart {
  return {
    bootstrap: null,
    force: forceNewCluster ? { nonce: null, fenceIncarnation: null } : null,
  };
}

/** Opens the member's data. No listener exists yet. */
async function buildMember(
  options: ServeOptions,
  parts: BootStart & {
    dial: PeerDialer;
    connect: PeerConnector;
    status: BootStatus;
    authenticator: Authenticator;
  },
  boot: Boot | null,
): Promise<Member> {
  const { config, logger, onFatal } = options;
  const stats = new MemberStats();
  const { dial, connect, bootstrap, force, status, authenticator } = parts;
  status.progressOfCopy = stats.copy;
  const opened = await openMember({
    config,
    logger,
    dial,
    bootstrap,
    force,
    onStage: (stage) => status.set("Starting", stage),
    stats,
    onFatal,
  });
  return new Member({
    config,
    opened,
    authenticator,
    logger,
    stats,
    dial,
    connect,
    onEnd: boot === null ? options.onEnd : (reason) => boot.onRemoved(reason),
    onFatal,
  });
}

/** Starts the listeners and the member. The returned function stops everything. */
async function startServing(
  options: ServeOptions,
  parts: { member: Member; tls: MemberTls; status: BootStatus; probes: ProbeServer },
): Promise<(mode: StopMode) => Promise<void>> {
  const { config, logger } = options;
  const { member, tls, status, probes } = parts;
  const watchdog = new StreamWatchdog();
  const slow = new SlowRequests({
    logger,
    timeline: member.loop.timeline,
    now: () => performance.now(),
    revision: () => member.machine.store.revision,
  });
  const health = new HealthService();
  health.setOutvoted(member.fence.isRaised);
  member.fence.watchers.add(() => health.setOutvoted(member.fence.isRaised));
  const stalls = new Stalls(member);
  const diagnostics = await openDiagnostics(member);
  const listenerParts = { ...parts, options, stalls, watchdog, slow, health, diagnostics };
  const { clients, httpOnly, probeRoutes, calls, router } = buildListeners(listenerParts);
  const peers = buildPeerServer(options, member, router);
  member.recorder.attach({
    clients,
    calls,
    slow,
    tls,
    userOf: (caller) => nameOfCaller(member, caller),
    clientOfWatcher,
    stuck: () => stalls.reason,
    connectionsMax: clientLimits(config).connectionsMax,
  });

  // Peers come first, because the member compares its data with theirs before it serves clients.
  requirePeerCertificates(tls.peer, config, member.identity.memberId, () => member.machine.members);
  await listenAll(peers, "listen-peer-urls", config.listenPeerUrls, tls.peer, config);
  await member.integrity.checkAtStart();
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
    member.states.onStopping();
    if (mode === "graceful") await transferLeadershipAway(member);
    const drainMs = mode === "graceful" ? DRAIN_MS : 0;
    await Promise.all([clients.drain(drainMs), member.forwarder.drain(drainMs), httpOnly.close()]);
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
  return member.heartbeats.every(member.config.electionMs, () => {
    // The watchdog ends the streams that require a leader once there has been none for a while. A member that forwards its calls
    // to a peer (its forwarding peer) can serve them without knowing a leader.
    watchdog.poll(member.leader() !== NO_MEMBER || member.states.forwardingPeer !== null);
    slow.tick();
    stalls.poll();
  });
}

/** `clientRouter` serves the calls of clients that a peer forwards to this member. */
function buildPeerServer(options: ServeOptions, member: Member, clientRouter: Router): GrpcServer {
  return new GrpcServer({
    router: buildPeerRouter(member, member.snapshots.inbox, member.integrity, clientRouter),
    http: buildPeerHttp(member),
    limits: {
      ...defaultLimits,
      backpressureBytes: member.config.connectionBacklogBytes,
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
        member.recorder.onTurnedAway(caller, "it uses the port for peers");
    },
    onDisconnected: (address) => member.recorder.onDisconnected(address),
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
  readonly options: ServeOptions;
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
  const router = buildRouter(member, watchdog, onError, health);
  const calls = new CallStats(
    router,
    {
      extensive: config.extensiveMetrics,
      warnMs: config.warnRequestMs,
      requests: member.stats.requests,
    },
    (path, status, ms, call) => slow.onSlow(path, status, ms, call),
  );
  // The observer counts each call, and also traces it if tracing is on.
  const observer = diagnostics.spans?.around(calls) ?? calls;
  const authenticatesByCertificate = (): boolean =>
    config.clientCertAuth && config.gateway && member.machine.auth.enabled;
  const access = new Access(config, authenticatesByCertificate);
  const { onTurnedAway } = member.recorder;
  const gateway = new Gateway({
    onTurnedAway,
    local: new LocalCalls({ router, observer, onError }),
    messageBytesMax: limits.messageBytesMax,
    memory: member.memory,
  });
  const gatewayStreams = config.gateway
    ? buildHttpStreams(access, gateway, limits.messageBytesMax)
    : null;
  // The metrics are loaded at the first scrape, to keep the start short.
  const loadMetrics = async (): Promise<Registry> => {
    const { buildMetrics } = await import("./metrics/build.ts");
    return buildMetrics({ member, calls, clients, tls, slow });
  };
  let registry: Promise<Registry> | null = null;
  const scrape = (): Promise<Registry> => (registry ??= loadMetrics());
  const http = buildHttp(member, status, stalls, access, scrape);
  const reportingHttp = reportingRejections(http, onTurnedAway);
  const httpWithProfiles = diagnostics.profiles?.around(reportingHttp, access) ?? reportingHttp;
  const clientUrlsServeHttp = config.listenClientHttpUrls.length === 0;
  const onDisconnected = (address: string): void => {
    member.holders.onDisconnected(address);
    member.recorder.onDisconnected(address);
  };
  const reject = (call: ServerCall): void => fail(call, API_ERRORS.tooManyRequests);
  const memory = { unsent: member.memory.unsent, requestLimits: { ...member.memory, reject } };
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

function warnOfFewDescriptors({ config, logger }: ServeOptions): void {
  const [limit, needed] = [readSoftLimit("Max open files"), descriptorsFor(config.quotaBytes)];
  // `limit` is 0 on a system that does not report it.
  if (limit === 0 || limit >= needed || needed === Infinity) return;
  logger.warn(
    { limit, needed },
    "the limit on open files is low for this quota: raise it (ulimit -n; LimitNOFILE= of systemd)",
  );
}

function clientLimits(config: Config): Limits {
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
function errorHandler(options: ServeOptions): (error: unknown, where: string) => void {
  return (error, where) => {
    if (error instanceof AssertionError || findDamageIn(error) !== null) options.onFatal(error);
    else options.logger.error({ where, reason: String(error) }, "a request failed unexpectedly");
  };
}

/** Returns a function that ends the reclaiming. */
function reclaimMemory(member: Member): () => void {
  const memory = processMemory(
    () => member.trimLogCache(IDLE_LOG_CACHE_BYTES),
    () => member.machine.appliedIndex,
    () => member.loop.proposals.count > 0,
  );
  const reclaimer = new MemoryReclaimer(memory, member.config.electionMs);
  // A collection blocks the event loop, so it waits until the heartbeat has been sent.
  return member.heartbeats.every(RECLAIMER_TICK_MS, () => setImmediate(() => reclaimer.tick()));
}

async function announceWhenReady(
  options: ServeOptions,
  member: Member,
  health: HealthService,
): Promise<void> {
  const { logger, onReady } = options;
  await member.states.firstRead;
  await revokeEmptyKeys(member);
  logger.info(
    { urls: member.config.listenClientUrls.map(toPlainUrl) },
    "ready to serve client requests",
  );
  health.setServing();
  notifyReady(logger);
  onReady?.();
}
