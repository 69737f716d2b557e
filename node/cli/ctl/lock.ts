/**
 * Implements `lock` and `elect`. Each command holds its lock until a signal arrives, or until the program that it runs has ended.
 */
import { bytesOfWord } from "../../../src/base/words.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import type { Client, Lock } from "../../../src/client/client.ts";
import { toRangeRequest } from "../../../src/client/op.ts";
import { onAborted } from "../../../src/client/time.ts";
import * as flag from "../../../src/process/flag.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import { type Context, command } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { FIELD_FORMATS } from "./globals.ts";
import { shownRange } from "./kv.ts";
import { runProgram } from "./program.ts";

/** The TTL of a candidate's lease, as in etcdctl. */
const ELECT_TTL_SECONDS = 60;

/** Prints `key` and its value, or fails with `missingMessage` if the key does not exist. */
async function showKey(
  ctl: Context,
  client: Client,
  key: string,
  missingMessage: string,
): Promise<void> {
  const answer = await client.call(KV.range, toRangeRequest(key), "read");
  if (answer.kvs.length === 0) throw new CtlError(Exit.error, missingMessage);
  ctl.show(shownRange(ctl, answer));
}

/** Resolves when either signal is aborted. */
function untilAborted(a: AbortSignal, b: AbortSignal): Promise<void> {
  const either = AbortSignal.any([a, b]);
  return new Promise((resolve) => {
    if (either.aborted) resolve();
    either.addEventListener("abort", () => resolve(), { once: true });
    // The timer keeps the process alive. If a signal was aborted before this call, no event follows, so the timer stops itself.
    const timer = setInterval(() => {
      if (either.aborted) clearInterval(timer);
    }, 1_000);
    either.addEventListener("abort", () => clearInterval(timer), { once: true });
  });
}

/** Runs a program, and then releases the lock. Without `stopsOnLoss`, losing the lock changes nothing, as in etcdctl. */
async function runWithLock(
  ctl: Context,
  held: Lock,
  program: readonly string[],
  stopsOnLoss: boolean,
): Promise<void> {
  const { lost } = held;
  const stopReporting = onAborted(lost, () => {
    const consequence = stopsOnLoss
      ? "Stopping the program."
      : "The program continues. To stop it in this case, use --stop-on-loss.";
    ctl.warn(`Warning: lost the lock: ${messageOf(lost.reason)}. ${consequence}`);
  });
  const environment = { ETCD_LOCK_KEY: held.key, ETCD_LOCK_REV: String(held.revision) };
  let wasStopped = false;
  try {
    const { code, state } = await runProgram(
      ctl,
      program,
      environment,
      stopsOnLoss ? lost : undefined,
    );
    wasStopped = stopsOnLoss && lost.aborted;
    if (wasStopped) throw new CtlError(Exit.error, "session expired");
    if (code !== 0) throw new CtlError(code, state);
  } finally {
    stopReporting();
    // A lost lock is no longer renewed, and the cluster may be unreachable.
    if (!wasStopped) await held.unlock();
  }
}

/** Implements `elect --listen`: prints each new leader until the command is interrupted. */
async function observe(ctl: Context, client: Client, name: string): Promise<void> {
  const { signal } = ctl.io;
  for await (const { key } of client.election(name).observe({ signal })) {
    const answer = await client.call(KV.range, toRangeRequest(key), "read");
    if (answer.kvs.length > 0) ctl.show(shownRange(ctl, answer));
  }
  if (!signal.aborted) throw new CtlError(Exit.error, "elect: observer lost");
}

async function campaign(
  ctl: Context,
  client: Client,
  name: string,
  proposal: string,
): Promise<void> {
  const { signal } = ctl.io;
  const election = client.election(name, { ttl: ELECT_TTL_SECONDS });
  const leadership = await election.campaign(bytesOfWord(proposal), { signal });
  await showKey(ctl, client, leadership.key, "elect: session expired");
  await untilAborted(signal, leadership.lost);
  if (!signal.aborted) throw new CtlError(Exit.error, "elect: session expired");
  await leadership.resign();
}

export const LOCK_COMMANDS = [
  command({
    words: "lock",
    usage: "NAME [-- PROGRAM ARGUMENTS]",
    bytesFrom: 1,
    help: "holds a lock until Ctrl-C, or while a program runs",
    countsArguments: true,
    flags: {
      ttl: flag.integer(
        10,
        "seconds until the lock is released if its holder stops renewing the lease",
      ),
      "stop-on-loss": flag.boolean(
        !actsAsEtcdTool(),
        "if the lock is lost, end the program and its child processes with SIGTERM (SIGKILL after 5 seconds), and exit with 1",
      ),
    },
    atSignal: "completes",
    // With a program to run, the command does not print the key, so every output format is accepted.
    formats: ({ args }) => (args.length > 1 ? undefined : FIELD_FORMATS),
    async run(ctl) {
      const [name, program, ...args] = ctl.args;
      if (name === undefined)
        throw badArgs("lock takes a lock name argument and an optional command to execute");
      const client = await ctl.client();
      const { signal } = ctl.io;
      const held = await client.lock(name, { ttl: ctl.flags.ttl, signal });
      if (program !== undefined) {
        await runWithLock(ctl, held, [program, ...args], ctl.flags["stop-on-loss"]);
        return Exit.success;
      }
      await showKey(ctl, client, held.key, "lock lost on init");
      await untilAborted(signal, held.lost);
      if (!signal.aborted) throw new CtlError(Exit.error, "session expired");
      await held.unlock();
      return Exit.success;
    },
  }),
  command({
    words: "elect",
    usage: "NAME [PROPOSAL]",
    bytesFrom: 1,
    help: "campaigns in an election; with --listen, only prints the leaders",
    flags: {
      listen: flag.boolean(false, "print the leaders without campaigning", { short: "l" }),
    },
    atSignal: "completes",
    formats: FIELD_FORMATS,
    misuse: "elect takes one election name argument and an optional proposal argument",
    async run(ctl, [name, proposal]) {
      const isListener = ctl.flags.listen;
      if (proposal === undefined && !isListener)
        throw badArgs("no proposal argument but -l not set");
      if (proposal !== undefined && isListener) throw badArgs("proposal given but -l is set");
      const client = await ctl.client();
      if (proposal === undefined) await observe(ctl, client, name);
      else await campaign(ctl, client, name, proposal);
      return Exit.success;
    },
  }),
];
