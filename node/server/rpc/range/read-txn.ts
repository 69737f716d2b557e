/** Serves the Txn requests that only read. They need no log entry, and no read index either if every range is serializable. */
import type { ApiError } from "../../../../src/api/api-errors.ts";
import type { TxnRequest } from "../../../../src/api/gen/kv.ts";
import type { Producer, Room } from "../../../../src/base/producer.ts";
import { Status, type UnaryCall } from "../../../../src/grpc/service.ts";
import type { Pin } from "../../../../src/mvcc/pins.ts";
import { isEmptyTxn } from "../../../../src/state-machine/authorize.ts";
import { oldestRevision } from "../../../../src/state-machine/reply.ts";
import { type Branch, Executor } from "../../../../src/state-machine/txn.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { Timeline } from "../../../base/stats/log-timeline.ts";
import type { Phases } from "../../../base/stats/request-trace.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { takeoverError } from "../../../replica/consensus/propose.ts";
import { describeTxn } from "../../../replica/consensus/describe-request.ts";
import type { KvContext } from "../context.ts";
import { whenFresh, whenNewEnough } from "./fresh-reads.ts";
import { authRevisionError, type Principal } from "../access/principal.ts";
import { ReadCall } from "./read-call.ts";
import { replyOp } from "./txn-response.ts";

/**
 * Serves the transaction. `request` must not borrow the received bytes, because it may have to wait. In a standby or a read
 * replica, `whenFresh` first waits for the followed cluster, and `whenNewEnough` rejects the call if the data is too old.
 */
export function readOnlyTxn(
  context: KvContext,
  call: UnaryCall,
  request: TxnRequest,
  principal: Principal | null,
): void {
  if (!isSerializable(request)) {
    whenFresh(context, call, (isFresh) =>
      context.replica.loop.linearize(new ReadTxnCall(context, call, request, principal, isFresh)),
    );
    return;
  }
  context.replica.stats.readActivity++;
  whenNewEnough(context, call, () => {
    // `isFresh` says that a read need not wait for the followed cluster any more. A serializable read never has to.
    new ReadTxnCall(context, call, request, principal, /* isFresh */ true).serve();
  });
}

export function isSerializable({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ request: op }) => op?.kind === "requestRange" && op.value.serializable,
  );
}

/** One read-only transaction. `serve` is called once its read index is applied, or at once if it is serializable. */
class ReadTxnCall extends ReadCall<TxnRequest> implements Producer {
  readonly pace = "connection";

  serve(): void {
    this.call.pull(this);
  }

  produce(room: Room): void {
    if (systemScheduler.hasTimeLeft) this.#begin(room);
    else systemScheduler.onTurn(this.call, () => this.#begin(room));
  }

  #begin(room: Room): void {
    const beganMs = performance.now();
    void this.#compareAndReply(room);
    systemScheduler.spend(performance.now() - beganMs);
  }

  /**
   * Evaluates the comparisons and replies, synchronously unless they are long or need the disk. Entries are applied meanwhile,
   * so all reads use one revision. That revision is pinned, which keeps a compaction from deleting its records.
   */
  async #compareAndReply(room: Room): Promise<void> {
    const { context, call } = this;
    const { machine } = context.replica;
    const executor = new Executor(machine.store, machine.lessor);
    const pin = machine.store.pin(executor.currentPosition());
    try {
      // This generator yields the records that it needs from disk, and returns the branch that the comparisons choose.
      const comparisons = executor.loadBranch(this.request, pin);
      let step = comparisons.next();
      const expectedBytes = step.done === true ? 0 : context.diskReads.expectedBytes;
      room.reserve(expectedBytes);
      while (step.done !== true && !call.ended && context.replica.machine === machine) {
        if (step.value.length === 0) await systemScheduler.turn(call);
        step = comparisons.next(await machine.store.records(step.value));
      }
      room.reserve(-expectedBytes);
      // `replica.machine` changes if a snapshot from the leader is installed while the disk is read.
      if (step.done === true && context.replica.machine === machine)
        return this.#reply(executor, step.value, pin);
    } catch (error) {
      if (context.replica.machine === machine) failWith(call, error);
    }
    // The call has ended or failed, or the state machine was replaced. Otherwise `#reply` has taken over the pin.
    pin.release();
    // If a snapshot has replaced the state machine meanwhile, the transaction starts over on the new one.
    if (context.replica.machine !== machine && !call.ended) await this.#compareAndReply(room);
    else call.end(Status.cancelled, ""); // Its connection counts an abandoned call until it is answered.
  }

  /**
   * Checks that the transaction may still be answered, reads the ranges of `branch`, and replies. Releases `pin` once the ranges
   * are read.
   */
  #reply(executor: Executor, branch: Branch, pin: Pin): void {
    const { context, call, request } = this;
    // Fails if users or roles have changed since the caller was authorized. An empty transaction needs no user.
    const checkAuthUnchanged = (): ApiError | null =>
      isEmptyTxn(request) ? null : authRevisionError(context.replica, this.principal);
    // Only a call that has waited for a read index has `times`.
    const isLinearizable = this.times !== null;
    // A linearizable transaction fails if it could miss the writes of another cluster, for example because this one is frozen.
    const otherClusterError = isLinearizable ? takeoverError(context.replica, this.isFresh) : null;
    const revision = pin.main;
    const error =
      otherClusterError ??
      checkAuthUnchanged() ??
      executor.check(branch, context.replica.machine.versions, revision);
    if (error === null) {
      const op = executor.read(branch, pin);
      // A range that asks for an earlier revision needs an earlier pin.
      const main = oldestRevision(op, revision);
      const oldest =
        main < revision ? context.replica.machine.store.pin({ main, sub: pin.sub }) : pin;
      if (oldest !== pin) pin.release();
      replyOp(context, call, { op, revision: op.revision, pin: oldest, check: checkAuthUnchanged });
      return;
    }
    fail(call, error);
    pin.release();
  }

  describe(): object {
    return { op: "txn", ...describeTxn(this.request) };
  }

  override phases(timeline: Timeline, startMs: number, endMs: number): Phases {
    return isSerializable(this.request)
      ? { read: endMs - startMs }
      : super.phases(timeline, startMs, endMs);
  }
}
