/**
 * gRPC calls between simulated machines. They reach the member's services behind its HTTP/2 server, through the same router and
 * checks. Only Raft's own streams between members pass the HTTP/2 code, over simulated sockets.
 */
import type { LocalCalls, LocalStream } from "../../../../node/server/rpc/local-call.ts";
import type { Machine } from "./machine.ts";
import type { PipeEnd, PipeUser } from "./network.ts";

/** The ports of calls lie this much above the ports in the members' URLs. */
const PORT_OFFSET = 10_000;
const CANCELLED = 1;
const UNAVAILABLE = 14;
/** How long a machine that cannot be reached is tried. A request has its own timeout. */
const CONNECT_MS_MAX = 3_000;
/** HTTP/2's initial flow-control window. */
export const WINDOW_BYTES: number = 64 * 1024;

/** The first payload of a call. `message` is null for a stream. */
interface Opening {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly message: Uint8Array | null;
  /** Whether the client reports what it has read. All that exceeds the window then counts as queued at the member. */
  readonly hasWindow?: boolean;
}

/** Later payloads from the client: a message, a number of bytes that it has read, or null for the end of its side. */
type Upload = Uint8Array | number | null;

/** The first one of a stream has neither: it tells that the member can be reached. */
interface Download {
  readonly message: Uint8Array | null;
  readonly end: { readonly code: string; readonly text: string } | null;
}

export interface CallListener {
  onMessage(message: Uint8Array): void;
  /** `code` is `ok`, or the name of the error. */
  onEnd(code: string, text: string): void;
}

export interface OutgoingCall {
  write(message: Uint8Array): void;
  halfClose(): void;
  /** Holds back the responses until `resume`. A lost connection is still reported at once. */
  pause(): void;
  resume(): void;
  cancel(): void;
}

interface Failure {
  readonly code?: string;
  readonly message?: string;
}

/** Answers the calls to one port with the services behind `calls`. */
export function serveCalls(machine: Machine, port: number, calls: LocalCalls): void {
  const accept = (end: PipeEnd): PipeUser => new Incoming(machine, end, calls);
  machine.world.network.listen(machine, port + PORT_OFFSET, accept);
}

class Incoming implements PipeUser {
  readonly #machine: Machine;
  readonly #end: PipeEnd;
  readonly #calls: LocalCalls;
  readonly #abort = new AbortController();
  #stream: LocalStream | null = null;
  #isOpen = false;
  #windowBytes = Infinity;
  #queuedBytes = 0;

  constructor(machine: Machine, end: PipeEnd, calls: LocalCalls) {
    this.#machine = machine;
    this.#end = end;
    this.#calls = calls;
  }

  onReceive(payload: unknown): void {
    if (!this.#isOpen) {
      this.#isOpen = true;
      this.#begin(payload as Opening);
      return;
    }
    const upload = payload as Upload;
    if (upload === null) this.#stream?.halfClose();
    else if (typeof upload === "number") {
      this.#windowBytes += upload;
      this.#drain();
    } else this.#stream?.write(upload);
  }

  onClose(): void {
    this.#abort.abort(new Error("the client has gone"));
    this.#stream?.cancel(CANCELLED);
  }

  #begin({ path, headers, message, hasWindow }: Opening): void {
    if (hasWindow === true) this.#windowBytes = WINDOW_BYTES;
    const remoteAddress = this.#end.remote;
    // Each call has its own connection, so a GOAWAY has no effect. But a member ends streams only if it can send one.
    const caller = {
      header: (name: string) => headers[name],
      remoteAddress,
      certificate: null,
      reconnect: () => true,
    };
    if (message === null) {
      this.#end.send({ message: null, end: null });
      this.#stream = this.#calls.openStream(caller, path, {
        onMessage: (reply) => {
          this.#end.send({ message: reply, end: null });
          this.#onSent(reply.length);
        },
        onEnd: (status, text) => this.#finish(null, status === 0 ? "ok" : String(status), text),
      });
      return;
    }
    this.#calls.unaryBytes(caller, path, message, this.#abort.signal).then(
      (reply) => this.#finish(reply, "ok", ""),
      (error: Failure) => this.#finish(null, error.code ?? "internal", error.message ?? ""),
    );
  }

  /** The member may send more once the client has read this much. */
  #onSent(bytes: number): void {
    const consume = (): void => {
      this.#queuedBytes += bytes;
      this.#drain();
    };
    const { readMs } = this.#machine.world.network;
    if (readMs === 0) queueMicrotask(consume);
    else this.#machine.after(readMs, consume);
  }

  #drain(): void {
    const bytes = Math.min(this.#queuedBytes, this.#windowBytes);
    this.#queuedBytes -= bytes;
    this.#windowBytes -= bytes;
    this.#stream?.consumed(bytes);
  }

  #finish(message: Uint8Array | null, code: string, text: string): void {
    const last: Download = { message, end: { code, text } };
    this.#end.finish(last);
  }
}

/** Opens a call to the service at `address:port`. `request` is null for a stream. */
export function openCall(
  machine: Machine,
  to: { readonly address: string; readonly port: number },
  opening: Opening,
  listener: CallListener,
): OutgoingCall {
  let isOver = false;
  const finish = (code: string, text: string): void => {
    if (isOver) return;
    isOver = true;
    if (late !== null) late.isCanceled = true;
    listener.onEnd(code, text);
  };
  const refuse = (): void => finish("refused", "no connection");
  const unread: Download[] = [];
  let isPaused = false;
  let readBytes = 0;
  const takeNext = (): Download | undefined => (isPaused || isOver ? undefined : unread.shift());
  const read = (): void => {
    for (let next = takeNext(); next !== undefined; next = takeNext()) {
      readBytes += next.message?.length ?? 0;
      if (next.message !== null) listener.onMessage(next.message);
      if (next.end !== null) finish(next.end.code, next.end.text);
    }
    if (opening.hasWindow !== true || readBytes < WINDOW_BYTES / 2) return;
    end.send(readBytes);
    readBytes = 0;
  };
  const user: PipeUser = {
    onReceive: (payload) => {
      if (late !== null) late.isCanceled = true;
      unread.push(payload as Download);
      read();
    },
    onClose: () => {
      if (unread.at(-1)?.end == null) finish(String(UNAVAILABLE), "the connection was lost");
    },
  };
  const { address, port } = to;
  const end = machine.world.network.open(
    machine,
    { address, port: port + PORT_OFFSET },
    opening,
    user,
    refuse,
  );
  const late = opening.message === null ? machine.after(CONNECT_MS_MAX, refuse) : null;
  return {
    write: (message) => end.send(Uint8Array.from(message)),
    halfClose: () => end.send(null),
    pause: () => (isPaused = true),
    resume: () => {
      if (!isPaused) return;
      isPaused = false;
      read();
    },
    cancel: () => {
      isOver = true;
      if (late !== null) late.isCanceled = true;
      end.close();
    },
  };
}
