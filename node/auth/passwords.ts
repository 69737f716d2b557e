/**
 * Hashes and compares passwords with bcrypt. Each takes about 60 ms by design, so they run in threads instead of
 * blocking the event loop. Passwords are never written to disk.
 */
import { Worker } from "node:worker_threads";
import { threadScript } from "../../src/base/thread-script.ts";
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { PasswordAnswer, PasswordTask } from "./password-worker.ts";

/** Limits how much of the machine a burst of logins may use. */
const THREADS = 2;
/** Further requests are rejected while this many are waiting. That is about 30 s of work. */
const WAITING_MAX = 1_000;
/** A thread ends after this long without a task. */
const IDLE_MS = 10_000;
/** bcrypt ignores the bytes of a password beyond this length. */
const PASSWORD_BYTES_MAX = 72;

/** The call that wants a result. If it ends while its task waits for a thread, the task is dropped. */
export interface Caller {
  readonly ended: boolean;
}

interface PendingTask {
  readonly caller: Caller | undefined;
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
  #waiting: PendingTask[] = [];

  /** `cost` is bcrypt's cost factor. Each increase by one doubles the time that a hash takes. */
  constructor(cost: number) {
    this.#cost = cost;
  }

  /**
   * Returns a hash of the password. If `current` already is a hash of this password with the same cost, returns `current`. A new
   * hash would have a new salt, so it would count as a change of the password and end the user's streams. Rejects with etcd's
   * error if the password is too long, or if too many requests wait.
   */
  async hash(password: string, current: string | null = null, caller?: Caller): Promise<string> {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) {
      throw new QuorateError("unknown", API_ERRORS.passwordTooLong.text);
    }
    // A bcrypt hash has the form `$2a$COST$…`.
    const hasSameCost = current !== null && Number(current.split("$")[2]) === this.#cost;
    if (hasSameCost && (await this.matches(password, current, caller))) return current;
    return await this.#run({ kind: "hash", password, cost: this.#cost }, caller);
  }

  /**
   * Returns whether the password matches the hash. If `hash` is null, returns false, but takes as long as a real comparison, so
   * that the response time does not reveal which users exist.
   */
  async matches(password: string, hash: string | null, caller?: Caller): Promise<boolean> {
    if (hash === null) {
      await this.#run({ kind: "hash", password, cost: this.#cost }, caller);
      return false;
    }
    return (await this.#run({ kind: "compare", password, hash }, caller)) === "true";
  }

  /** Ends the threads. Waiting requests fail with "server stopped". */
  close(): void {
    const stopped = new QuorateError(API_ERRORS.stopped.code, API_ERRORS.stopped.text);
    for (const { reject } of this.#waiting.splice(0)) reject(stopped);
    for (const thread of this.#threads) {
      thread.current?.reject(stopped);
      this.#end(thread);
    }
  }

  #run(task: PasswordTask, caller: Caller | undefined): Promise<string> {
    this.#dropAbandoned();
    if (this.#waiting.length >= WAITING_MAX) {
      const { code, text } = API_ERRORS.tooManyRequests;
      return Promise.reject(new QuorateError(code, text));
    }
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    this.#waiting.push({ caller, task, resolve, reject });
    this.#assign();
    return promise;
  }

  #dropAbandoned(): void {
    const wanted: PendingTask[] = [];
    for (const pending of this.#waiting) {
      if (pending.caller?.ended === true)
        pending.reject(new QuorateError("cancelled", "the call has ended"));
      else wanted.push(pending);
    }
    this.#waiting = wanted;
  }

  /** Hands the waiting tasks to idle threads, and starts further threads up to `THREADS`. */
  #assign(): void {
    while (this.#waiting.length > 0) {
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
    const worker = new Worker(script, { name: "quorate-password", execArgv: [] });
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
    if (answer.kind === "done") current?.resolve(answer.answer);
    else current?.reject(new QuorateError("internal", "could not check the password"));
    this.#dropAbandoned();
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
