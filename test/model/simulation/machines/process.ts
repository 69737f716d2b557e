/** `process` for the program of a simulated machine. */
import { EventEmitter } from "node:events";
import http from "node:http";

/** Thrown by what never returns, such as `process.exit`, to leave the code of a process that has ended. */
export class ProcessEnded extends Error {}

/** What a process does to itself. */
export interface ProcessOwner {
  readonly args: readonly string[];
  onLog(line: string): void;
  /** The process has begun to serve as the member `id`. */
  onServing?(id: bigint, knowsLeader: () => boolean): void;
  /** Called before each event of the process. */
  onEvent?(): void;
  onExit(code: number): void;
  /** The process replaces itself by another one with these arguments. */
  onRestart(args: readonly string[]): void;
}

const MEMORY = { rss: 1e8, heapTotal: 1e8, heapUsed: 1e8, external: 0, arrayBuffers: 0 };

/** A server that listens starts a real timer, which would keep the whole run in memory. */
const HTTP = {
  METHODS: http.METHODS,
  STATUS_CODES: http.STATUS_CODES,
  createServer: (...args: Parameters<typeof http.createServer>): http.Server =>
    http.createServer(...args).removeAllListeners("listening"),
};

export interface SimulatedProcess {
  /** The value of the global name `process`. */
  readonly object: object;
  /** Calls the handlers of "uncaughtException". Returns false if there are none. */
  onUncaught(error: unknown): boolean;
  onSignal(name: string): void;
  /** Writes a line to the process's log. */
  log(line: string): void;
  /** Called when a process begins. */
  reset(): void;
}

/** `owner` returns the current one, since a machine runs one process after the other. */
export function processOf(owner: () => ProcessOwner): SimulatedProcess {
  const events = new EventEmitter();
  /** A program may catch `ProcessEnded`. What it does then has no effect. */
  let hasEnded = false;
  const log = (line: string): void => {
    if (!hasEnded) owner().onLog(line);
  };
  const end = (tell: () => void): never => {
    if (!hasEnded) {
      hasEnded = true;
      tell();
    }
    throw new ProcessEnded();
  };
  const output = (name: string): object => ({
    isTTY: false,
    on: () => {},
    write: (text: string) => log(`${name} ${text.trimEnd()}`),
  });
  const object: object = Object.create(process, {
    env: { value: {} },
    argv: { get: () => ["node", "quorate", ...owner().args] },
    execArgv: { value: [] },
    execPath: { value: "node" },
    exitCode: { value: undefined, writable: true },
    getBuiltinModule: {
      value: (name: string) => (name === "node:http" ? HTTP : process.getBuiltinModule(name)),
    },
    memoryUsage: { value: Object.assign(() => MEMORY, { rss: () => MEMORY.rss }) },
    threadCpuUsage: { value: () => ({ user: 0, system: 0 }) },
    stdout: { value: output("stdout") },
    stderr: { value: output("stderr") },
    on: { value: events.on.bind(events) },
    once: { value: events.once.bind(events) },
    exit: { value: (code = 0) => end(() => owner().onExit(code)) },
    execve: {
      value: (_path: string, args: readonly string[]) =>
        end(() => owner().onRestart(args.slice(2))),
    },
  });
  return {
    object,
    onUncaught: (error) => events.emit("uncaughtException", error),
    onSignal: (name) => void events.emit(name, name),
    log,
    reset: () => {
      hasEnded = false;
      events.removeAllListeners();
    },
  };
}
