/** Transactions that only read. They need no log entry, and no read index either if every range is serializable. */
import type { ApiError } from "../../../src/api/api-errors.ts";
import type { TxnRequest } from "../../../src/api/gen/kv.ts";
import type { UnaryCall } from "../../../src/grpc/service.ts";
import type { Pin } from "../../../src/mvcc/pins.ts";
import { isEmptyTxn } from "../../../src/state-machine/authorize.ts";
import { type Branch, Executor } from "../../../src/state-machine/txn.ts";
import type { Timeline } from "../../stats/log-timeline.ts";
import type { Phases } from "../../stats/request-trace.ts";
import { fail, failWith } from "../../consensus/fail.ts";
import { takeoverError } from "../../consensus/propose.ts";
import { describeTxn } from "../../consensus/describe-request.ts";
import type { KvContext } from "../context.ts";
import { whenFresh, whenNewEnough } from "../fresh-reads.ts";
import { outdated, type Principal } from "../principal.ts";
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
      context.loop.linearize(new ReadTxnCall(context, call, request, principal, isFresh)),
    );
    return;
  }
  context.stats.readActivity++;
  whenNewEnough(context, call, () => {
    // A serializable read may be stale, so it never has to wait for the followed cluster.
    const isFresh = true;
    new ReadTxnCall(context, call, request, principal, isFresh).serve();
  });
}

export function isSerializable({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ request: op }) => op?.kind === "requestRange" && op.value.serializable,
  );
}

/** One read-only transaction. `serve` is called once its read index is applied, or at once if it is serializable. */
class ReadTxnCall extends ReadCall<TxnRequest> {
  serve(): void {
    const { call } = this;
    if (call.hasBackpressure) call.onConnectionDrained(() => this.serve());
    else void this.#compare();
  }

  /**
   * Evaluates the comparisons and replies, synchronously unless the disk is needed. Entries are applied while the disk is read,
   * so all reads use one revision. That revision is pinned, which keeps a compaction from deleting its records.
   */
  async #compare(): Promise<void> {
    const { context, call } = this;
    const { machine } = context;
    const executor = new Executor(machine.store, machine.lessor);
    const pin = machine.store.pin(executor.currentPosition());
    try {
      // `work` is a generator. It yields the records that it needs from disk, and returns the branch that the comparisons choose.
      const work = executor.loadBranch(this.request, pin);
      let step = work.next();
      if (step.done !== true) call.expectReply(context.diskReads.expectedBytes);
      while (step.done !== true && !call.ended)
        step = work.next(await machine.store.records(step.value));
      if (step.done === true && context.machine === machine)
        return this.#reply(executor, step.value, pin);
    } catch (error) {
      if (context.machine === machine) failWith(call, error);
    }
    pin.release();
    // If a snapshot has replaced the state machine meanwhile, the transaction starts over on the new one.
    if (context.machine !== machine && !call.ended) await this.#compare();
  }

  /**
   * Checks that the transaction may still be answered, reads the ranges of `branch`, and replies. Releases `pin` once the ranges
   * are read.
   */
  #reply(executor: Executor, branch: Branch, pin: Pin): void {
    const { context, call, request } = this;
    // Fails if users or roles have changed since the caller was authorized. An empty transaction needs no user.
    const checkUser = (): ApiError | null =>
      isEmptyTxn(request) ? null : outdated(context, this.principal);
    // Only a call that has waited for a read index has `times`.
    const isLinearizable = this.times !== null;
    // A linearizable transaction fails if it could miss the writes of another cluster, for example because this one is frozen.
    const takeover = isLinearizable ? takeoverError(context, this.isFresh) : null;
    const error =
      takeover ?? checkUser() ?? executor.check(branch, context.machine.versions, pin.main);
    if (error === null) {
      replyOp(context, call, executor.read(branch, pin), pin.main, () => pin.release(), checkUser);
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
