/**
 * Starts the threads that accept connections and read and write their sockets. The main thread, here called "the event loop",
 * then spends no time on system calls and TLS for these sockets. Each thread listens on every address: the kernel distributes the
 * connections.
 *
 * An `Order`, such as to listen, goes to a thread by `postMessage` and is answered. Everything about connections travels as
 * records through two ring buffers in shared memory.
 */
import type { SecureContextOptions, TlsOptions } from "node:tls";
import { deserialize } from "node:v8";
import { Worker } from "node:worker_threads";
import { threadScript } from "../../base/thread-script.ts";
import { AssertionError } from "../../base/assert.ts";
import { listenShared, type TcpAddress } from "../accept.ts";
import type { Limits } from "../service.ts";
import { createRing, RingReceiver, RingSender } from "./byte-ring.ts";
import { type Answer, Kind, type Opening, type Order, type Rejection } from "./protocol.ts";
import type { ThreadData } from "./network-thread.ts";
import { ThreadSocket } from "./thread-socket.ts";

/** What a listener does with its connections. */
export interface ThreadListener {
  readonly tls: { readonly options: TlsOptions; readonly allowPlaintext: boolean } | null;
  readonly onSocket: (socket: ThreadSocket) => void;
  /** A TLS handshake has failed. */
  readonly onRejected: (remoteAddress: string, reason: string) => void;
}

export interface NetworkThreadsOptions {
  readonly count: number;
  /** `connectionsMax` counts the sockets of all threads together. */
  readonly limits: Limits;
  /** `onAccepted` is called for each socket that a thread has accepted, and `onReleased` with the number that have closed. */
  readonly onAccepted: () => void;
  readonly onReleased: (count: number) => void;
  /** A connection was refused, because there were `connectionsMax`. */
  readonly onRefused: () => void;
  /** A thread could not accept a connection; or it has ended by itself, which is a bug in Quorate. */
  readonly onError: (error: unknown) => void;
}

export class NetworkThreads {
  readonly #threads: readonly NetworkThread[];
  readonly #listeners: ThreadListener[] = [];
  readonly #onError: (error: unknown) => void;

  constructor(options: NetworkThreadsOptions) {
    this.#onError = options.onError;
    // One int32, in which all threads count their open sockets.
    const socketCounter = new SharedArrayBuffer(4);
    this.#threads = Array.from(
      { length: options.count },
      (_, index) => new NetworkThread(index, socketCounter, this.#listeners, options),
    );
  }

  /** Listens on one more address. Resolves with the port, or with null if the system does not allow it: see `listenShared`. */
  async listen(wanted: TcpAddress, listener: ThreadListener): Promise<number | null> {
    this.#listeners.push(listener);
    const listenerIndex = this.#listeners.length - 1;
    const { options = null, allowPlaintext = false } = listener.tls ?? {};
    const tls = options === null ? null : { options, allowPlaintext };
    return await listenShared(wanted, async (address) => {
      await this.#order({ kind: "listen", listener: listenerIndex, at: address, tls });
    });
  }

  /** Uses new certificates for all further handshakes. */
  setCertificates(options: SecureContextOptions): void {
    this.#order({ kind: "certificates", options }).catch(this.#onError);
  }

  /** Stops listening. Open connections stay. */
  closeListeners(): void {
    this.#order({ kind: "close" }).catch(this.#onError);
  }

  /** Ends the threads, after everything that was written to their sockets. */
  async stop(): Promise<void> {
    await Promise.all(this.#threads.map(async (thread) => await thread.stop()));
  }

  async #order(order: Order): Promise<void> {
    await Promise.all(this.#threads.map(async (thread) => await thread.order(order)));
  }
}

/** The event loop's side of one thread, whose code is in `network-thread.ts`. */
class NetworkThread {
  readonly #worker: Worker;
  readonly #toThread: RingSender;
  readonly #fromThread: RingReceiver;
  readonly #listeners: readonly ThreadListener[];
  readonly #options: NetworkThreadsOptions;
  readonly #sockets: Map<number, ThreadSocket> = new Map();
  /** Callbacks that wait for the thread's answers to orders, oldest first. */
  readonly #answers: ((answer: Answer) => void)[] = [];
  /** Number of the thread's open sockets, including those whose protocol is not known yet. */
  #openSocketCount = 0;
  #isPublishScheduled = false;
  #stopped = false;
  readonly #ended: Promise<void>;
  /** Makes the records sent so far visible to the thread. Waits for a microtask, so that several records share one wake-up. */
  readonly #publish = (): void => {
    if (this.#isPublishScheduled) return;
    this.#isPublishScheduled = true;
    queueMicrotask(() => {
      this.#isPublishScheduled = false;
      this.#toThread.publish();
    });
  };

  constructor(
    index: number,
    socketCounter: SharedArrayBuffer,
    listeners: readonly ThreadListener[],
    options: NetworkThreadsOptions,
  ) {
    const toThread = createRing();
    const toLoop = createRing();
    const workerData: ThreadData = {
      networkThread: { toThread, toLoop, sockets: socketCounter, limits: options.limits },
    };
    const script = threadScript(import.meta.url, "network-thread");
    // The flags of this process may not suit a thread: `--eval` with `--input-type` ends it.
    this.#worker = new Worker(script, { workerData, name: `quorate-net-${index}`, execArgv: [] });
    this.#toThread = new RingSender(toThread, () => {});
    this.#fromThread = new RingReceiver(toLoop, (kind, connection, payload) =>
      this.#onRecord(kind, connection, payload),
    );
    this.#listeners = listeners;
    this.#options = options;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#ended = promise;
    this.#worker.on("message", (answer: Answer) => this.#answers.shift()?.(answer));
    this.#worker.on("error", (error) => options.onError(error));
    this.#worker.on("exit", () => {
      if (!this.#stopped) options.onError(new AssertionError("a network thread must not end"));
      for (const socket of this.#sockets.values()) socket.onClosed();
      options.onReleased(this.#openSocketCount);
      this.#openSocketCount = 0;
      resolve();
    });
    // What a connection's handler throws ends the process, as it does without threads.
    void this.#fromThread.run();
  }

  async order(order: Order): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    this.#answers.push(resolve);
    this.#worker.postMessage(order);
    const answer = await promise;
    if (answer !== null) throw Object.assign(new Error(answer.message), { code: answer.code });
  }

  async stop(): Promise<void> {
    if (!this.#stopped) {
      this.#stopped = true;
      this.#toThread.send(Kind.stop, 0);
      this.#toThread.publish();
    }
    await this.#ended;
    this.#fromThread.stop();
  }

  /** Handles a record from the thread. `Kind` in `protocol.ts` says what each kind means. */
  #onRecord(kind: number, connection: number, payload: Buffer): void {
    // Copy `payload` first. It is only borrowed, and the buffers in a deserialized certificate would be views of it.
    if (kind === Kind.open)
      this.#onOpened(connection, deserialize(Buffer.from(payload)) as Opening);
    else if (kind === Kind.accepted) {
      this.#openSocketCount++;
      this.#options.onAccepted();
    } else if (kind === Kind.released) {
      this.#openSocketCount--;
      this.#options.onReleased(1);
    } else if (kind === Kind.refused) this.#options.onRefused();
    else if (kind === Kind.failed) this.#options.onError(new Error(payload.toString()));
    else if (kind === Kind.rejected) {
      const { listener, remoteAddress, reason } = deserialize(payload) as Rejection;
      this.#listeners[listener]?.onRejected(remoteAddress, reason);
    } else {
      const socket = this.#sockets.get(connection);
      if (socket === undefined) return;
      if (kind === Kind.data) socket.onData(payload);
      else if (kind === Kind.taken) socket.onTaken(payload.readInt32LE());
      // From the thread, `end` confirms that everything was sent and that our half of the connection is closed.
      else if (kind === Kind.end) socket.onSent();
      else if (kind === Kind.halfClosed) socket.onHalfClosed();
      else {
        // The remaining kind is `closed`.
        this.#sockets.delete(connection);
        socket.onClosed();
      }
    }
  }

  #onOpened(connection: number, opening: Opening): void {
    const socket = new ThreadSocket(connection, opening, this.#toThread, this.#publish);
    this.#sockets.set(connection, socket);
    this.#listeners[opening.listener]?.onSocket(socket);
  }
}
