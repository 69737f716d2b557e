/**
 * The base class of linearizable ranges and read-only transactions, which both wait for a read index. An instance is also the
 * trace of its call, so `describe` and `phases` explain the call if it is slow.
 */
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import type { ReadFailure, ReadWaiter } from "../../../replica/consensus/linearizable-reads.ts";
import { fail } from "../../../replica/consensus/fail.ts";
import { READ_ERRORS } from "../../../replica/consensus/propose.ts";
import type { Timeline } from "../../../base/stats/log-timeline.ts";
import {
  type Phases,
  readPhases,
  type ReadTimes,
  type Trace,
} from "../../../base/stats/request-trace.ts";
import type { KvContext } from "../context.ts";
import type { Principal } from "../access/principal.ts";

export abstract class ReadCall<Request> implements ReadWaiter, Trace {
  protected readonly context: KvContext;
  protected readonly call: UnaryCall;
  protected readonly request: Request;
  protected readonly principal: Principal | null;
  /**
   * Whether the read has waited until this cluster had all writes of the cluster that it follows. Only a standby or a read
   * replica does that, in `whenFresh` (./fresh-reads.ts).
   */
  protected readonly isFresh: boolean;
  /** When the read index was requested, confirmed, and applied. Null until it is applied. */
  protected times: ReadTimes | null = null;

  constructor(
    context: KvContext,
    call: UnaryCall,
    request: Request,
    principal: Principal | null,
    isFresh: boolean,
  ) {
    this.context = context;
    this.call = call;
    this.request = request;
    this.principal = principal;
    this.isFresh = isFresh;
    call.trace = this;
  }

  /** Answers from the state that is applied here. */
  abstract serve(): void;

  abstract describe(): object;

  onReadable(times: ReadTimes): void {
    this.times = times;
    this.serve();
  }

  onReadFailure(failure: ReadFailure): void {
    fail(this.call, READ_ERRORS[failure]);
  }

  phases(_timeline: Timeline, startMs: number, endMs: number): Phases {
    return readPhases(this.times, startMs, endMs);
  }
}
