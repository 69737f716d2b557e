/**
 * Writes the changes of a followed cluster to this cluster's log, as a standby, a read replica, or a live migration does. The
 * changes arrive as commands, which are proposed in order, without waiting for each one to be applied.
 */
import { toError } from "../../../src/api/api-errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { EntryKind } from "../../../src/raft/types.ts";
import { encodeCommand, INTERNAL_ORIGIN } from "../../../src/state-machine/command.ts";
import type { Reply } from "../../../src/state-machine/reply.ts";
import { PROPOSAL_ERRORS } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { FollowedCommand, FollowedLog } from "./source.ts";

/** Limits of what is proposed and not yet applied. */
const COMMANDS_MAX = 4_000;
const BYTES_MAX = 8 * 1024 * 1024;

export class Pipeline implements FollowedLog {
  /** Called once the followed cluster has begun to send its changes. */
  readonly onReading: () => void;
  readonly #replica: Pick<Replica, "loop" | "requestIds">;
  #pendingCommands = 0;
  #pendingBytes = 0;
  #failure: QuorateError | null = null;
  #nextProgress: PromiseWithResolvers<void> | null = null;
  readonly #failed: PromiseWithResolvers<never> = Promise.withResolvers();

  constructor(replica: Pick<Replica, "loop" | "requestIds">, onReading: () => void) {
    this.#replica = replica;
    this.onReading = onReading;
    // Prevents an unhandled rejection if nothing waits for `failed`.
    this.#failed.promise.catch(() => {});
  }

  /** Rejects when a command has failed. Those after it may have failed, too. */
  get failed(): Promise<never> {
    return this.#failed.promise;
  }

  async add(commands: readonly FollowedCommand[]): Promise<void> {
    for (const command of commands) {
      while (this.#failure === null && this.#isFull()) await this.#waitForProgress();
      if (this.#failure !== null) throw this.#failure;
      this.#propose(command);
    }
  }

  /** Resolves once `isDone` returns true. `isDone` is called after each command. Rejects if a command has failed. */
  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      if (this.#failure !== null) throw this.#failure;
      await this.#waitForProgress();
    }
  }

  /** Resolves once all commands are applied. */
  async drain(): Promise<void> {
    await this.until(() => this.#pendingCommands === 0);
  }

  /** Releases everything that waits. Commands that were proposed may still be applied. */
  close(): void {
    this.#fail(new QuorateError("cancelled", "the connection to the followed cluster was closed"));
  }

  /** Resolves when the next command is applied or has failed. */
  #waitForProgress(): Promise<void> {
    this.#nextProgress ??= Promise.withResolvers();
    return this.#nextProgress.promise;
  }

  #isFull(): boolean {
    return this.#pendingCommands >= COMMANDS_MAX || this.#pendingBytes >= BYTES_MAX;
  }

  #propose({ field, body }: FollowedCommand): void {
    const { loop, requestIds } = this.#replica;
    const sequence = requestIds.next();
    const data = encodeCommand(requestIds.prefix, sequence, field, body, INTERNAL_ORIGIN);
    this.#pendingCommands++;
    this.#pendingBytes += data.length;
    loop.propose({
      sequence,
      kind: EntryKind.normal,
      data,
      sentAtMs: -1,
      index: 0,
      // While the cluster follows, these commands take the place of clients' writes. So they too wait for the proposal budget.
      mayWait: true,
      onReply: (reply) => this.#onSettled(data.length, reply),
      onFailure: (failure) => {
        this.#onSettled(data.length, null);
        this.#fail(toError(PROPOSAL_ERRORS[failure]));
      },
    });
  }

  #onSettled(bytes: number, reply: Reply | null): void {
    this.#pendingCommands--;
    this.#pendingBytes -= bytes;
    if (reply?.kind === "error") this.#fail(toError(reply.error));
    this.#wake();
  }

  #fail(error: QuorateError): void {
    this.#failure ??= error;
    this.#failed.reject(this.#failure);
    this.#wake();
  }

  #wake(): void {
    this.#nextProgress?.resolve();
    this.#nextProgress = null;
  }
}
