/**
 * Takes the profiles of the main thread that --enable-pprof serves (node/server/http/profiles.ts), with V8's sampling profilers.
 * They contain names of functions and files, and no data. The inspector's session is inside the process and opens no port.
 */
import type { HeapProfiler, Profiler as CpuProfiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { getHeapStatistics } from "node:v8";
import { sleep, systemTime } from "../../../src/process/time.ts";
import { type CallTree, encodeProfile } from "./pprof.ts";

/** The intervals between samples, which are the same as in Go. */
const CPU_PERIOD_MS = 10;
const HEAP_PERIOD_BYTES = 512 * 1024;
/**
 * How long a profile blocks the event loop. V8 visits all code and the whole heap when a CPU profile begins, and collects all
 * garbage for a heap profile. The times were measured with up to a million keys.
 */
const PAUSES = { cpu: { fixedMs: 60, msPerMib: 2.5 }, heap: { fixedMs: 10, msPerMib: 1.25 } };
/**
 * Limits these pauses to a tenth of the time, however often profiles are requested. After a pause of 200 ms, the next one begins
 * no earlier than 2 s after that one began.
 */
const PAUSE_SPACING_FACTOR = 10;

export type ProfileKind = "cpu" | "heap";

/** Takes profiles of the main thread. The caller must take only one at a time. */
export class Profiler {
  readonly #session = new Session();
  readonly #closing = new AbortController();
  #nextPauseAllowedAtMs = 0;

  /** As in Go, allocations are sampled from the start, so that a heap profile knows where old objects came from. */
  static async start(): Promise<Profiler> {
    const profiler = new Profiler();
    const session = profiler.#session;
    session.connect();
    await session.post("HeapProfiler.startSampling", { samplingInterval: HEAP_PERIOD_BYTES });
    return profiler;
  }

  /** How long the next profile will probably block the event loop. */
  pauseMs(kind: ProfileKind): number {
    const { fixedMs, msPerMib } = PAUSES[kind];
    return Math.round(fixedMs + (getHeapStatistics().used_heap_size / 2 ** 20) * msPerMib);
  }

  /** Takes a CPU profile over `durationMs`. Ends early if the profiler is closed. */
  async cpu(durationMs: number): Promise<Uint8Array> {
    const session = this.#session;
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: CPU_PERIOD_MS * 1000 });
    await this.#runSpaced(() => session.post("Profiler.start"));
    await sleep(systemTime, durationMs, this.#closing.signal);
    const { profile } = await session.post("Profiler.stop");
    await session.post("Profiler.disable");
    return await encodeProfile({
      type: "cpu",
      unit: "nanoseconds",
      period: CPU_PERIOD_MS * 1e6,
      durationMs: (profile.endTime - profile.startTime) / 1000,
      roots: cpuTrees(profile),
    });
  }

  /** Live objects by the function that allocated them. */
  async heap(): Promise<Uint8Array> {
    const { profile } = await this.#runSpaced(() =>
      this.#session.post("HeapProfiler.getSamplingProfile"),
    );
    const buffers: CallTree = {
      frame: { functionName: "buffers outside the heap", url: "", lineNumber: -1 },
      value: getHeapStatistics().external_memory,
      children: [],
    };
    return await encodeProfile({
      type: "inuse_space",
      unit: "bytes",
      period: HEAP_PERIOD_BYTES,
      durationMs: 0,
      roots: [...profile.head.children.map(heapTree), buffers],
    });
  }

  /** Ends the CPU profile that is being taken, so that its request does not delay the member's exit. */
  close(): void {
    this.#closing.abort();
  }

  /** Runs `block`, which blocks the event loop, once enough time has passed since the last such pause. */
  async #runSpaced<Result>(block: () => Promise<Result>): Promise<Result> {
    await sleep(systemTime, this.#nextPauseAllowedAtMs - performance.now(), this.#closing.signal);
    const beganMs = performance.now();
    const result = await block();
    this.#nextPauseAllowedAtMs = beganMs + (performance.now() - beganMs) * PAUSE_SPACING_FACTOR;
    return result;
  }
}

/** Converts V8's profile to call trees. The samples that V8 takes while the thread is idle are left out, as in Go. */
function cpuTrees({ nodes }: CpuProfiler.Profile): CallTree[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const childTrees = (parent?: CpuProfiler.ProfileNode): CallTree[] =>
    (parent?.children ?? []).flatMap((id) => {
      const node = byId.get(id);
      if (node === undefined || node.callFrame.functionName === "(idle)") return [];
      const value = (node.hitCount ?? 0) * CPU_PERIOD_MS * 1e6;
      return [{ frame: node.callFrame, value, children: childTrees(node) }];
    });
  return childTrees(nodes[0]);
}

function heapTree(node: HeapProfiler.SamplingHeapProfileNode): CallTree {
  return { frame: node.callFrame, value: node.selfSize, children: node.children.map(heapTree) };
}
