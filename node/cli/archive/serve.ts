/**
 * Implements `quorate archive run`, which runs the archiver and serves its probes and metrics. The archiver has three parts:
 * `ArchiveAgent` copies the cluster's log to the archive, `Bases` stores the snapshots from which restores begin, and `Upkeep`
 * runs the periodic chores, such as taking those snapshots.
 */
import { Registry, collectDefaultMetrics } from "prom-client";
import type { Logger } from "../../../src/base/ports.ts";
import type { FlagValues } from "../../../src/process/flag.ts";
import { openLog } from "../../../src/process/logger.ts";
import { prefixed } from "../../../src/process/metrics.ts";
import { type Probes, serveProbes } from "../../../src/process/probes.ts";
import { type Time, systemTime } from "../../../src/process/time.ts";
import { ARCHIVED, ARCHIVER, PLACE, STORE } from "../../../src/backup/flags.ts";
import { readLineage } from "../../../src/backup/succession-notes.ts";
import { archiveIn, openStore, required } from "../../../src/backup/transfer/options.ts";
import { ArchiveAgent } from "../../../src/backup/archiver/agent.ts";
import { Bases } from "../../../src/backup/archiver/bases.ts";
import { ArchiveState } from "../../../src/backup/archiver/state.ts";
import { Upkeep } from "../../../src/backup/archiver/upkeep.ts";
import { archivedCluster } from "./connection.ts";

export const SERVE_FLAGS = { ...PLACE, ...ARCHIVED, ...ARCHIVER, ...STORE };
type ServeOptions = FlagValues<typeof SERVE_FLAGS>;

/** The time limit for a shutdown, below the thirty seconds that Kubernetes gives a pod. */
const STOP_MS_MAX = 20_000;

/** Archives until the signal is aborted. */
export async function serve(options: ServeOptions, signal: AbortSignal): Promise<void> {
  const logger = openLog("info");
  const { agent, state, close } = await openAgent(options, { time: systemTime, logger, signal });
  const probes = options.port > 0 ? await serveState(state, options.host, options.port) : null;
  try {
    signal.addEventListener("abort", () => setTimeout(() => process.exit(1), STOP_MS_MAX).unref());
    await agent.run();
    close();
  } finally {
    await probes?.close();
  }
}

/** Opens the object store and builds the agent. The caller calls `close` after the agent has ended. */
export async function openAgent(
  options: ServeOptions,
  context: { readonly time: Time; readonly logger: Logger; readonly signal: AbortSignal },
): Promise<{
  readonly agent: ArchiveAgent;
  readonly state: ArchiveState;
  readonly close: () => void;
}> {
  const { time, logger, signal } = context;
  const lineage = readLineage(options.dismiss);
  const state = new ArchiveState(time);
  // `progress` tracks the requests to the object store, so that the liveness probe fails if one is stuck.
  const archive = archiveIn(state.progress.watch(await openStore(options)), options);
  const cluster = required(options, "cluster");
  const source = archivedCluster(options);
  const bases = new Bases({
    archive,
    cluster,
    source: { ...source, onDifference: (members) => state.onDifference(members) },
    everyMs: options["base-every"],
    windowMs: options.window,
    lineage,
    signal,
    now: () => time.wall(),
    log: (line) => logger.info({}, line),
  });
  const intervalMs = options.interval;
  const upkeep = new Upkeep({ archive, bases, state, lineage, intervalMs, ...context });
  const agent = new ArchiveAgent({
    archive,
    cluster,
    source,
    intervalMs,
    replaced: lineage.replaced ?? [],
    upkeep,
    state,
    ...context,
  });
  return { agent, state, close: () => archive.objects.close() };
}

async function serveState(state: ArchiveState, host: string | null, port: number): Promise<Probes> {
  return await serveProbes({
    host,
    port,
    live: () => state.progress.stuck(),
    ready: () => [], // a probe returns its problems, so the archiver is always ready
    registry: metricsOf(state),
    pages: { "/status": () => state.status() },
  });
}

export function metricsOf(state: ArchiveState): Registry {
  const registry = new Registry();
  const { gauge, counter } = prefixed(registry, "quorate_archive_");
  gauge(
    "lag_seconds",
    "Age of the newest state of the cluster that is stored completely.",
    () => state.lagSeconds,
  );
  gauge("last_index", "The last log entry that is stored.", () => state.index);
  counter("uploaded_bytes_total", "Bytes of the log that were stored.", () => state.uploadedBytes);
  counter(
    "failures_total",
    "Failed attempts to read the log, to store it, or to store a snapshot.",
    () => state.failures,
  );
  counter(
    "gaps_total",
    "How often entries of the log were lost before they were stored.",
    () => state.gaps,
  );
  gauge(
    "proved_timestamp_seconds",
    "When the archive was last restored and found equal to the cluster.",
    () => (state.provedAtMs === null ? null : state.provedAtMs / 1000),
  );
  gauge(
    "histories_left_behind",
    "Other clusters in the archive's folder whose data this cluster did not get.",
    () => state.leftBehind.length,
  );
  collectDefaultMetrics({ register: registry });
  return registry;
}
