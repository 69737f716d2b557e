/** The operator's process: reads the flags, runs the operator and handles signals. */
import { readFileSync } from "node:fs";
import { QuorateError } from "../src/base/errors.ts";
import type { Logger } from "../src/base/ports.ts";
import { Prng } from "../src/base/prng.ts";
import { columnsOf, fitText } from "../src/base/terminal-text.ts";
import { QUORATE_VERSION } from "../src/base/version.ts";
import { ownCommit } from "../src/process/commit.ts";
import {
  type OperatorConfig,
  helpText,
  readConfig,
  readCredentialFlags,
} from "./runtime/config.ts";
import { CONTROLLERS } from "./controllers.ts";
import { KubeClient } from "./kube/client.ts";
import { Credentials } from "./kube/credentials.ts";
import { openLog } from "../src/process/logger.ts";
import { Metrics } from "./metrics.ts";
import { namespaceController } from "./namespace-end.ts";
import { Operator } from "./operator.ts";
import { systemTime } from "../src/process/time.ts";

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;
/**
 * The time limit for a shutdown, which is below a pod's default termination grace period. If a reconcile is cut short, the next
 * leader continues from the operator's journal.
 */
const STOP_MS_MAX = 20_000;

export async function main(args: readonly string[]): Promise<void> {
  if (args[0] === "help" || args.includes("--help") || args.includes("-h")) {
    process.stdout.write(fitText(helpText(), columnsOf(process.stdout)));
    return;
  }
  if (args.includes("--version")) {
    process.stdout.write(
      `quorate-operator ${QUORATE_VERSION}\nnode ${process.version}\ncommit ${ownCommit()}\n`,
    );
    return;
  }
  try {
    const credentials = new Credentials(readCredentialFlags(args, process.env), systemTime);
    const { namespace } = credentials;
    const config = readConfig(args, { env: process.env, resolvConf: readResolvConf(), namespace });
    await run(config, credentials);
  } catch (thrown) {
    const { code, message } = QuorateError.from(thrown);
    process.stderr.write(`quorate-operator: ${message}\n`);
    process.exit(code === "configuration" ? EXIT_USAGE : EXIT_FAILURE);
  }
}

async function run(config: OperatorConfig, credentials: Credentials): Promise<void> {
  const logger = openLog(config.logLevel);
  const exit = createErrorExit(logger);
  process.on("uncaughtException", (thrown) => exit("fatal error, exiting", thrown));
  process.on("unhandledRejection", (thrown) => exit("fatal error, exiting", thrown));
  const metrics = new Metrics(QUORATE_VERSION, ownCommit());
  const api = new KubeClient({
    credentials,
    time: systemTime,
    userAgent: `quorate-operator/${QUORATE_VERSION}`,
    onCall: (report) => metrics.onCall(report),
  });
  const operator = new Operator({
    config,
    api,
    time: systemTime,
    random: new Prng(Date.now()),
    logger,
    metrics,
    // An operator that watches only some namespaces gets its rights from RoleBindings in them, and loses those rights when a
    // namespace is deleted. A further controller removes the operator's finalizers in time, so that the deletion can finish.
    controllers: config.namespaces === null ? CONTROLLERS : [...CONTROLLERS, namespaceController()],
    onLost: (reason) => exit("lost the leader election lease, exiting", new Error(reason)),
  });
  const { namespaces, clusterDomain, instance } = config;
  logger.info({ version: QUORATE_VERSION, namespaces, clusterDomain, instance }, "starting");
  await operator.start();
  logger.info({ port: operator.port }, "serving probes and metrics");
  stopOnSignals(operator, credentials, logger, exit);
}

type Exit = (message: string, thrown: unknown) => never;

/** Returns a function that logs an error and ends the process. */
function createErrorExit(logger: Logger): Exit {
  return (message, thrown) => {
    const { message: reason, stack } = QuorateError.from(thrown);
    logger.error({ reason, stack }, message);
    process.exit(EXIT_FAILURE);
  };
}

/** Shuts the operator down gracefully on the first signal, and exits at once on a second one. */
function stopOnSignals(
  operator: Operator,
  credentials: Credentials,
  logger: Logger,
  exit: Exit,
): void {
  let stopping = false;
  const stop = (signal: NodeJS.Signals): void => {
    if (stopping) exit("second signal received, exiting at once", new Error(signal));
    stopping = true;
    logger.info({ signal }, "stopping");
    const stopTimer = setTimeout(
      () => exit("shutdown took too long, exiting", new Error(signal)),
      STOP_MS_MAX,
    );
    stopTimer.unref();
    operator
      .stop()
      .then(() => credentials.close())
      .then(
        () => {
          logger.info({}, "stopped");
          process.exit(0);
        },
        (thrown: unknown) => exit("shutdown failed", thrown),
      );
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
}

/** Returns the text of /etc/resolv.conf, which tells the cluster's DNS domain, or an empty string if it cannot be read. */
function readResolvConf(): string {
  try {
    return readFileSync("/etc/resolv.conf", "utf8");
  } catch {
    return "";
  }
}
