/**
 * Hashes and compares passwords with bcrypt. Each takes about 60 ms by design, so they run in threads instead of
 * blocking the event loop. Passwords are never written to disk.
 *
 * Clients take turns. Within a client, such as a host with several services, the users that log in take turns. One comparison
 * answers all waiting logins of a client that have the same user and password.
 */
import { isDeepStrictEqual } from "node:util";
import { Worker } from "node:worker_threads";
import { THREAD_FLAGS, threadScript } from "../../../src/base/thread-script.ts";
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import {
  type Caller,
  clientOf,
  FairQueue,
  type Share,
  UPKEEP,
} from "../../../src/base/fair-queue.ts";
import type { PasswordAnswer, PasswordTask } from "./password-worker.ts";

/** Limits how much of the machine a burst of logins may use. */
const THREADS = 2;
/** While this many requests wait, those of the heaviest client are rejected. That is about 30 s of work. */
const WAITING_MAX = 1_000;
/** A thread ends after this long without a task. */
const IDLE_MS = 10_000;
/** bcrypt ignores the bytes of a password beyond this length. */
const PASSWORD_BYTES_MAX = 72;

/** The call that wants a result. If it ends while its task waits for a thread, the task is dropped. */
export interface PasswordCaller extends Caller {
  readonly ended: boolean;
}

interface PendingTask {
  readonly caller: PasswordCaller | undefined;
  /** Identifies the client and the user that logs in. Null if the task is not a login. */
  readonly login: string | null;
  readonly task: PasswordTask;
  readonly resolve: (answer: string) => void;
  readonly reject: (error: unknown) => void;
}

interface Thread {
  readonly worker: Worker;
  /** The task that the thread works on; null while it is idle. */
  current: PendingTask | null;
  idleTimer: NodeJS.Timeout | null;
}

export class Passwords {
  readonly #cost: number;
  readonly #threads = new Set<Thread>();
  readonly #waiting = new FairQueue<PendingTask>();

  /** `cost` is bcrypt's cost factor. Each increase by one doubles the time that a hash takes. */
  constructor(cost: number) {
    this.#cost = cost;
  }

  /**
   * Returns a hash of the password. If `current` already is a hash of this password with the same cost, returns `current`. A new
   * hash would have a new salt, so it would count as a change of the password and end the user's streams. Rejects with etcd's
   * error if the password is too long, or if too many requests wait.
   */
  async hash(
    password: string,
    current: string | null = null,
    caller?: PasswordCaller,
  ): Promise<string> {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) {
      throw new QuorateError("unknown", API_ERRORS.passwordTooLong.text);
    }
    // A bcrypt hash has the form `$2a$COST$…`.
    const hasSameCost = current !== null && Number(current.split("$")[2]) === this.#cost;
    if (hasSameCost && (await this.matches(password, current, caller))) return current;
    return await this.#run({ kind: "hash", password, cost: this.#cost }, caller, null);
  }

  /**
   * Returns whether the password matches the hash. If `hash` is null, returns false, but takes as long as a real comparison, so
   * that the response time does not reveal which users exist. For a login, `user` is the name that the caller has given.
   */
  async matches(
    password: string,
    hash: string | null,
    caller?: PasswordCaller,
    user?: string,
  ): Promise<boolean> {
    const login = user === undefined ? null : JSON.stringify([clientOf(caller ?? UPKEEP), user]);
    if (hash === null) {
      await this.#run({ kind: "hash", password, cost: this.#cost }, caller, login);
      return false;
    }
    return (await this.#run({ kind: "compare", password, hash }, caller, login)) === "true";
  }

  heaviest(): Share | null {
    return this.#waiting.heaviest();
  }

  /** Ends the threads. Waiting requests fail with "server stopped". */
  close(): void {
    const stopped = new QuorateError(API_ERRORS.stopped.code, API_ERRORS.stopped.text);
    for (const { reject } of this.#waiting.remove(() => true)) reject(stopped);
    for (const thread of this.#threads) {
      thread.current?.reject(stopped);
      this.#end(thread);
    }
  }

  #run(
    task: PasswordTask,
    caller: PasswordCaller | undefined,
    login: string | null,
  ): Promise<string> {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const pending = { caller, login, task, resolve, reject };
    const from = caller ?? UPKEEP;
    const lane = login ?? from.remoteAddress;
    if (this.#waiting.size >= WAITING_MAX) this.#dropAbandoned();
    if (this.#waiting.size >= WAITING_MAX) {
      const { code, text } = API_ERRORS.tooManyRequests;
      const evicted = this.#waiting.evictFor(from, 1, lane);
      (evicted ?? pending).reject(new QuorateError(code, text));
      if (evicted === undefined) return promise;
    }
    this.#waiting.push(from, pending, 1, lane);
    this.#assign();
    return promise;
  }

  #dropAbandoned(): void {
    for (const { reject } of this.#waiting.remove(({ caller }) => caller?.ended === true))
      reject(new QuorateError("cancelled", "the call has ended"));
  }

  /** Hands the waiting tasks to idle threads, and starts further threads up to `THREADS`. */
  #assign(): void {
    while (this.#waiting.size > 0) {
      const free = [...this.#threads].find((thread) => thread.current === null);
      if (free === undefined && this.#threads.size >= THREADS) return;
      const thread = free ?? this.#start();
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (thread.idleTimer !== null) clearTimeout(thread.idleTimer);
      thread.idleTimer = null;
      thread.current = next;
      // Only a busy thread keeps the process alive.
      thread.worker.ref();
      thread.worker.postMessage(next.task);
    }
  }

  #start(): Thread {
    const script = threadScript(import.meta.url, "password-worker");
    const worker = new Worker(script, { name: "quorate-password", execArgv: THREAD_FLAGS });
    const thread: Thread = { worker, current: null, idleTimer: null };
    this.#threads.add(thread);
    worker.on("message", (answer: PasswordAnswer) => this.#onAnswer(thread, answer));
    worker.on("error", (error) => {
      thread.current?.reject(new QuorateError("internal", "could not check the password", error));
      this.#end(thread);
      this.#assign();
    });
    return thread;
  }

  #onAnswer(thread: Thread, answer: PasswordAnswer): void {
    const { current } = thread;
    thread.current = null;
    this.#dropAbandoned();
    if (current !== null && answer.kind === "done") {
      const repeats = this.#waiting.remove((other) => isSameLogin(current, other));
      for (const { resolve } of [current, ...repeats]) resolve(answer.answer);
    } else current?.reject(new QuorateError("internal", "could not check the password"));
    this.#assign();
    if (thread.current !== null) return;
    thread.worker.unref();
    thread.idleTimer = setTimeout(() => this.#end(thread), IDLE_MS);
    thread.idleTimer.unref();
  }

  #end(thread: Thread): void {
    this.#threads.delete(thread);
    if (thread.idleTimer !== null) clearTimeout(thread.idleTimer);
    void thread.worker.terminate();
  }
}

function isSameLogin(a: PendingTask, b: PendingTask): boolean {
  return a.login !== null && a.login === b.login && isDeepStrictEqual(a.task, b.task);
}
