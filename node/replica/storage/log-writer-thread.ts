/**
 * The thread that writes the log, one request at a time, to descriptors that were opened with O_DSYNC. The log does not use
 * libuv's thread pool, because a write would wait there for all the work that was queued before it.
 *
 * The event loop (`log-thread.ts`) sends its requests through a control block in shared memory, which has seven 32-bit integers
 * and then two 64-bit floats. The bytes to write are in one of two shared buffers. One is the buffer in which the log builds its
 * batches, and the other receives a copy of any other bytes. Either can be replaced, so each buffer gets a new number, by which
 * requests name it.
 */
import { writeSync } from "node:fs";
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";

/**
 * Indexes of the control block's integers. The event loop fills in a request, and then stores the request's number in REQUEST.
 * The thread stores the same number in DONE after the write. FD and SIZE have the file descriptor and the number of bytes to
 * write.
 */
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
/** The byte of the control block at which its floats begin. OFFSET and TOOK_MS are indexes of those floats. */
export const FLOATS_BYTE = 32;
/** The offset in the file at which to write. */
export const OFFSET = 0;
/** The write's duration in milliseconds, without the time to pass the request and the result between the threads. */
export const TOOK_MS = 1;
/** Size of the control block in bytes. */
export const CONTROL_SIZE = 48;
/** The value of FD that ends the thread. */
export const STOP = -1;

export interface LogWriterData {
  readonly logControl: SharedArrayBuffer;
  /** How many times to poll for the next request before the thread sleeps. */
  readonly spins: number;
}

export interface BufferMessage {
  readonly number: number;
  /** The buffer replaces the previous one with the same role: 0 for batches, 1 for copies of other memory. */
  readonly role: 0 | 1;
  readonly memory: SharedArrayBuffer;
}

interface SystemError extends Error {
  readonly errno?: number;
}

/** Reported for an error without a number, which would be a bug in this file, and after the thread has ended. */
export const EIO = -5;

function serve(control: Int32Array, floats: Float64Array, spins: number): void {
  parentPort?.postMessage("ready");
  let lastRequest = 0;
  // The number and the memory of the current buffer, by role. -1 means that no buffer has arrived yet.
  const bufferNumbers: [number, number] = [-1, -1];
  const buffers: [Uint8Array, Uint8Array] = [new Uint8Array(0), new Uint8Array(0)];
  for (;;) {
    // Polls for a while, and then sleeps until the next request arrives.
    for (let i = 0; i < spins && Atomics.load(control, REQUEST) === lastRequest; i++);
    Atomics.wait(control, REQUEST, lastRequest);
    const request = Atomics.load(control, REQUEST);
    if (request === lastRequest) continue;
    lastRequest = request;
    const fd = control[FD] ?? STOP;
    if (fd === STOP) return;
    const wantedNumber = control[BUFFER] ?? -1;
    // If the request names a new buffer, the message with that buffer is already waiting.
    while (bufferNumbers[0] !== wantedNumber && bufferNumbers[1] !== wantedNumber) {
      const posted = receiveBuffer();
      if (posted === null) break;
      buffers[posted.role] = new Uint8Array(posted.memory);
      bufferNumbers[posted.role] = posted.number;
    }
    const buffer = buffers[bufferNumbers[0] === wantedNumber ? 0 : 1];
    const startedMs = performance.now();
    control[ERRNO] = writeRequested(fd, buffer, control, floats[OFFSET] ?? 0);
    floats[TOOK_MS] = performance.now() - startedMs;
    Atomics.store(control, DONE, lastRequest);
    Atomics.notify(control, DONE);
  }
}

function receiveBuffer(): BufferMessage | null {
  if (parentPort === null) return null;
  const received = receiveMessageOnPort(parentPort);
  return received === undefined ? null : (received.message as BufferMessage);
}

/** Writes the part of `buffer` that the current request names. Returns 0 or a negative system error number. */
function writeRequested(
  fd: number,
  buffer: Uint8Array,
  control: Int32Array,
  offset: number,
): number {
  const start = control[START] ?? 0;
  const size = control[SIZE] ?? 0;
  if (start + size > buffer.length) return EIO;
  return writeDurably(fd, buffer, start, size, offset);
}

/**
 * Writes `size` bytes of `buffer`, from `start` on, at `offset` of the file. The write is durable if `fd` was opened with
 * O_DSYNC. Returns 0 or a negative system error number.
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

/** Whether this is the log's thread, which gets the shared control block. The event loop imports this file too, for the slots. */
function hasControlBlock(data: unknown): data is LogWriterData {
  return typeof data === "object" && data !== null && "logControl" in data;
}

if (hasControlBlock(workerData)) {
  const { logControl, spins } = workerData;
  serve(new Int32Array(logControl, 0, 7), new Float64Array(logControl, FLOATS_BYTE, 2), spins);
}
