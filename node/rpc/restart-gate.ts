/**
 * Holds the calls of clients after a start, until the member has applied as much as it had before. Otherwise it would answer from
 * an earlier revision, and honor permissions that it had revoked.
 *
 * The applied index is not synced with each write. But a member applies only entries that are durable in its log, so the end of
 * the log is an upper bound. If the last entries are not known to be committed, only a leader can settle them.
 */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import type { Method, ServerCall, StreamCall, StreamReceiver } from "../../src/grpc/service.ts";
import { NO_MEMBER } from "../../src/raft/types.ts";
import type { Wal } from "../../src/wal/wal.ts";
import { requestTimeoutMs } from "../config/config.ts";
import { fail, failWith } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Admission } from "../integrity/admission.ts";
import type { LastRun } from "../storage/last-run.ts";

/** Estimated memory of a waiting step, without its message. */
const STEP_BYTES = 256;

/** What the member found on its disk. */
interface Start {
  readonly lastRun: LastRun;
  readonly hardState: { readonly commit: number };
  readonly rebuilt: boolean;
}

interface HeldCall {
  readonly isDiagnostic: boolean;
  readonly sinceMs: number;
  /** What the client has done so far, in order. */
  readonly steps: (() => void)[];
  bytes: number;
}

interface GateContext extends Replica {
  readonly admission: Admission;
  readonly wal: Wal;
}

export class RestartGate {
  readonly #context: GateContext;
  readonly #lastRun: LastRun;
  readonly #startedAtMs: number = performance.now();
  /** The member has not applied more than this before; null if its disk does not tell. */
  #appliedMax: number | null;
  readonly #held = new Map<ServerCall, HeldCall>();
  #heldBytes = 0;
  #isOpen = false;
  /** The member has not caught up in time, so diagnostic calls get what it has. */
  #isOverdue = false;

  constructor(context: GateContext, { lastRun, hardState, rebuilt }: Start) {
    this.#context = context;
    this.#lastRun = lastRun;
    if (rebuilt) this.#appliedMax = null;
    else this.#appliedMax = lastRun.mayBeBehind ? context.wal.lastIndex() : hardState.commit;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Called after a linearizable read, which covers everything that any member has applied. */
  onLinearized(): void {
    this.#appliedMax = this.#context.loop.applied;
  }

  onTurn(): void {
    if (this.#isOpen) return;
    if (this.#hasCaughtUp()) return this.#open();
    const nowMs = performance.now();
    this.#maybeBecomeOverdue(nowMs - this.#startedAtMs);
    const timeoutMs = requestTimeoutMs(this.#context.config);
    for (const [call, held] of this.#held) {
      const mayPass = this.#mayPass(held.isDiagnostic);
      if (!mayPass && nowMs - held.sinceMs > timeoutMs) fail(call, API_ERRORS.timeout);
      if (mayPass || call.ended) this.#release(call, held);
    }
  }

  /** Returns the method with this gate in front of it. */
  guard(method: Method, isDiagnostic: boolean): Method {
    if (method.kind !== "unary") {
      const open = (call: StreamCall): StreamReceiver =>
        this.#maybeHold(call, isDiagnostic)
          ? this.#openLater(call, method.open)
          : method.open(call);
      return { kind: method.kind, open };
    }
    return {
      kind: "unary",
      handle: (call, message) => {
        if (!this.#maybeHold(call, isDiagnostic)) return method.handle(call, message);
        const kept = copyBytes(message);
        this.#addStep(call, kept.length, () => method.handle(call, kept));
      },
      onCancel: (call) => {
        if (!this.#held.has(call)) method.onCancel?.(call);
      },
    };
  }

  #open(): void {
    this.#isOpen = true;
    this.#lastRun.onCaughtUp();
    for (const [call, held] of this.#held) this.#release(call, held);
  }

  /** A leader may have shortened the log since the start, but never by an entry that was applied. */
  #hasCaughtUp(): boolean {
    const { admission, loop, wal } = this.#context;
    // Only the peers know whether this is the disk that the member used last.
    if (!admission.isAdmitted) return false;
    return this.#appliedMax !== null && loop.applied >= Math.min(this.#appliedMax, wal.lastIndex());
  }

  #maybeBecomeOverdue(ageMs: number): void {
    const { config, logger, loop, wal } = this.#context;
    const isStuck = this.#context.leader() === NO_MEMBER && loop.applyBacklog === 0;
    if (this.#isOverdue || ageMs < (isStuck ? config.electionMs : requestTimeoutMs(config))) return;
    this.#isOverdue = true;
    logger.warn(
      { applied: loop.applied, lastIndex: wal.lastIndex() },
      "reads and watches wait until this member has caught up with a leader; status and snapshots are available",
    );
  }

  #mayPass(isDiagnostic: boolean): boolean {
    // The router rejects the calls that a member with the wrong disk must not answer.
    return (
      this.#isOpen || this.#context.admission.problem !== null || (isDiagnostic && this.#isOverdue)
    );
  }

  #maybeHold(call: ServerCall, isDiagnostic: boolean): boolean {
    if (this.#mayPass(isDiagnostic)) return false;
    // The router rejects such a call at once, so that its client tries another member.
    if (this.#context.leader() === NO_MEMBER && call.header("hasleader") === "true") return false;
    this.#held.set(call, { isDiagnostic, sinceMs: performance.now(), steps: [], bytes: 0 });
    return true;
  }

  #openLater(call: StreamCall, open: (call: StreamCall) => StreamReceiver): StreamReceiver {
    let receiver: StreamReceiver | null = null;
    let isClosed = false;
    this.#addStep(call, 0, () => {
      receiver = open(call);
      if (isClosed) receiver.onClose();
    });
    return {
      onMessage: (message) => {
        if (receiver !== null) return receiver.onMessage(message);
        const kept = copyBytes(message);
        this.#addStep(call, kept.length, () => receiver?.onMessage(kept));
      },
      onHalfClose: () => {
        if (receiver !== null) return receiver.onHalfClose();
        this.#addStep(call, 0, () => receiver?.onHalfClose());
      },
      onClose: () => {
        isClosed = true;
        receiver?.onClose();
      },
    };
  }

  #addStep(call: ServerCall, messageBytes: number, step: () => void): void {
    const held = this.#held.get(call);
    if (held === undefined) return;
    if (this.#heldBytes > this.#context.config.proposalBudgetBytes)
      return fail(call, API_ERRORS.tooManyRequests);
    held.steps.push(step);
    held.bytes += STEP_BYTES + messageBytes;
    this.#heldBytes += STEP_BYTES + messageBytes;
  }

  #release(call: ServerCall, { steps, bytes }: HeldCall): void {
    this.#held.delete(call);
    this.#heldBytes -= bytes;
    try {
      for (const step of steps) if (!call.ended) step();
    } catch (error) {
      failWith(call, error);
    }
  }
}
