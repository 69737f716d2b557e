/** Lets any member run a request that only the leader can handle. The request is retried across elections until it times out. */
import { API_ERRORS, toError } from "../../src/api/api-errors.ts";
import { copyBytes } from "../../src/base/bytes.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { type MemberId, NO_MEMBER } from "../../src/raft/types.ts";
import { requestTimeoutMs } from "../config/config.ts";
import { failWith } from "../consensus/fail.ts";
import type { Replica } from "../consensus/replica.ts";
import type { RpcContext } from "./context.ts";
import type { LeaderRpc, Unary } from "./row.ts";

const RETRY_MS = 50;

type LeaderContext = Pick<Replica, "config" | "isLeader" | "leader" | "loop">;

/** With these errors the request has had no effect. */
const NOT_EXECUTED: ReadonlySet<string> = new Set([
  API_ERRORS.notLeader.text,
  API_ERRORS.noLeader.text,
]);

/** Runs `rpc` on the leader: directly with `run` if this member leads, and otherwise by calling the peer method `via`. */
export function askLeader<Request, Response>(
  context: RpcContext,
  { via, kind, deadlineMs, run }: LeaderRpc<Request, Response>,
  request: Request,
): Promise<Response> {
  return runOnLeader(
    context,
    kind,
    () => run(context, request),
    (leader) => context.peers.ask(leader, via, request, deadlineMs),
  );
}

/**
 * Returns the handler of a client's call that the leader answers. If the RPC has `finish`, it checks or completes the leader's
 * response. If the call fails while there is no leader, and the RPC has `withoutLeader`, this member answers by itself.
 */
export function forwarding<Request, Response>(rpc: LeaderRpc<Request, Response>): Unary {
  return (context, call, message, principal) => {
    askLeader(context, rpc, rpc.via.decodeRequest(copyBytes(message)))
      .then(
        (response) => rpc.finish?.(context, response, principal) ?? response,
        (error: unknown) => {
          if (rpc.withoutLeader === undefined || context.leader() !== NO_MEMBER) throw error;
          return rpc.withoutLeader(context, principal);
        },
      )
      .then((response) => call.reply(rpc.via.encodeResponse(response)))
      .catch((error: unknown) => failWith(call, error));
  };
}

/**
 * Calls `local` if this member leads, otherwise `remote` with the leader's id. Retries while there is no leader. A read is also
 * retried after a lost connection or a change of leader; a write is not, since it may have taken effect.
 */
export async function runOnLeader<Result>(
  context: LeaderContext,
  kind: "read" | "write",
  local: () => Promise<Result>,
  remote: (leader: MemberId) => Promise<Result>,
): Promise<Result> {
  const deadline = performance.now() + requestTimeoutMs(context.config);
  for (;;) {
    try {
      const attempt = context.isLeader() ? local() : remote(context.leader());
      return await (kind === "read" ? whileLeaderStays(context, attempt) : attempt);
    } catch (thrown) {
      const { code, message } = QuorateError.from(thrown);
      const canRetry = NOT_EXECUTED.has(message) || (kind === "read" && code === "unavailable");
      if (!canRetry || context.loop.reads.isStopped) throw thrown;
      if (performance.now() >= deadline) throw toError(API_ERRORS.timeout, thrown);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

/**
 * Settles like `attempt`, but rejects as soon as the leader changes. A leader that was replaced because of a stalled disk or a
 * cut link may never answer.
 */
function whileLeaderStays<Result>(
  { loop }: LeaderContext,
  attempt: Promise<Result>,
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const onChange = (): void => reject(toError(API_ERRORS.notLeader));
  loop.leaderWatchers.add(onChange);
  attempt.then(resolve, reject);
  return promise.finally(() => loop.leaderWatchers.delete(onChange));
}
