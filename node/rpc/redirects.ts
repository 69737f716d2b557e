/**
 * Sends the clients of an impaired member to its peers. etcd's Go client uses its endpoints in turn whatever their state, but
 * grpc-go repeats a call once, on the next endpoint, if its stream is refused. Nothing of a refused call has been executed.
 *
 * A member cannot see which endpoints a client has. So it refuses each call once, and serves the call if it comes back. A call
 * that stays away shows that the client has other endpoints. Such a client's calls come back only by chance, and then get an
 * error on which etcd's client tries again.
 */
import { describeImpairment, type Impairment } from "../../src/api/impairments.ts";
import { crc32 } from "../../src/base/checksum.ts";
import { type ServerCall, Status } from "../../src/grpc/service.ts";

/** grpc-go keeps 256 KiB of a request for another attempt. */
const REQUEST_BYTES_MAX = 250 * 1024;
/** The only error of a server on which etcd's client repeats a write (`isSafeRetryMutableRPC`). */
const NOT_EXECUTED = "there is no connection available";
/** In election timeouts. A refused call is remembered for one to two periods. */
const PERIOD_ELECTIONS = 1 / 2;
/** Heartbeats after a leadership transfer in which the peers may know no leader, and would reject a watch that requires one. */
const SETTLING_TICKS = 1;
/** Further calls in a period are served. */
const REFUSALS_MAX = 50_000;
const NO_REQUEST = new Uint8Array(0);

interface RedirectContext {
  readonly config: { readonly electionMs: number; readonly heartbeatMs: number };
  readonly health: { readonly impairment: Impairment | null };
  isLeader(): boolean;
}

/** A stream that etcd's client opens again when it ends with UNAVAILABLE. */
export interface ResumableStream {
  /** Sends what the client needs to resume. Returns false if it might lose its place all the same. */
  prepareToResume(): boolean;
}

interface Refusal {
  readonly client: string;
  hasComeBack: boolean;
}

class Period {
  /** By `keyOf`. */
  readonly refusals = new Map<string, Refusal>();
  /** The streams that were ended, by `keyOf`. */
  readonly ended = new Set<string>();
}

export class Redirects {
  readonly #context: RedirectContext;
  readonly #streams = new Map<ServerCall, ResumableStream>();
  #current = new Period();
  #previous = new Period();
  /** The addresses of the connections whose clients have just shown that they have other endpoints. */
  #withOthers = new Set<string>();
  /** Counts heartbeats instead of time, so that a pause of the process does not make it forget a call that is on its way back. */
  #ticks = 0;
  #ticksAsFollower = 0;
  /** The streams that were open when the impairment began have been offered a move. */
  #hasEndedStreams = false;
  /** Calls that were refused, and streams that were ended. */
  count = 0;

  constructor(context: RedirectContext) {
    this.#context = context;
  }

  get isActive(): boolean {
    return this.#context.health.impairment !== null;
  }

  /** Returns true if it has ended the call, so that the client repeats it. Call it only while `isActive`. */
  redirect(call: ServerCall, request: Uint8Array = NO_REQUEST): boolean {
    if (!canRepeat(call) || request.length > REQUEST_BYTES_MAX) return false;
    // The call has done its waiting by now, and may have to wait again if it comes back.
    if (request !== NO_REQUEST && this.#context.health.impairment === "process") return false;
    const client = call.remoteAddress;
    const key = keyOf(call, request);
    const { refusals } = this.#current;
    const known = refusals.get(key) ?? this.#previous.refusals.get(key);
    if (known === undefined) {
      if (refusals.size >= REFUSALS_MAX) return false;
      refusals.set(key, { client, hasComeBack: false });
      call.refuse?.();
    } else {
      // This may also be an equal call, and the refused one is still to come.
      known.hasComeBack = true;
      refusals.set(key, known);
      if (!this.#withOthers.has(client)) return false;
      call.end(Status.unavailable, NOT_EXECUTED);
    }
    this.count++;
    return true;
  }

  /** Whether the call takes the place of a stream that this member has just ended. */
  isResumed(call: ServerCall): boolean {
    const key = keyOf(call, NO_REQUEST);
    return this.#current.ended.has(key) || this.#previous.ended.has(key);
  }

  onOpen(call: ServerCall, stream: ResumableStream): void {
    if (canRepeat(call)) this.#streams.set(call, stream);
  }

  onClose(call: ServerCall): void {
    this.#streams.delete(call);
  }

  /** Called at each heartbeat. */
  tick(): void {
    const { config } = this.#context;
    this.#ticksAsFollower = this.#context.isLeader() ? 0 : this.#ticksAsFollower + 1;
    const mayEnd = this.isActive && this.#ticksAsFollower > SETTLING_TICKS;
    if (mayEnd && !this.#hasEndedStreams) {
      this.#ticks = 0;
      this.#endStreams((_, stream) => stream.prepareToResume());
    }
    this.#hasEndedStreams = mayEnd;
    if (++this.#ticks * config.heartbeatMs < PERIOD_ELECTIONS * config.electionMs) return;
    this.#ticks = 0;
    this.#withOthers = new Set();
    for (const { client, hasComeBack } of this.#previous.refusals.values())
      if (!hasComeBack) this.#withOthers.add(client);
    this.#previous = this.#current;
    this.#current = new Period();
    if (!mayEnd || this.#withOthers.size === 0) return;
    // For a client that can leave, even a new start elsewhere is better than silence.
    this.#endStreams((call, stream) => {
      if (!this.#withOthers.has(call.remoteAddress)) return false;
      stream.prepareToResume();
      return true;
    });
  }

  #endStreams(shouldEnd: (call: ServerCall, stream: ResumableStream) => boolean): void {
    const { impairment } = this.#context.health;
    if (impairment === null) return;
    for (const [call, stream] of this.#streams) {
      if (call.ended || !shouldEnd(call, stream)) continue;
      this.#current.ended.add(keyOf(call, NO_REQUEST));
      this.count++;
      call.end(Status.unavailable, describeImpairment(impairment));
    }
  }
}

/** Other libraries, and proxies, may pass the refusal on to the application. */
function canRepeat(call: ServerCall): boolean {
  return (
    call.refuse !== undefined &&
    call.header("user-agent")?.includes("grpc-go/") === true &&
    call.header("x-forwarded-proto") === undefined &&
    call.header("x-forwarded-for") === undefined
  );
}

/** Equal for all attempts of a call. etcd's client has separate streams for the watches that require a leader. */
function keyOf(call: ServerCall, request: Uint8Array): string {
  return `${call.remoteAddress} ${call.path} ${call.header("hasleader") ?? ""} ${crc32(request)}`;
}
