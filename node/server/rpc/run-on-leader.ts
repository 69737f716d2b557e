/** Lets any member run a request that only the leader can handle. The request is retried across elections until it times out. */
import { API_ERRORS, toError } from "../../../src/api/api-errors.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { type MemberId, NO_MEMBER } from "../../../src/raft/types.ts";
import { requestTimeoutMs } from "../../base/config/config.ts";
import { failWith } from "../../replica/consensus/fail.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { askPeer } from "../../replica/peer/calls.ts";
import type { CallContext } from "./context.ts";
import { answerInSlot, SLOT_BYTES } from "./handlers/reply-slots.ts";
import type { LeaderRpc, Unary } from "./row.ts";

const RETRY_MS = 50;
/** How long a member waits for a long list from the leader. */
const LIST_DEADLINE_MS = 5_000;

/** A `LeaderRpc` that clients call. */
export interface ClientLeaderRpc<Context, Request, Response> extends LeaderRpc<
  Context,
  Request,
  Response
> {
  /** Makes calls wait in `answerInSlot`, with this estimate from the member's own state. Needed unless only root may call. */
  readonly replyBytes?: (context: Context, request: Request) => number;
}

/** The client's call for which the leader is asked. */
interface Origin {
  readonly call: { readonly ended: boolean };
  /** Retries end one request timeout after this, so that the timeouts of waiting calls do not add up. */
  readonly arrivedMs: number;
}

/** With these errors the request has had no effect. */
const NOT_EXECUTED: ReadonlySet<string> = new Set([
  API_ERRORS.notLeader.text,
  API_ERRORS.noLeader.text,
]);

/** Runs `rpc` on the leader: directly with `run` if this member leads, and otherwise by calling the peer method `via`. */
export function askLeader<Context extends CallContext, Request, Response>(
  context: Context,
  { via, kind, deadlineMs, run, replyBytes }: ClientLeaderRpc<Context, Request, Response>,
  request: Request,
  origin?: Origin,
): Promise<Response> {
  const { replica } = context;
  // A long list must not delay the renewals on the usual connection.
  const remote = (leader: MemberId): Promise<Response> =>
    (replyBytes?.(context, request) ?? 0) > SLOT_BYTES
      ? askPeer(
          replica.peers.clientOf(leader, "large"),
          via,
          request,
          deadlineMs ?? LIST_DEADLINE_MS,
        )
      : replica.peers.ask(leader, via, request, deadlineMs);
  return runOnLeader(replica, kind, () => run(context, request), remote, origin);
}

/**
 * Returns the handler of a client's call that the leader answers. If the RPC has `finish`, it checks or completes the leader's
 * response. If the call fails while there is no leader, and the RPC has `withoutLeader`, this member answers by itself.
 */
export function forwarding<Context extends CallContext, Request, Response>(
  rpc: ClientLeaderRpc<Context, Request, Response>,
): Unary<Context> {
  return (context, call, message, principal) => {
    const request = rpc.via.decodeRequest(copyBytes(message));
    const origin = { call, arrivedMs: performance.now() };
    const answer = (): Promise<void> =>
      askLeader(context, rpc, request, origin)
        .then(
          (response) => rpc.finish?.(context, response, principal) ?? response,
          (error: unknown) => {
            if (
              call.ended ||
              rpc.withoutLeader === undefined ||
              context.replica.leader() !== NO_MEMBER
            )
              throw error;
            return rpc.withoutLeader(context, principal);
          },
        )
        .then((response) => call.reply(rpc.via.encodeResponse(response)))
        .catch((error: unknown) => failWith(call, error));
    const { replyBytes } = rpc;
    // On the leader, a reply of fixed size costs no more than a get.
    if (
      replyBytes === undefined ||
      (context.replica.isLeader() && replyBytes(context, request) === 0)
    )
      void answer();
    else answerInSlot(context, call, answer, () => replyBytes(context, request));
  };
}

/**
 * Calls `local` if this member leads, otherwise `remote` with the leader's id. Retries while there is no leader. A read is also
 * retried after a lost connection or a change of leader; a write is not, since it may have taken effect.
 */
export async function runOnLeader<Result>(
  replica: Replica,
  kind: "read" | "write",
  local: () => Promise<Result>,
  remote: (leader: MemberId) => Promise<Result>,
  origin?: Origin,
): Promise<Result> {
  const deadline = (origin?.arrivedMs ?? performance.now()) + requestTimeoutMs(replica.config);
  for (;;) {
    try {
      const attempt = replica.isLeader() ? local() : remote(replica.leader());
      return await (kind === "read" ? whileLeaderStays(replica, attempt) : attempt);
    } catch (thrown) {
      const { code, message } = QuorateError.from(thrown);
      const canRetry = NOT_EXECUTED.has(message) || (kind === "read" && code === "unavailable");
      if (!canRetry || replica.loop.reads.isStopped) throw thrown;
      if (performance.now() >= deadline) throw toError(API_ERRORS.timeout, thrown);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      if (origin?.call.ended === true) throw thrown;
    }
  }
}

/**
 * Settles like `attempt`, but rejects as soon as the leader changes. A leader that was replaced because of a stalled disk or a
 * cut link may never answer.
 */
function whileLeaderStays<Result>({ loop }: Replica, attempt: Promise<Result>): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const onChange = (): void => reject(toError(API_ERRORS.notLeader));
  loop.leaderWatchers.add(onChange);
  attempt.then(resolve, reject);
  return promise.finally(() => loop.leaderWatchers.delete(onChange));
}
