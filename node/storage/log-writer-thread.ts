/**
 * The thread that writes the log to descriptors opened with O_DSYNC, one request at a time. It does not use libuv's
 * pool, because a write queued there waits for all others.
 */
import { writeSync } from "node:fs";
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { collectGarbage } from "../../src/process/collect-garbage.ts";

/** Slots of the `Int32Array` that the event loop and the thread share. */
export const REQUEST = 0;
export const DONE = 1;
export const FD = 2;
export const SIZE = 3;
/** Offset of the first byte to write in the buffer. */
export const START = 4;
/** Number of the buffer. A new buffer is posted as a message before the first request that names it. */
export const BUFFER = 5;
/** 0 or a negative system error number. */
export const ERRNO = 6;
/** Byte at which two float64 values begin. */
export const FLOATS_BYTE = 32;
/** Slot of the offset in the file. */
export const OFFSET = 0;
/** Slot of the duration of the write in milliseconds, without the time between the threads. */
export const TOOK_MS = 1;
export const CONTROL_SIZE = 48;
/** Value of the slot FD that ends the thread. */
export const STOP = -1;

export interface LogWriterData {
  readonly logControl: SharedArrayBuffer;
  /** How often to poll for the next request before the thread sleeps. */
  readonly spins: number;
}

export interface BufferMessage {
  readonly number: number;
  /** Replaces the previous buffer with the same role. */
  readonly role: 0 | 1;
  readonly memory: SharedArrayBuffer;
}

interface SystemError extends Error {
  readonly errno?: number;
}

/** Reported for an error without a number, which would be a bug in this file, and after the thread has ended. */
export const EIO = -5;

function serve(control: Int32Array, floats: Float64Array, spins: number): void {
  // Collects the garbage of the start now. The thread creates no more, so the collector would never run.
  collectGarbage();
  parentPort?.postMessage("ready");
  let seen = 0;
  const numbers: [number, number] = [-1, -1];
  const buffers: [Uint8Array, Uint8Array] = [new Uint8Array(0), new Uint8Array(0)];
  for (;;) {
    for (let i = 0; i < spins && Atomics.load(control, REQUEST) === seen; i++);
    Atomics.wait(control, REQUEST, seen);
    const request = Atomics.load(control, REQUEST);
    if (request === seen) continue;
    seen = request;
    const fd = control[FD] ?? STOP;
    if (fd === STOP) return;
    const wanted = control[BUFFER] ?? -1;
    while (numbers[0] !== wanted && numbers[1] !== wanted) {
      const posted = receive();
      if (posted === null) break;
      buffers[posted.role] = new Uint8Array(posted.memory);
      numbers[posted.role] = posted.number;
    }
    const buffer = buffers[numbers[0] === wanted ? 0 : 1];
    const startedMs = performance.now();
    control[ERRNO] = writeAll(fd, buffer, control, floats[OFFSET] ?? 0);
    floats[TOOK_MS] = performance.now() - startedMs;
    Atomics.store(control, DONE, seen);
    Atomics.notify(control, DONE);
  }
}

function receive(): BufferMessage | null {
  if (parentPort === null) return null;
  const received = receiveMessageOnPort(parentPort);
  return received === undefined ? null : (received.message as BufferMessage);
}

function writeAll(fd: number, buffer: Uint8Array, control: Int32Array, offset: number): number {
  const start = control[START] ?? 0;
  const size = control[SIZE] ?? 0;
  if (start + size > buffer.length) return EIO;
  return writeDurably(fd, buffer, start, size, offset);
}

/**
 * Writes `size` bytes of `buffer`, from `start` on, at `offset` of the file. Returns 0 or a negative system error
 * number.
 */
export function writeDurably(
  fd: number,
  buffer: Uint8Array,
  start: number,
  size: number,
  offset: number,
): number {
  try {
    for (let done = 0; done < size;) {
      done += writeSync(fd, buffer, start + done, size - done, offset + done);
    }
    return 0;
  } catch (error) {
    return (error as SystemError).errno ?? EIO;
  }
}

/** The event loop imports this file for the slots. Only a thread with a control block serves requests. */
function hasControlBlock(data: unknown): data is LogWriterData {
  return typeof data === "object" && data !== null && "logControl" in data;
}

if (hasControlBlock(workerData)) {
  const { logControl, spins } = workerData;
  serve(new Int32Array(logControl, 0, 7), new Float64Array(logControl, FLOATS_BYTE, 2), spins);
}
