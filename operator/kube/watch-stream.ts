/** Reads the body of a watch on the Kubernetes API server, which has one JSON document per line. */
import type { Readable } from "node:stream";
import type { KubeObject, WatchEvent } from "./api.ts";
import { KubeError } from "./api.ts";
import { errorOf, isStatus } from "./status.ts";
import { unreachableError } from "./transport.ts";

const NEWLINE = 0x0a;
/** An object is at most a few MiB in etcd, and its JSON a few times that. */
const LINE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Yields the events of a watch. Ends when the server closes the body, when `signal` is aborted, or after `silenceMs` without a
 * byte. Such silence is not an error: the connection may be dead, but the server may also have nothing to say. Throws the error
 * that the server sends in the stream. Always destroys the body.
 */
export async function* watchEvents(
  body: Readable,
  silenceMs: number,
  signal: AbortSignal,
): AsyncGenerator<WatchEvent> {
  let hasTimedOut = false;
  const timer = setTimeout(() => {
    hasTimedOut = true;
    body.destroy();
  }, silenceMs);
  const abort = (): void => void body.destroy();
  signal.addEventListener("abort", abort, { once: true });
  if (signal.aborted) abort();
  try {
    for await (const line of linesOf(body, () => timer.refresh())) yield eventOf(line);
  } catch (thrown) {
    if (signal.aborted) return;
    if (!hasTimedOut) throw unreachableError(thrown);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
    body.destroy();
  }
}

/** Yields the lines of the body without their newlines. An incomplete last line is dropped. */
async function* linesOf(body: Readable, onBytes: () => void): AsyncGenerator<string> {
  // The beginning of the current line, from earlier chunks.
  let lineParts: Buffer[] = [];
  let linePartsBytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    onBytes();
    let from = 0;
    for (;;) {
      const end = chunk.indexOf(NEWLINE, from);
      if (end < 0) break;
      const line = Buffer.concat([...lineParts, chunk.subarray(from, end)]).toString();
      lineParts = [];
      linePartsBytes = 0;
      from = end + 1;
      if (line.trim() !== "") yield line;
    }
    if (from === chunk.length) continue;
    lineParts.push(chunk.subarray(from));
    linePartsBytes += chunk.length - from;
    if (linePartsBytes > LINE_BYTES_MAX) {
      throw new KubeError("internal", `a line of a watch is longer than ${LINE_BYTES_MAX} bytes`);
    }
  }
}

function eventOf(line: string): WatchEvent {
  const { type, object } = parse(line);
  switch (type) {
    case "ADDED":
    case "MODIFIED":
    case "DELETED":
      return { type, object: withoutManagedFields(object as KubeObject) };
    case "BOOKMARK": {
      const resourceVersion = (object as KubeObject).metadata.resourceVersion ?? "";
      return { type, resourceVersion };
    }
    case "ERROR":
      throw errorOf((isStatus(object) ? object.code : undefined) ?? 500, object, null);
    default:
      throw new KubeError("internal", `unknown event type "${String(type)}" in a watch`);
  }
}

function parse(line: string): { type: unknown; object: unknown } {
  try {
    const value = JSON.parse(line) as { type?: unknown; object?: unknown } | null;
    return { type: value?.type, object: value?.object };
  } catch (thrown) {
    throw new KubeError("internal", "a line of a watch is not valid JSON", { cause: thrown });
  }
}

/**
 * Removes the managed fields from the object, because they are as large as the rest of it and the operator rarely reads them. The
 * API server keeps an object's managed fields if an update omits them.
 */
export function withoutManagedFields<T extends KubeObject>(object: T): T {
  Reflect.deleteProperty(object.metadata, "managedFields");
  return object;
}
