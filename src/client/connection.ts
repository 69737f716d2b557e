/**
 * One connection to a member, and its streams. A member that hangs keeps its connections open. So if nothing was received for a
 * while, the client sends a health check (a "probe"), which any live member answers.
 *
 * A probe also gets no answer if the connection has as many streams as the member or a proxy allows, because it waits for a free
 * one. grpc-js does not report that. So the client makes room and asks again before it gives up the other streams. In both
 * cases, new calls need another connection.
 */
import { type Client, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { Health } from "../api/gen/methods.ts";
import { type Cancelable, cancelCall } from "./cancel.ts";

export interface MonitoredStream {
  /** Called when something was received on the stream. */
  heard(): void;
  ended(): void;
}

interface Timeouts {
  readonly probeTimeoutMs: number;
  readonly silenceMs: number;
}

interface Handlers {
  /** Called when a probe has got no answer. */
  readonly onUnanswered: () => void;
  readonly onClosed: () => void;
}

export class Connection {
  readonly client: Client;
  readonly #timeouts: Timeouts;
  readonly #handlers: Handlers;
  /** The open streams, the oldest first. */
  readonly #streams = new Set<Cancelable>();
  /** The streams on which nothing was received yet. They may be waiting behind a limit. */
  readonly #unheard = new Set<Cancelable>();
  #heardAtMs = Number.NEGATIVE_INFINITY;
  #probing: Promise<boolean> | null = null;
  #healthTimer: NodeJS.Timeout | undefined;
  #isRetired = false;
  #isClosed = false;

  constructor(client: Client, timeouts: Timeouts, handlers: Handlers) {
    this.client = client;
    this.#timeouts = timeouts;
    this.#handlers = handlers;
  }

  /** The time since anything was received. */
  get silentMs(): number {
    return performance.now() - this.#heardAtMs;
  }

  heard(): void {
    this.#heardAtMs = performance.now();
  }

  /** Sends a health check, and returns whether it was answered in time. Concurrent calls get the same promise. */
  probe(): Promise<boolean> {
    this.#probing ??= this.#isAnswering().then((isAnswering) => {
      this.#probing = null;
      if (isAnswering || this.#isClosed) return isAnswering;
      this.#handlers.onUnanswered();
      void this.#makeRoomOrClose();
      return false;
    });
    return this.#probing;
  }

  /** Adds a stream, which is canceled if the member hangs. */
  monitor(stream: Cancelable): MonitoredStream {
    const { silenceMs } = this.#timeouts;
    if (this.#streams.size === 0) {
      this.#healthTimer = setInterval(() => {
        if (this.silentMs >= silenceMs || this.#unheard.size > 0) void this.probe();
      }, silenceMs).unref();
    }
    this.#streams.add(stream);
    this.#unheard.add(stream);
    return {
      heard: () => {
        this.#unheard.delete(stream);
        this.heard();
      },
      ended: () => this.#remove(stream),
    };
  }

  /** Closes the connection when its last stream has ended. */
  retire(): void {
    this.#isRetired = true;
    if (this.#streams.size === 0) this.close();
  }

  /** Cancels all streams. Current unary calls may finish. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const stream of Array.from(this.#streams)) this.#cancel(stream);
    this.client.close();
    this.#handlers.onClosed();
  }

  #cancel(stream: Cancelable): void {
    cancelCall(stream);
    this.#remove(stream);
  }

  #remove(stream: Cancelable): void {
    this.#unheard.delete(stream);
    this.#streams.delete(stream);
    if (this.#streams.size > 0) return;
    clearInterval(this.#healthTimer);
    if (this.#isRetired) this.close();
  }

  /** Cancels the streams that may be waiting, and the newest that is not. If a probe still gets no answer, the member hangs. */
  async #makeRoomOrClose(): Promise<void> {
    for (const stream of Array.from(this.#unheard)) this.#cancel(stream);
    const newest = Array.from(this.#streams).at(-1);
    if (newest !== undefined) this.#cancel(newest);
    if (!(await this.#isAnswering())) this.close();
  }

  #isAnswering(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    return new Promise((resolve) => {
      sendHealthCheck(this.client, Date.now() + this.#timeouts.probeTimeoutMs, (error) => {
        const isAnswered = error === null || !UNANSWERED.has(error.code);
        if (isAnswered) this.heard();
        resolve(isAnswered);
      });
    });
  }
}

/** Status codes of a health check that no member has answered. */
const UNANSWERED: ReadonlySet<number> = new Set([
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.CANCELLED,
]);

/** Sends a health check. A live member answers it without a leader and without authentication. */
export function sendHealthCheck(
  client: Client,
  deadline: number,
  onEnd: (error: ServiceError | null) => void,
): void {
  client.makeUnaryRequest(
    Health.check.path,
    () => Buffer.alloc(0),
    () => null,
    null,
    new Metadata(),
    { deadline },
    onEnd,
  );
}
