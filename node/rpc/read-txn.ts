/** Transactions that only read. They need no log entry, and no read index either if every range is serializable. */
import type { ApiError } from "../../src/api/api-errors.ts";
import type { TxnRequest } from "../../src/api/gen/kv.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import { isEmptyTxn } from "../../src/state-machine/authorize.ts";
import { Executor } from "../../src/state-machine/txn.ts";
import type { ReadFailure, ReadWaiter } from "../consensus/linearizable-reads.ts";
import type { Timeline } from "../metrics/log-timeline.ts";
import { readPhases, type Phases, type Trace, type ReadTimes } from "../metrics/request-trace.ts";
import { fail, failWith, READ_ERRORS, takeoverError } from "../consensus/propose.ts";
import { describeTxn } from "../consensus/describe-request.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import { whenFresh, whenNewEnough } from "./freshness.ts";
import { outdated, type Principal } from "./principal.ts";
import { replyOp } from "./txn-response.ts";

/** `request` must own its bytes. */
export function readOnlyTxn(
  context: MemberContext,
  call: ServerCall,
  request: TxnRequest,
  principal: Principal | null,
): void {
  const ops = [...request.success, ...request.failure];
  const serializable = ops.every(
    ({ request: op }) => op?.kind === "requestRange" && op.value.serializable,
  );
  if (!serializable) {
    whenFresh(context, call, (isFresh) =>
      context.loop.linearize(new ReadTxnCall(context, call, request, principal, isFresh)),
    );
    return;
  }
  whenNewEnough(context, call, () =>
    new ReadTxnCall(context, call, request, principal, true).onReadable(null),
  );
}

class ReadTxnCall implements ReadWaiter, Trace {
  readonly #context: MemberContext;
  readonly #call: ServerCall;
  readonly #request: TxnRequest;
  #times: ReadTimes | null = null;
  #readable = false;
  readonly #principal: Principal | null;
  readonly #isFresh: boolean;

  /** `isFresh`: see `whenFresh`. */
  constructor(
    context: MemberContext,
    call: ServerCall,
    request: TxnRequest,
    principal: Principal | null,
    isFresh: boolean,
  ) {
    this.#isFresh = isFresh;
    this.#context = context;
    this.#call = call;
    this.#request = request;
    call.trace = this;
    this.#principal = principal;
  }

  #outdated(): ApiError | null {
    return isEmptyTxn(this.#request) ? null : outdated(this.#context, this.#principal);
  }

  /** `times` is null for a serializable transaction, which needs no read index. */
  onReadable(times: ReadTimes | null): void {
    if (this.#call.hasBackpressure) {
      this.#call.onConnectionDrained(() => this.onReadable(times));
      return;
    }
    this.#times = times;
    this.#readable = true;
    const { machine } = this.#context;
    const executor = new Executor(machine.store, machine.lessor, machine.versions);
    try {
      const branch = executor.branch(this.#request);
      const takeover = times === null ? null : takeoverError(this.#context, this.#isFresh);
      const error = takeover ?? this.#outdated() ?? executor.check(branch);
      if (error !== null) {
        fail(this.#call, error);
        return;
      }
      const op = executor.read(branch);
      const pin = machine.store.pin(executor.currentPosition());
      const check = (): ApiError | null => this.#outdated();
      const release = (): void => pin.release();
      replyOp(this.#context, this.#call, op, machine.store.revision, release, check);
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  onReadFailure(failure: ReadFailure): void {
    fail(this.#call, READ_ERRORS[failure]);
  }

  describe(): object {
    return { op: "txn", ...describeTxn(this.#request) };
  }

  phases(_timeline: Timeline, startMs: number, endMs: number): Phases {
    if (this.#readable && this.#times === null) return { read: endMs - startMs };
    return readPhases(this.#times, startMs, endMs);
  }
}
