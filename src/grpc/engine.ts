/**
 * The state that all connections of one `GrpcServer` share: a clock, the deadlines of calls, and counters. The engine also
 * batches their output. Connections collect it during an iteration of the event loop, and the engine flushes them at the end of
 * that iteration.
 */
import type { Caller } from "../base/fair-queue.ts";
import { MemoryAccount } from "../base/memory-account.ts";
import { IterationClock } from "./clock.ts";
import { DeadlineWheel } from "./deadlines.ts";
import { Intake, type RequestLimits } from "./receive/intake.ts";
import type {
  CallObserver,
  HttpHandler,
  HttpStreams,
  Limits,
  OnTurnedAway,
  Router,
} from "./service.ts";

/** Read by the metrics. `connections` and `streams` are gauges, the rest are counters. */
export interface Counters {
  bytesReceived: number;
  bytesSent: number;
  connections: number;
  connectionsAccepted: number;
  connectionsRefused: number;
  streams: number;
  /** Connections that the server ended with an error, by a GOAWAY other than NO_ERROR. */
  connectionErrors: number;
  /** Connections and streams that the server ended because the client did not read its replies. */
  slowReaders: number;
}

export interface EngineOptions {
  readonly router: Router;
  /** Answers requests that are not gRPC; null answers them with 404. */
  readonly http: HttpHandler | null;
  /** Answers WebSockets, and requests whose body is read as it arrives. It takes precedence over `http`. */
  readonly streams?: HttpStreams | null;
  readonly limits: Limits;
  readonly observer: CallObserver | null;
  /** Called for a call of an unknown method, and for a connection that the server closes because of what its client has sent. */
  readonly onTurnedAway?: OnTurnedAway;
  /** If it is absent, clients may send requests at any time, and all calls begin at once. */
  readonly requestLimits?: RequestLimits;
  /** Counts unfinished requests if there are no `requestLimits`. By default, it has `Limits.heldBytesMax`. */
  readonly held?: MemoryAccount;
  /** Limits the responses that clients have not read. Several servers may share it. If it is absent, the server has its own. */
  readonly unsent?: MemoryAccount;
  /**
   * Runs the next step of sending large replies, when it is the connection's turn. If absent, each gets a step in every
   * iteration.
   */
  readonly onTurn?: (connection: Caller, step: () => void) => void;
  /**
   * Called with errors that handlers throw, and with errors of listeners. `where` is the path of the call, or the part that
   * failed.
   */
  readonly onError: (error: unknown, where: string) => void;
}

export interface Flushable {
  flush(): void;
}

/** Called at the end of an event-loop iteration, when no service is on the stack. */
export interface IterationEndListener {
  onIterationEnd(): void;
}

/** A connection with output that is not urgent. All connections share one timer for such output. */
export interface DelayedFlush {
  onDelayPassed(): void;
}

/** The delay of a `DelayedFlush`. */
const FLUSH_DELAY_MS = 1_000;
/**
 * A flush can cause new output, which is flushed in another round. After this many rounds, the rest waits for the next iteration.
 */
const FLUSH_ROUNDS_MAX = 4;

export class Engine {
  readonly options: EngineOptions;
  readonly limits: Limits;
  readonly unsent: MemoryAccount;
  readonly clock: IterationClock = new IterationClock();
  readonly deadlines: DeadlineWheel = new DeadlineWheel(this.clock);
  readonly counters: Counters = {
    bytesReceived: 0,
    bytesSent: 0,
    connections: 0,
    connectionsAccepted: 0,
    connectionsRefused: 0,
    streams: 0,
    connectionErrors: 0,
    slowReaders: 0,
  };
  readonly intake: Intake;
  /** What the connections have sent of their blocked streams in the current flush. */
  pumpedBytes = 0;
  /** The connections that have output to flush. */
  #dirty: Flushable[] = [];
  /** An empty array that takes the place of `#dirty` during a flush, so that a flush allocates none. */
  #spare: Flushable[] = [];
  #iterationEndListeners: IterationEndListener[] = [];
  #delayedFlushes: DelayedFlush[] = [];
  /** Flushes at the end of the iteration, unless `flush` is called earlier. */
  #immediate: NodeJS.Immediate | null = null;
  readonly #onImmediate = (): void => this.flush();

  readonly #runDelayedFlushes = (): void => {
    const delayed = this.#delayedFlushes;
    this.#delayedFlushes = [];
    for (const each of delayed) each.onDelayPassed();
  };

  constructor(options: EngineOptions) {
    this.options = options;
    this.limits = options.limits;
    this.intake = new Intake(
      options.requestLimits,
      options.held ?? new MemoryAccount(options.limits.heldBytesMax),
    );
    this.unsent = options.unsent ?? new MemoryAccount(options.limits.connectionQueueBytesMax / 2);
  }

  /** Flushes the connection at the end of the iteration. A connection calls this once per iteration. */
  markDirty(connection: Flushable): void {
    this.#dirty.push(connection);
    this.#schedule();
  }

  /** Calls `onIterationEnd` at the end of the iteration, before the output is flushed. */
  defer(listener: IterationEndListener): void {
    this.#iterationEndListeners.push(listener);
    this.#schedule();
  }

  /** Calls `onDelayPassed` within `FLUSH_DELAY_MS`. */
  flushLater(delayed: DelayedFlush): void {
    this.#delayedFlushes.push(delayed);
    if (this.#delayedFlushes.length === 1)
      setTimeout(this.#runDelayedFlushes, FLUSH_DELAY_MS).unref();
  }

  /** Sends all output, with one write for each connection. */
  flush(): void {
    // An immediate that finds nothing to do would still cost a round of the event loop.
    if (this.#immediate !== null) clearImmediate(this.#immediate);
    this.#immediate = null;
    this.pumpedBytes = 0;
    for (let round = 0; round < FLUSH_ROUNDS_MAX; round++) {
      if (this.#iterationEndListeners.length > 0) this.#callIterationEndListeners();
      const dirty = this.#dirty;
      if (dirty.length === 0) break;
      this.#dirty = this.#spare;
      for (const connection of dirty) connection.flush();
      dirty.length = 0;
      this.#spare = dirty;
    }
    // The clock keeps one reading for a whole iteration, so the next iteration needs a new one.
    this.clock.expire();
  }

  #callIterationEndListeners(): void {
    const listeners = this.#iterationEndListeners;
    this.#iterationEndListeners = [];
    for (const listener of listeners) {
      try {
        listener.onIterationEnd();
      } catch (error) {
        this.options.onError(error, "onClose");
      }
    }
  }

  #schedule(): void {
    this.#immediate ??= setImmediate(this.#onImmediate);
  }
}
