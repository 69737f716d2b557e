/** The process of `quorate-operator archive`. */
import { Registry, collectDefaultMetrics } from "prom-client";
import { expose } from "../../process/metrics.ts";
import { columnsOf, fitText } from "../../base/terminal-text.ts";
import { systemTime } from "../../process/time.ts";
import { openLog } from "../../process/logger.ts";
import { archiveHelp, isOneTime, openAgent, runArchive } from "./commands.ts";
import type { ArchiveState } from "./state.ts";
import { TransferOptions } from "../transfer/options.ts";
import { EXIT_PERMANENT, toFailure } from "../transfer/result.ts";
import { type Probes, serveProbes } from "../../process/probes.ts";

/** A pod that is stopped has thirty seconds. */
const STOP_MS_MAX = 20_000;

/** `args`: the arguments after "archive". Ends the process. */
export async function main(args: readonly string[]): Promise<void> {
  const [command = "--help", ...rest] = args;
  if (args.includes("--help") || args.includes("-h") || command === "help") {
    process.stdout.write(fitText(archiveHelp(), columnsOf(process.stdout)));
    return;
  }
  const abort = new AbortController();
  // Only the first signal is handled: a second one ends the process as usual.
  for (const name of ["SIGINT", "SIGTERM"] as const)
    process.once(name, () => abort.abort(new Error(`received ${name}`)));
  const code = isOneTime(command)
    ? await runArchive(
        args,
        {
          print: (line) => void process.stdout.write(`${line}\n`),
          log: (line) => void process.stderr.write(`${line}\n`),
          signal: abort.signal,
          now: () => Date.now(),
        },
        columnsOf(process.stdout) !== null,
      )
    : await serve(rest, abort.signal);
  process.exit(code);
}

/** `archive run`: archives until the process is stopped. Resolves with the exit code. */
async function serve(args: readonly string[], signal: AbortSignal): Promise<number> {
  const logger = openLog("info");
  let probes: Probes | null = null;
  try {
    const options = new TransferOptions(args);
    const { agent, state, close } = await openAgent(options, { time: systemTime, logger, signal });
    const port = options.count("port", 8080);
    if (port > 0) probes = await serveState(state, options.text("host"), port);
    signal.addEventListener("abort", () => setTimeout(() => process.exit(1), STOP_MS_MAX).unref());
    await agent.run();
    close();
    return 0;
  } catch (thrown) {
    const { reason, message } = toFailure(thrown);
    logger.error({ reason }, message);
    return EXIT_PERMANENT;
  } finally {
    await probes?.close();
  }
}

async function serveState(state: ArchiveState, host: string | null, port: number): Promise<Probes> {
  return await serveProbes({
    host,
    port,
    live: () => state.progress.stuck(),
    ready: () => [],
    registry: metricsOf(state),
    pages: { "/status": () => state.status() },
  });
}

export function metricsOf(state: ArchiveState): Registry {
  const registry = new Registry();
  const gauge = (name: string, help: string, read: () => number | null): void =>
    expose(registry, "gauge", `quorate_archive_${name}`, help, read);
  const counter = (name: string, help: string, read: () => number): void =>
    expose(registry, "counter", `quorate_archive_${name}`, help, read);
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
  collectDefaultMetrics({ register: registry });
  return registry;
}
