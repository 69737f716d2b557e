/** Starts and stops a member together with its listeners. */
import { NO_MEMBER } from "../../src/raft/types.ts";
import { toPlainUrl } from "../base/config/urls.ts";
import {
  RECLAIMER_TICK_MS,
  MemoryReclaimer,
  processMemory,
} from "../base/runtime/memory-reclaimer.ts";
import { notifyReady } from "../base/runtime/systemd-notify.ts";
import { SlowRequests } from "../base/stats/slow-requests.ts";
import type { MemberTls } from "../base/tls/credentials.ts";
import { transferLeadershipAway } from "../replica/consensus/leadership-transfer.ts";
import { Stalls } from "../replica/upkeep/stalls.ts";
import { revokeEmptyKeys } from "./boot/adoption-mistakes.ts";
import type { StopMode } from "./boot/boot.ts";
import { requirePeerCertificates } from "./boot/open-tls.ts";
import { openDiagnostics } from "./diagnostics.ts";
import type { BootStatus } from "./http/boot-status.ts";
import { listenAll } from "./http/listen.ts";
import type { ProbeServer } from "./http/probe-server.ts";
import type { Member } from "./member/member.ts";
import { nameOfCaller } from "./rpc/access/principal.ts";
import { HealthService } from "./rpc/handlers/health.ts";
import { clientOfWatcher } from "./rpc/handlers/watch.ts";
import { StreamWatchdog } from "./rpc/routing/stream-watchdog.ts";
import type { ListenerOptions, ClientListenerParts } from "./listeners.ts";
import { buildListeners } from "./listeners.ts";
import { buildPeerServer } from "./listeners.ts";
import { clientLimits } from "./listeners.ts";

/** How long running calls get to end when the member stops gracefully. */
const DRAIN_MS = 2_000;
/** Log entries that an idle member keeps in memory. A follower that is further behind is served from the files. */
const IDLE_LOG_CACHE_BYTES = 256 * 1024;

/** Starts the listeners and the member. The returned function stops everything. */
export async function startServing(
  options: ListenerOptions,
  parts: { member: Member; tls: MemberTls; status: BootStatus; probes: ProbeServer },
): Promise<(mode: StopMode) => Promise<void>> {
  const { config, logger } = options;
  const { member, tls, status, probes } = parts;
  const { replica, upkeep, services } = member;
  const watchdog = new StreamWatchdog();
  const slow = new SlowRequests({
    logger,
    timeline: replica.loop.timeline,
    now: () => performance.now(),
    revision: () => replica.machine.store.revision,
  });
  const health = new HealthService();
  health.setOutvoted(upkeep.fence.isRaised);
  upkeep.fence.watchers.add(() => health.setOutvoted(upkeep.fence.isRaised));
  const stalls = new Stalls(replica);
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
    replica.identity.memberId,
    () => replica.machine.members,
  );
  await listenAll(peers, "listen-peer-urls", config.listenPeerUrls, tls.peer, config);
  await upkeep.integrity.checkAtStart();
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
    services.states.onStopping();
    if (mode === "graceful") await transferLeadershipAway(replica, services.states);
    const drainMs = mode === "graceful" ? DRAIN_MS : 0;
    await Promise.all([
      clients.drain(drainMs),
      services.forwarder.drain(drainMs),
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
  { replica, services, heartbeats }: Member,
  { watchdog, slow, stalls }: Pick<ClientListenerParts, "watchdog" | "slow" | "stalls">,
): () => void {
  return heartbeats.every(replica.config.electionMs, () => {
    // The watchdog ends the streams that require a leader once there has been none for a while. A member that forwards its calls
    // to a peer can serve them without knowing a leader.
    watchdog.poll(replica.leader() !== NO_MEMBER || services.states.forwardingPeer !== null);
    slow.tick();
    stalls.poll();
  });
}

/** Returns a function that ends the reclaiming. */
function reclaimMemory({ replica, heartbeats }: Member): () => void {
  const memory = processMemory(
    () => replica.trimLogCache(IDLE_LOG_CACHE_BYTES),
    () => replica.machine.appliedIndex,
    () => replica.loop.proposals.count > 0,
  );
  const reclaimer = new MemoryReclaimer(memory, replica.config.electionMs);
  // A collection blocks the event loop, so it waits until the heartbeat has been sent.
  return heartbeats.every(RECLAIMER_TICK_MS, () => setImmediate(() => reclaimer.tick()));
}

async function announceWhenReady(
  options: ListenerOptions,
  { replica, services }: Member,
  health: HealthService,
): Promise<void> {
  const { logger, onReady } = options;
  await services.states.firstRead;
  await revokeEmptyKeys(replica);
  logger.info(
    { urls: replica.config.listenClientUrls.map(toPlainUrl) },
    "ready to serve client requests",
  );
  health.setServing();
  notifyReady(logger);
  onReady?.();
}
