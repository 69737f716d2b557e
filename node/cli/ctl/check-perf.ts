/** Implements `quorate ctl check perf`, which writes at a fixed rate for a minute and applies etcdctl's thresholds. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { quote } from "./go-text.ts";

interface Load {
  readonly names: readonly string[];
  readonly writesPerSecond: number;
  readonly clients: number;
}

const LOADS: readonly Load[] = [
  { names: ["s", "small"], writesPerSecond: 150, clients: 50 },
  { names: ["m", "medium"], writesPerSecond: 1_000, clients: 200 },
  { names: ["l", "large"], writesPerSecond: 8_000, clients: 500 },
  { names: ["xl", "xLarge"], writesPerSecond: 15_000, clients: 1_000 },
];

const DURATION_MS = 60_000;
/** The length of a key after its prefix. It begins with random bytes, and is padded with zeros. */
const KEY_BYTES = 256;
const RANDOM_BYTES = 10;
const VALUE: Buffer = Buffer.alloc(1_024);
const THROUGHPUT_SHARE_MIN = 0.9;
const SLOWEST_SECONDS_MAX = 0.5;
const DEVIATION_SECONDS_MAX = 0.1;
/** Options of the calls that delete the keys, compact, and defragment. */
const CLEANUP = { timeoutMs: 30_000 };

export interface Measured {
  readonly elapsedSeconds: number;
  /** The duration of each write that succeeded. */
  readonly writeSeconds: readonly number[];
  /** How many writes failed with each message. */
  readonly errors: ReadonlyMap<string, number>;
}

/**
 * Returns the same result lines as etcdctl prints, where two of the failures lack the prefix FAIL. The last line is PASS or FAIL.
 */
export function judge(measured: Measured, writesPerSecond: number): string[] {
  const { elapsedSeconds, writeSeconds, errors } = measured;
  const mean = (values: readonly number[]): number =>
    values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
  const average = mean(writeSeconds);
  const deviation = Math.sqrt(mean(writeSeconds.map((each) => (each - average) ** 2)));
  const slowest = writeSeconds.reduce((longest, each) => Math.max(longest, each), 0);
  const rate = writeSeconds.length / elapsedSeconds;
  const lines = [
    ...(errors.size > 0 ? ["FAIL: too many errors"] : []),
    ...[...errors].map(([message, count]) => `FAIL: ERROR(${message}) -> ${count}`),
    rate > THROUGHPUT_SHARE_MIN * writesPerSecond
      ? `PASS: Throughput is ${Math.round(rate)} writes/s`
      : `FAIL: Throughput too low: ${Math.round(rate)} writes/s`,
    slowest <= SLOWEST_SECONDS_MAX
      ? `PASS: Slowest request took ${slowest.toFixed(6)}s`
      : `Slowest request took too long: ${slowest.toFixed(6)}s`,
    deviation <= DEVIATION_SECONDS_MAX
      ? `PASS: Stddev is ${deviation.toFixed(6)}s`
      : `Stddev too high: ${deviation.toFixed(6)}s`,
  ];
  return [...lines, lines.every((line) => line.startsWith("PASS")) ? "PASS" : "FAIL"];
}

/** Creates the clients, and makes each one connect and log in, so that the measured writes do not include that time. */
async function connect(ctl: Context, count: number, prefix: string): Promise<Client[]> {
  const clients: Client[] = [];
  while (clients.length < count) {
    const client = await ctl.clientOf(await ctl.endpoints());
    await client.kv.get(prefix, { signal: ctl.io.signal });
    clients.push(client);
  }
  return clients;
}

/**
 * Writes at the rate of the load, and times each write. If `signal` aborts, it still waits for the writes that were already sent.
 * Otherwise, a key could appear after the cleanup.
 */
async function measure(
  clients: readonly Client[],
  { writesPerSecond }: Load,
  prefix: string,
  signal: AbortSignal,
): Promise<Measured> {
  const writeSeconds: number[] = [];
  const errors = new Map<string, number>();
  const beganMs = performance.now();
  // All clients share one schedule. Each takes the next free time for its write.
  let nextFreeMs = beganMs;
  const keepWriting = async (client: Client): Promise<void> => {
    for (;;) {
      // After slow writes, continue at the normal rate instead of catching up.
      const dueMs = Math.max(nextFreeMs, performance.now());
      nextFreeMs = dueMs + 1_000 / writesPerSecond;
      if (dueMs >= beganMs + DURATION_MS) return;
      await sleep(Math.max(0, dueMs - performance.now()));
      if (signal.aborted) return;
      const key = Buffer.concat([
        Buffer.from(prefix),
        randomBytes(RANDOM_BYTES),
        Buffer.alloc(KEY_BYTES - RANDOM_BYTES),
      ]);
      const sentMs = performance.now();
      try {
        await client.kv.put(key, VALUE);
        writeSeconds.push((performance.now() - sentMs) / 1_000);
      } catch (thrown) {
        errors.set(messageOf(thrown), (errors.get(messageOf(thrown)) ?? 0) + 1);
      }
    }
  };
  await Promise.all(clients.map(keepWriting));
  return { elapsedSeconds: (performance.now() - beganMs) / 1_000, writeSeconds, errors };
}

export const CHECK_PERF_COMMAND = command({
  words: "check perf",
  help: "writes at a fixed rate for a minute, and reports whether the cluster keeps up",
  flags: {
    load: flag.text(
      "s",
      "load in writes per second: s (150), m (1,000), l (8,000), or xl (15,000)",
    ),
    prefix: flag.text(
      "/etcdctl-check-perf/",
      "prefix of the test keys, which are deleted after the check",
    ),
    "auto-compact": flag.boolean(false, "compact the history of all keys after the check"),
    "auto-defrag": flag.boolean(false, "defragment each endpoint after the check"),
  },
  atSignal: "cleansUp",
  async run(ctl) {
    const { flags, io } = ctl;
    const { prefix } = flags;
    const load = LOADS.find(({ names }) => names.includes(flags.load));
    if (load === undefined)
      throw new CtlError(Exit.badFeature, `unknown load option ${flags.load}`);
    if (prefix === "") throw badArgs("--prefix is empty, so the check would delete every key");
    const client = await ctl.client();
    if ((await client.kv.count({ prefix }, { signal: io.signal })) > 0)
      throw new CtlError(
        Exit.invalidInput,
        `prefix ${quote(prefix)} has keys. Delete with 'etcdctl del --prefix ${prefix}' first`,
      );
    const clients = await connect(ctl, load.clients, prefix);
    ctl.warn(`Writing ${load.writesPerSecond} keys a second for ${DURATION_MS / 1_000} seconds`);
    const measured = await measure(clients, load, prefix, io.signal);

    const deleted = await client.kv.delete({ prefix }, CLEANUP).catch((thrown: unknown) => {
      ctl.print(`FAIL: Cleanup failed during key deletion: ERROR(${messageOf(thrown)})\n`);
      return null;
    });
    io.signal.throwIfAborted();
    if (flags["auto-compact"] && deleted !== null) {
      ctl.print(`Compacting with revision ${deleted.revision}\n`);
      await client.kv.compact(deleted.revision, { ...CLEANUP, physical: true });
      ctl.print(`Compacted with revision ${deleted.revision}\n`);
    }
    for (const endpoint of flags["auto-defrag"] ? await ctl.endpoints() : []) {
      ctl.print(`Defragmenting ${quote(endpoint)}\n`);
      await client.maintenance.defragment({ ...CLEANUP, endpoint });
      ctl.print(`Defragmented ${quote(endpoint)}\n`);
    }
    const lines = judge(measured, load.writesPerSecond);
    ctl.print(`${lines.join("\n")}\n`);
    return lines.at(-1) === "PASS" && deleted !== null ? Exit.success : Exit.error;
  },
});
