/** Metrics `quorate_…`, for which etcd has no equivalent. */
import type { Registry } from "prom-client";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import type { MemoryReport } from "../../../src/api/boot.ts";
import type { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import { buildMemoryReport, type Accounts } from "../../base/config/memory.ts";
import { heapLimitBytes, memoryLimitBytes } from "../../base/runtime/process-limits.ts";
import { AlarmType } from "../../../src/api/gen/maintenance.ts";
import { IMPAIRMENTS } from "../../../src/api/impairments.ts";
import { MEMBER_STATES } from "../../../src/api/member-states.ts";
import { expose, exposeLabeled, type Sample, prefixed } from "../../../src/process/metrics.ts";
import type { HealthMonitor } from "../../replica/consensus/health-monitor.ts";
import type { LogReaders } from "../../replica/consensus/log-readers.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { States } from "../../replica/consensus/states.ts";
import { lacksDiskSpace } from "../../replica/upkeep/disk-watch.ts";
import type { Forwarder } from "../rpc/forward/forwarder.ts";
import type { Routing } from "../rpc/routing/routing.ts";
import { exposeBudgets } from "./budgets.ts";
import type { SlowRequests } from "../../base/stats/slow-requests.ts";
import { STORE_FORMAT } from "../../replica/storage/data-dir.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import { QUORATE_VERSION } from "../../base/runtime/version.ts";
import type { Transfers } from "../../base/stats/transfer-stats.ts";

export interface QuorateParts {
  readonly replica: Replica;
  readonly forwarder: Forwarder;
  readonly health: HealthMonitor;
  readonly logReaders: LogReaders;
  readonly memory: Accounts;
  readonly routing: Routing;
  readonly states: States;
  readonly watch: WatchStore;
  readonly clients: GrpcServer;
  readonly slow: SlowRequests;
}

export function exposeQuorate(registry: Registry, parts: QuorateParts): void {
  exposeBudgets(registry, parts);
  exposeMemory(registry, parts);
  exposeProcess(registry, parts);
  exposeHealth(registry, parts);
  exposeRaft(registry, parts);
  exposeLog(registry, parts);
  exposeStore(registry, parts);
  exposeClients(registry, parts);
  exposePeers(registry, parts);
}

function exposeHealth(
  registry: Registry,
  { routing, forwarder, health, states }: QuorateParts,
): void {
  exposeLabeled(
    registry,
    "gauge",
    "quorate_server_state",
    "1 for the state that this member is in, and 0 for the other states.",
    ["state"],
    () => {
      const { own } = states;
      return Object.keys(MEMBER_STATES).map((state): Sample => [{ state }, Number(own === state)]);
    },
  );
  exposeLabeled(
    registry,
    "gauge",
    "quorate_server_impaired",
    "1 while this member is much slower than a quorum of its peers, for this cause.",
    ["cause"],
    () =>
      Object.keys(IMPAIRMENTS).map((cause): Sample => [
        { cause },
        Number(health.impairment === cause),
      ]),
  );
  prefixed(registry, "quorate_server_").counter(
    "redirected_calls_total",
    "Calls and streams that this member has ended because of its state, so that their clients try another member.",
    () => routing.redirectedCount,
  );
  prefixed(registry, "quorate_server_").counter(
    "forwarded_calls_total",
    "Calls and streams of clients that this member has passed to a peer, because it was impaired or behind.",
    () => forwarder.forwardedCount,
  );
}

function exposeMemory(registry: Registry, sources: QuorateParts): void {
  const { gauge } = prefixed(registry, "quorate_memory_");
  const memoryReport = (): MemoryReport =>
    buildMemoryReport(
      sources.replica.config,
      sources.replica.machine.store.indexSize(sources.replica.machine.lessor.keyCount),
      memoryLimitBytes(),
      heapLimitBytes(),
    );
  gauge(
    "keys_bytes",
    "Estimated memory of all keys and their revisions, without values.",
    () => memoryReport().keysBytes,
  );
  gauge(
    "keys_limit_bytes",
    "What the memory limit and the JavaScript heap leave for the keys, beside the process and its budgets.",
    () => memoryReport().keysBytesMax ?? Infinity,
  );
  gauge(
    "limit_bytes",
    "Memory limit of the member's container or control group; +Inf if there is none.",
    () => memoryLimitBytes() ?? Infinity,
  );
}

function exposeProcess(registry: Registry, { replica, slow }: QuorateParts): void {
  const { stats } = replica;
  exposeLabeled(
    registry,
    "gauge",
    "quorate_info",
    "Always 1. The labels are the versions of Quorate and of Node.",
    ["node", "version"],
    () => [[{ node: process.versions.node, version: QUORATE_VERSION }, 1]],
  );
  exposeLabeled(
    registry,
    "gauge",
    "quorate_build_info",
    "Always 1. The labels are the commit and the version of this build.",
    ["commit", "version"],
    () => [[{ commit: ownCommit(), version: QUORATE_VERSION }, 1]],
  );
  const { gauge, counter, histogram } = prefixed(registry, "quorate_");
  histogram(
    "loop_delay_seconds",
    "Delay of a periodic timer: how long the event loop was blocked.",
    stats.loopDelay,
  );
  histogram(
    "turn_proposals",
    "Proposals submitted to Raft per event-loop turn.",
    stats.proposalsPerCycle,
  );
  histogram(
    "commit_seconds",
    "Time from appending entries to the log until they are committed.",
    stats.commits,
  );
  histogram("read_index_seconds", "Time until a quorum confirms a read index.", stats.readIndexes);
  gauge(
    "reads_waiting",
    "Batches of linearizable reads that wait for a read index.",
    () => replica.loop.reads.waitingCount,
  );
  gauge(
    "apply_backlog_entries",
    "Entries that are committed but not yet applied.",
    () => replica.loop.applyBacklog,
  );
  counter(
    "log_lines_dropped_total",
    "Lines of the log output that were dropped because the output was too slow or full.",
    () => replica.logger.dropped,
  );
  exposeLabeled(
    registry,
    "counter",
    "quorate_slow_requests_total",
    "Unary requests that took longer than --warning-unary-request-duration, by the phase that took most of the time.",
    ["grpc_method", "phase"],
    () =>
      Array.from(slow.counts, ({ method, phase, count }): Sample => [
        { grpc_method: method, phase },
        count,
      ]),
  );
}

function exposeRaft(registry: Registry, sources: QuorateParts): void {
  const { gauge } = prefixed(registry, "quorate_");
  gauge("raft_term", "Raft term of this member.", () => sources.replica.raftStatus().term);
  gauge(
    "raft_last_index",
    "Index of the last entry in this member's log.",
    () => sources.replica.raftStatus().lastIndex,
  );
  gauge(
    "members",
    "Members of the cluster, including learners.",
    () => sources.replica.machine.members.list().length,
  );
  gauge(
    "learners",
    "Learners of the cluster.",
    () => sources.replica.machine.membership().learners.length,
  );
  const alarmTypes = [
    ["NOSPACE", AlarmType.nospace],
    ["CORRUPT", AlarmType.corrupt],
  ] as const;
  exposeLabeled(
    registry,
    "gauge",
    "quorate_alarm",
    "1 while any member has raised this alarm.",
    ["alarm"],
    () =>
      alarmTypes.map(([alarm, type]): Sample => [
        { alarm },
        sources.replica.machine.alarms.isRaised(type) ? 1 : 0,
      ]),
  );
  exposeLabeled(
    registry,
    "gauge",
    "quorate_follower_lag_entries",
    "On the leader: entries that a member has not acknowledged.",
    ["To"],
    () => {
      const { lastIndex, progress } = sources.replica.raftStatus();
      return progress.map(({ id, match }): Sample => [{ To: id.toString(16) }, lastIndex - match]);
    },
  );
}

function exposeLog(registry: Registry, sources: QuorateParts): void {
  const { gauge, counter, histogram } = prefixed(registry, "quorate_");
  histogram(
    "log_batch_bytes",
    "Bytes in one write to the log. A batch holds everything that arrived during the previous write.",
    sources.replica.stats.logBatchBytes,
  );
  gauge(
    "log_queue_appends",
    "Appends that wait for the current write to the log.",
    () => sources.replica.wal.queued,
  );
  gauge("log_bytes", "Size of the log's files.", () => sources.replica.wal.bytesOnDisk);
  gauge("log_entries", "Entries in the log.", () =>
    Math.max(0, sources.replica.wal.lastIndex() - sources.replica.wal.firstIndex() + 1),
  );
  gauge(
    "log_unreleased_entries",
    "Applied entries that are not yet durable in the store. A restart applies them again.",
    () => sources.replica.machine.buffer.appliedIndex - sources.replica.machine.buffer.durableIndex,
  );
  gauge(
    "log_full",
    "1 while writes are refused because the disk has no space for the next log file, or for the store.",
    () => (lacksDiskSpace(sources.replica) ? 1 : 0),
  );
  gauge("log_readers", "Open streams that read the log.", () => sources.logReaders.streamCount);
  exposeLabeled(
    registry,
    "gauge",
    "quorate_log_reader_lag_entries",
    "Applied entries that a named reader of the log has not acknowledged. Those of readers elsewhere are half a minute old.",
    ["reader"],
    () =>
      sources.logReaders.named.map(([reader, acknowledged]): Sample => [
        { reader },
        Math.max(0, sources.replica.machine.appliedIndex - acknowledged),
      ]),
  );
  counter(
    "log_sent_bytes_total",
    "Bytes of entries sent to readers of the log.",
    () => sources.logReaders.sentBytes,
  );
}

function exposeStore(registry: Registry, sources: QuorateParts): void {
  const { gauge, histogram } = prefixed(registry, "quorate_");
  histogram(
    "store_flush_seconds",
    "Duration of store flushes.",
    sources.replica.stats.storeFlushes,
  );
  gauge(
    "store_quota_used_bytes",
    "Bytes that count toward the quota.",
    () => sources.replica.space.quotaUsedBytes,
  );
  gauge("compaction_running", "1 while a compaction deletes old revisions.", () =>
    sources.replica.machine.store.isCompacting ? 1 : 0,
  );
  gauge(
    "store_format",
    "The store format that a release must read to open this member's data directory.",
    () => STORE_FORMAT,
  );
  gauge(
    "store_converting",
    "1 until all large values of a store in format 1 are in value files.",
    () => (sources.replica.machine.backend.values.isConverted ? 0 : 1),
  );
  gauge("leases", "Current leases.", () => sources.replica.machine.lessor.size);
  gauge(
    "watch_queued_bytes",
    "Bytes of watch events that clients have not read yet.",
    () => sources.watch.backlog().queuedBytes,
  );
  gauge(
    "watch_backlog_revisions",
    "Revisions that the slowest watcher still has to read.",
    () => sources.watch.backlog().revisions,
  );
}

function exposeClients(registry: Registry, { clients }: QuorateParts): void {
  const { gauge, counter } = prefixed(registry, "quorate_client_");
  const { counters } = clients;
  gauge("connections", "Open client connections.", () => counters.connections);
  gauge(
    "streams",
    "Open client calls, including watches and lease keep-alives.",
    () => counters.streams,
  );
  gauge("held_bytes", "Bytes buffered for incomplete requests.", () => clients.heldBytes);
  counter(
    "connections_accepted_total",
    "Accepted client connections.",
    () => counters.connectionsAccepted,
  );
  counter(
    "connections_refused_total",
    "Client connections that were closed at once because too many were open.",
    () => counters.connectionsRefused,
  );
  counter(
    "connection_errors_total",
    "Client connections that were closed because of an HTTP/2 protocol error.",
    () => counters.connectionErrors,
  );
  counter(
    "slow_readers_total",
    "Client connections and streams that were ended because the client did not read.",
    () => counters.slowReaders,
  );
}

function exposePeers(registry: Registry, sources: QuorateParts): void {
  exposeLabeled(
    registry,
    "gauge",
    "quorate_peer_queued_bytes",
    "Bytes queued for a peer.",
    ["To"],
    () =>
      sources.replica.links
        .all()
        .map((link): Sample => [{ To: link.peer.toString(16) }, link.queuedBytes]),
  );
  const exposeSnapshotBytes = (
    verb: string,
    byPeer: ReadonlyMap<bigint, Transfers>,
    help: string,
  ): void =>
    expose(registry, "counter", `quorate_snapshot_${verb}_bytes_total`, help, () =>
      [...byPeer.values()].reduce((sum, each) => sum + each.bytes, 0),
    );
  exposeSnapshotBytes(
    "sent",
    sources.replica.stats.snapshotsSent.byPeer,
    "Bytes of snapshots sent to peers.",
  );
  exposeSnapshotBytes(
    "received",
    sources.replica.stats.snapshotsReceived.byPeer,
    "Bytes of snapshots received from peers.",
  );
}
