/** The process of a member: reads the arguments, runs the member, and sets the exit code. Started by `main.ts`. */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { AssertionError } from "../src/base/assert.ts";
import { QuorateError } from "../src/base/errors.ts";
import { ensurePromptExit } from "../src/process/prompt-exit.ts";
import { mayEndByItself } from "./replica/storage/too-early.ts";
import { loadConfig, type Config } from "./base/config/config.ts";
import { explainDisk } from "./replica/storage/disk-error.ts";
import { onEndSignal } from "./base/runtime/end-signals.ts";
import { greetingText } from "./cli/base/greeting.ts";
import { printHelp } from "./cli/base/command-io.ts";
import { helpText } from "./cli/help.ts";
import { describeFinding, findDamageIn, restartToRebuild } from "./replica/integrity/damage.ts";
import type { Finding } from "./replica/storage/rebuild-request.ts";
import { openLogger, type MemberLogger } from "./base/runtime/logger.ts";
import { REMOVED_REFUSAL } from "./replica/peer/handshake.ts";
import { programOf } from "./base/runtime/program.ts";
import { memoryLimitBytes } from "./base/runtime/process-limits.ts";
import { serve, type Running } from "./server/serve.ts";
import { etcdVersionText, versionText } from "./base/runtime/version.ts";

const REMOVED_ADVICE =
  "this member was removed from the cluster. If its start script did that, look there for a test such as '-f member/snap/db', and use -e instead: in Quorate, that path is a directory";

const EXIT_FAILURE = 1;
/** Tells a supervisor that another start would fail too. */
const EXIT_USAGE = 2;
/** A stop may take this long, and then the process ends anyway. That is safe, because the log is durable at every moment. */
const STOP_MS_MAX = 20_000;

export async function main(args: readonly string[]): Promise<void> {
  if (args.some((each) => /^--?h(elp)?$/.test(each))) {
    printHelp(process, helpText());
    return;
  }
  if (args.some((each) => /^--?version(=(1|t|true))?$/i.test(each))) {
    // The program can also be started under the name `etcd`.
    process.stdout.write(programOf() === "etcd" ? etcdVersionText() : versionText());
    return;
  }
  let config: Config;
  let logger: MemberLogger;
  try {
    config = loadConfig(args, process.env, memoryLimitBytes());
    if (config.createsLogDirectory) createLogDirectories(config.logOutputs);
    logger = openLogger(config.logLevel, config.logOutputs, config.logFormat);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    process.stderr.write(`${programOf()}: ${error.message}\n`);
    process.exitCode = mayEndByItself(error) ? EXIT_FAILURE : EXIT_USAGE;
    return;
  }
  await run(config, logger);
}

function createLogDirectories(outputs: readonly string[]): void {
  try {
    for (const output of outputs) mkdirSync(dirname(output), { recursive: true });
  } catch (error) {
    const reason = QuorateError.from(error).message;
    throw new QuorateError("configuration", `--log-outputs: ${reason}`, error);
  }
}

async function run(config: Config, logger: MemberLogger): Promise<void> {
  ensurePromptExit();
  let running: Running | null = null;
  let stopping = false;
  const onFatal = (error: unknown): never => {
    // A finding describes damage to this member's data. It is null for any other error.
    const finding = findDamageIn(error);
    // `restartToRebuild` restarts the process, and returns only if the member cannot be rebuilt from its peers. A member that is
    // being stopped is not rebuilt: its next start finds the damage again.
    if (finding !== null && !stopping) restartToRebuild(config, logger, finding);
    return die(logger, finding === null ? error : withRemedy(config, finding, error));
  };
  process.on("uncaughtException", onFatal);
  process.on("unhandledRejection", onFatal);
  const stop = (reason: string): void => {
    if (stopping) return;
    stopping = true;
    logger.info({ reason }, "stopping");
    setTimeout(
      () => die(logger, new Error("the member did not stop in time")),
      STOP_MS_MAX,
    ).unref();
    void (running?.stop() ?? Promise.resolve()).then(() => {
      logger.info({}, "stopped");
      if (reason === REMOVED_REFUSAL) logger.warn({}, REMOVED_ADVICE);
      logger.flush();
      process.exit(0);
    }, onFatal);
  };
  onEndSignal(stop);
  const onReady = (): void => greet(config, logger);
  try {
    running = await serve({ config, logger, onEnd: stop, onReady, onFatal });
  } catch (error) {
    onStartFailed(config, logger, error);
  }
}

/** Restarts the process to rebuild damaged data, if that is possible. Otherwise reports the error and ends the process. */
function onStartFailed(config: Config, logger: MemberLogger, error: unknown): void {
  const finding = findDamageIn(error);
  if (finding !== null) restartToRebuild(config, logger, finding);
  const failure =
    finding === null
      ? QuorateError.from(explainDisk(error, config.dataDir))
      : withRemedy(config, finding, error);
  logger.error(
    { code: failure.code, reason: failure.message, cause: causeOf(failure) },
    "cannot start",
  );
  logger.flush();
  process.stderr.write(`${programOf()}: ${failure.message}\n`);
  process.exit(exitCodeOf(config, failure));
}

function exitCodeOf({ bootDir }: Config, failure: QuorateError): number {
  if (failure.code !== "configuration") return EXIT_FAILURE;
  // The kubelet restarts a member after any exit. To the operator, this code says that the data is intact. After another code,
  // it would take "holds a damaged certificate" for a damaged disk, and replace the member.
  if (bootDir !== null) return EXIT_USAGE;
  return mayEndByItself(failure) ? EXIT_FAILURE : EXIT_USAGE;
}

/** Prints a greeting, but only on a terminal, since other readers of the standard error expect log events. */
function greet(config: Config, logger: MemberLogger): void {
  if (!process.stderr.isTTY) return;
  // Ignore write errors: if the terminal is closed, a signal reports that.
  process.stderr.on("error", () => {});
  logger.flush();
  const clientUrls = config.advertiseClientUrls;
  const text = greetingText({
    ready: `Member ${config.name} is ready`,
    clientUrls,
    // A client needs no flags for plain HTTP. For other URLs, its flags are unknown (null), so the greeting shows no example.
    clientFlags: clientUrls[0]?.startsWith("http:") === true ? [] : null,
    dataDir: config.dataDir,
    howToStop: `Ctrl-C stops the member, and so does: kill ${process.pid}`,
  });
  process.stderr.write(`\n${text}\n`);
}

/** Returns an error that describes the damage and its remedy. */
function withRemedy(config: Config, finding: Finding, error: unknown): QuorateError {
  return new QuorateError("corruption", describeFinding(config, finding), error);
}

/** Logs the error and ends the process at once. This is safe at every moment, because the data on disk is always consistent. */
function die(logger: MemberLogger, error: unknown): never {
  const failure = QuorateError.from(error);
  const kind = failure.cause instanceof AssertionError ? "broken invariant" : "fatal error";
  const stack = error instanceof Error ? error.stack : undefined;
  logger.error(
    { reason: failure.message, cause: causeOf(failure), stack },
    `${kind}: the process ends`,
  );
  logger.flush();
  process.exit(EXIT_FAILURE);
}

function causeOf(error: Error): string | undefined {
  const { cause } = error;
  return cause instanceof Error ? cause.message : undefined;
}
