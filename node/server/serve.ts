/**
 * Runs a member with its listeners. `serve` reads the files that the settings name, opens the member's data, and then listens for
 * peers and clients.
 *
 * Under the operator, `config.bootDir` is set. `Boot` then reads the operator's instructions from that directory, and decides
 * when and how the member starts and stops. Without an operator, `boot` is null.
 */
import { warnOfLoneLearner } from "./boot/adoption-mistakes.ts";
import { Boot, type BootOptions, type BootStart, type StopMode } from "./boot/boot.ts";
import { checkOtherDirectories, blockMigratedEtcd, needsAdoption } from "./boot/etcd-data.ts";
import { FirstStart } from "./boot/first-start.ts";
import { throwAsTooEarly } from "../replica/storage/too-early.ts";
import { BootStatus } from "./http/boot-status.ts";
import { ProbeServer } from "./http/probe-server.ts";
import type { Config } from "../base/config/config.ts";
import { Authenticator } from "./auth/authenticator.ts";
import { Member } from "./member/member.ts";
import { descriptorsFor, readSoftLimit } from "../base/runtime/process-limits.ts";
import { QUORATE_VERSION } from "../base/runtime/version.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import { MemberStats } from "../base/stats/stats.ts";
import { DataDir } from "../replica/storage/data-dir.ts";
import { deleteCanceledRestores } from "../replica/storage/canceled-restores.ts";
import { openMember } from "./boot/open-member.ts";
import {
  type PeerConnector,
  peerConnector,
  type PeerDialer,
  peerDialer,
} from "../replica/peer/dialer.ts";
import { peerLocator } from "../replica/peer/local-address.ts";
import { grpcJs } from "../replica/peer/grpc-js.ts";
import { ignoredPeers } from "../base/config/initial-cluster.ts";
import type { MemberTls } from "../base/tls/credentials.ts";
import { openTls } from "./boot/open-tls.ts";
import type { ListenerOptions } from "./listeners.ts";
import { clientLimits } from "./listeners.ts";
import { errorHandler } from "./listeners.ts";
import { startServing } from "./serving.ts";
import { warmUp } from "./warm-up.ts";

export interface Running {
  readonly member: Member;
  /** Transfers leadership, ends running requests and closes everything. The process may end when this resolves. */
  stop(): Promise<void>;
}

export interface ServeOptions extends ListenerOptions {
  /** The member was removed from the cluster. */
  readonly onEnd: (reason: string) => void;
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
    warnOfLoneLearner(running.member.replica);
    const peers = ignoredPeers(config, running.member.replica.machine.members);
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
  logIdentity(member.replica);
  const stopMember = await startServing(options, { member, tls, status, probes });
  let stopped: Promise<void> | null = null;
  const stop = (mode: StopMode): Promise<void> => (stopped ??= stopMember(mode));
  const reported = {
    replica: member.replica,
    health: member.upkeep.health,
    states: member.services.states,
  };
  if (boot === null) status.run(reported);
  else {
    boot.run(reported, stop);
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

function logIdentity({ config, identity, logger, machine }: Replica): void {
  const [member, cluster] = [identity.memberId, identity.clusterId].map((id) => id.toString(16));
  const peers = machine.members
    .list()
    .filter(({ id }) => id !== identity.memberId)
    .map(({ id, name, peerUrls }) => ({ id: id.toString(16), name, peerUrls }));
  const fields = { version: QUORATE_VERSION, name: config.name, member, cluster, peers };
  logger.info(fields, "starting the member");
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
  // The warm-up blocks the event loop briefly, so it runs before Raft does. If it fails, the first write is only slower.
  warmUp().catch((error: unknown) => logger.debug({ reason: String(error) }, "no warm-up"));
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

function warnOfFewDescriptors({ config, logger }: ServeOptions): void {
  const [limit, needed] = [readSoftLimit("Max open files"), descriptorsFor(config.quotaBytes)];
  // `limit` is 0 on a system that does not report it.
  if (limit === 0 || limit >= needed || needed === Infinity) return;
  logger.warn(
    { limit, needed },
    "the limit on open files is low for this quota: raise it (ulimit -n; LimitNOFILE= of systemd)",
  );
}
