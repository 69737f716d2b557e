/** Measures what a command, a request, or a call costs. Each function throws if the operation fails. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { request } from "node:http";
import { GCProfiler, getHeapStatistics } from "node:v8";
import { tool, until } from "../../support/tools.ts";
import { processorSeconds } from "../../support/usage.ts";
import { MIB } from "../kubeload.ts";
import type { Scene } from "./scene.ts";

/** The client is the command, or this process for a call of the library. Memory is the resident peak. */
export interface Cost {
  readonly ms?: number;
  readonly clientMs?: number;
  readonly memberMs?: number;
  readonly clientMiB?: number;
  readonly memberMiB?: number;
}

/** What shows that an operation has succeeded, besides its exit code or status. */
export interface Expected {
  /** The end of the output matches. */
  readonly prints?: RegExp;
  /** The output is at least as large as all values. */
  readonly printsAll?: true;
  /** The operation would never end, and is stopped when the end of its output matches, or when the function says so. */
  readonly until?: RegExp | (() => Promise<boolean>);
}

const LIMIT_MS = 60_000;
const TAIL_BYTES = 4096;
/** The resolution of `processorSeconds`, for user and system time together. */
const TICKS_MS = 20;
/** Bash reports times to the millisecond, and GNU time the peak of memory. Both outlive a SIGINT to their group. */
const TIMED = 'trap : INT; TIMEFORMAT="%3R %3U %3S"; time "$0" -q -f %M -o "$PEAK_FILE" "$@" 2>&1';

function peakMiB(pid: number): number {
  return Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

function resetPeak(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** Exact, but without the threads that have ended. */
function threadsMs(pid: number): number {
  let ns = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      ns += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"));
    } catch {
      // The thread ended after it was listed.
    }
  }
  return ns / 1e6;
}

/** Adds what the members with these process IDs spend during `work`. */
export async function withMembers(pids: number[], work: () => Promise<Cost>): Promise<Cost> {
  const exactMs = (): number => pids.reduce((sum, pid) => sum + threadsMs(pid), 0);
  pids.forEach(resetPeak);
  const [coarseBefore, exactBefore] = [processorSeconds(pids), exactMs()];
  const cost = await work();
  const exact = exactMs() - exactBefore;
  const coarse = (processorSeconds(pids) - coarseBefore) * 1000;
  const memberMs = Math.max(exact, coarse - TICKS_MS * pids.length, 0);
  const memberMiB = Math.max(...pids.map(peakMiB));
  return { memberMs, memberMiB, ...cost };
}

/** What a member has spent since it began. */
export function sinceStart(pid: number): Cost {
  return { memberMs: processorSeconds([pid]) * 1000, memberMiB: peakMiB(pid) };
}

/** `work` fails by throwing, or by returning false or null. Its memory is the peak growth of the heap and the buffers. */
export async function timeCall(work: () => Promise<unknown>): Promise<Cost> {
  const usedBytes = (): number => {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    return heap + buffers;
  };
  const late = Promise.withResolvers<never>();
  using _limit = setTimeout(() => late.reject(new Error("it does not end")), LIMIT_MS);
  using collections = new GCProfiler();
  collections.start();
  const [bytesBefore, cpuBefore, beganMs] = [usedBytes(), process.cpuUsage(), performance.now()];
  const result = await Promise.race([work(), late.promise]);
  const [ms, { user, system }] = [performance.now() - beganMs, process.cpuUsage(cpuBefore)];
  if (result === false || result === null) throw new Error("the result is wrong");
  const peaks = collections
    .stop()
    .statistics.map(
      ({ beforeGC: { heapStatistics: heap } }) => heap.usedHeapSize + heap.externalMemory,
    );
  const clientMiB = (Math.max(bytesBefore, usedBytes(), ...peaks) - bytesBefore) / MIB;
  return { ms, clientMs: (user + system) / 1000, clientMiB };
}

function check({ store }: Scene, expected: Expected, bytes: number, tail: string): void {
  const isShort = expected.printsAll && bytes < store.keys * store.valueBytes;
  if (isShort || expected.prints?.test(tail) === false)
    throw new Error(`unexpected output of ${bytes} bytes: ${tail.slice(-300)}`);
}

/** The output goes to a file, so that this process takes no CPU time from the command. */
export async function timeCommand(
  scene: Scene,
  line: string,
  expected: Expected & { readonly stdin?: string } = {},
): Promise<Cost> {
  const [path, peakFile] = [scene.newPath(), scene.newPath()];
  await using output = await open(path, "w+");
  await rm(path);
  const read = async (): Promise<[bytes: number, tail: string]> => {
    const { size } = await output.stat();
    const position = Math.max(0, size - TAIL_BYTES);
    const { buffer, bytesRead } = await output.read({ position, length: TAIL_BYTES });
    return [size, buffer.toString("utf8", 0, bytesRead)];
  };
  const words = [tool("time"), ...scene.commandFor(line.split(" "))];
  const child = spawn("bash", ["-c", TIMED, ...words], {
    detached: true,
    env: { ...process.env, LC_ALL: "C", PEAK_FILE: peakFile },
    stdio: ["pipe", output.fd, "pipe"],
  });
  child.stdin.on("error", () => {}).end(expected.stdin);
  const report = child.stderr.setEncoding("utf8").toArray();
  const closed = once(child, "close");
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  const signal = (name: string): unknown => isRunning() && process.kill(-Number(child.pid), name);
  using _limit = setTimeout(signal, LIMIT_MS, "SIGKILL");
  let isStopped = false;
  if (expected.until !== undefined) {
    const { until: end } = expected;
    const isDone = end instanceof RegExp ? async () => end.test((await read())[1]) : end;
    await until(line, Infinity, async () => !isRunning() || (isStopped = await isDone()), 5);
    signal("SIGINT");
  }
  const [code] = await closed;
  const [bytes, tail] = await read();
  if (expected.until === undefined ? code !== 0 : !isStopped || code === null)
    throw new Error(`exit code ${code}: ${tail.slice(-600)}`);
  check(scene, expected, bytes, tail);
  const clientMiB = Number(readFileSync(peakFile, "utf8")) / 1024;
  const [real, user, system] = (await report).join("").trim().split(/\s+/).map(Number);
  return { ms: real * 1000, clientMs: (user + system) * 1000, clientMiB };
}

/** Sends a POST if there is a body, and else a GET. Returns the end of the response. */
export async function send(
  scene: Scene,
  path: string,
  body?: string,
  expected: Expected & { readonly token?: string } = {},
): Promise<string> {
  const { token, until: end } = expected;
  const sent = request(scene.cluster.member(0).httpUrl + path, {
    method: body === undefined ? "GET" : "POST",
    headers: token === undefined ? {} : { authorization: token },
    signal: AbortSignal.timeout(LIMIT_MS),
  });
  const [response] = await once(sent.end(body), "response");
  let [bytes, tail] = [0, ""];
  for await (const chunk of response) {
    bytes += chunk.length;
    tail = (tail + chunk.subarray(-TAIL_BYTES).toString()).slice(-TAIL_BYTES);
    if (end instanceof RegExp && end.test(tail)) return tail;
  }
  if (response.statusCode !== 200 || end !== undefined || tail.includes('{"error":'))
    throw new Error(`status ${response.statusCode}: ${tail.slice(-300)}`);
  check(scene, expected, bytes, tail);
  return tail;
}
