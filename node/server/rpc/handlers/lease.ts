/** The Lease service. Grants and revokes go through the Raft log; the leader answers renewals and remaining times. */
import { API_ERRORS, toError, type ApiError } from "../../../../src/api/api-errors.ts";
import { encodeLeaseKeepAliveResponseRaw } from "../../../../src/api/fast-encoders.ts";
import { FOLLOW_ERRORS } from "../../../../src/api/follow-errors.ts";
import { rangeRequest } from "../../../../src/api/gen/kv.ts";
import {
  decodeLeaseGrantRequest,
  decodeLeaseKeepAliveRequest,
  decodeLeaseRevokeRequest,
  encodeLeaseGrantRequest,
  encodeLeaseGrantResponse,
  encodeLeaseKeepAliveRequest,
  encodeLeaseRevokeResponse,
  type LeaseLeasesRequest,
  type LeaseLeasesResponse,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
} from "../../../../src/api/gen/lease.ts";
import { Peer } from "../../../../src/api/gen/methods.ts";
import type { StreamPosition } from "../../../../src/api/gen/peer.ts";
import { checkLeaseGrant } from "../../../../src/api/validate.ts";
import {
  copyBytes,
  EMPTY,
  fromKey,
  type Key,
  successor,
  toKey,
} from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { UNKNOWN_CALLER } from "../../../../src/base/fair-queue.ts";
import { runWithPauses } from "../../../../src/base/generators.ts";
import { sortInSlices } from "../../../../src/base/sliced-sort.ts";
import { Status, type StreamCall, type UnaryCall } from "../../../../src/grpc/service.ts";
import {
  grantedTtl,
  LEASE_TTL_MAX,
  type LeaseView,
  NO_LEASE,
  type Renewer,
} from "../../../../src/lease/lessor.ts";
import { PART_BYTES } from "../../../../src/mvcc/row-fields.ts";
import { CommandField } from "../../../../src/state-machine/command.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import { compareKeys } from "../../../../src/state-machine/revoke.ts";
import { certificateName } from "../../../base/tls/certificate-name.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { DENIED_TTL } from "../../../replica/consensus/lease-manager.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { LeaseContext } from "../context.ts";
import { ForwardedCall } from "../forward/forwarded-call.ts";
import type { MovableStream } from "../forward/movable.ts";
import { answerWithHeader, headerOf } from "../headers.ts";
import {
  fromLogin,
  identify,
  isTokenAhead,
  lostIdentityError,
  authRevisionError,
  atCurrentAuthRevision,
  toLogin,
  originForAnyCaller,
  type Principal,
} from "../access/principal.ts";
import { replyBytesMaxOf } from "../range/response-sizes.ts";
import type { Unary } from "../row.ts";
import { type ClientLeaderRpc, runOnLeader } from "../run-on-leader.ts";
import type { Answer } from "../write/proposal.ts";
import { proposeCall } from "../write/write.ts";

/** What a lease is estimated to add to the database, as in etcd. */
const LEASE_BYTES = 64;
/** The memory that a lease or a key takes in a response before that is encoded. */
const LISTED_ITEM_BYTES = 128;
const KEYS_PER_TURN = 8_192;
/** A renewal in progress takes over a kilobyte. Beyond this many on one stream, only their IDs wait. */
const RENEWING_MAX = 10_000;
/** A stream with more waiting IDs ends with an error. */
const UNSTARTED_MAX = 500_000;

export const grant: Unary<LeaseContext> = (context, call, message, principal) => {
  const request = decodeLeaseGrantRequest(message);
  const error = checkLeaseGrant(request, LEASE_TTL_MAX) ?? context.quota.errorFor(LEASE_BYTES);
  if (error !== null) {
    fail(call, error);
    return;
  }
  const id = request.id === NO_LEASE ? unusedLeaseId(context.replica) : request.id;
  const ttl = grantedTtl(request.ttl, context.replica.config.electionMs);
  context.observers.emit("leaseCallOpened", call);
  const answer: Answer = (replica, _call, reply) => {
    context.observers.emit("leaseGranted", call, id, principal?.user ?? certificateName(call));
    answerGrant(replica, call, reply);
  };
  proposeCall(
    context.replica,
    call,
    CommandField.leaseGrant,
    encodeLeaseGrantRequest({ id, ttl }),
    answer,
    originForAnyCaller(context.replica, principal),
  );
};

function unusedLeaseId(replica: Replica): bigint {
  for (;;) {
    const id = replica.requestIds.nextLease();
    if (!replica.machine.lessor.has(id)) return id;
  }
}

function answerGrant(replica: Replica, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "leaseGrant") return;
  const { id, ttl } = reply;
  const header = headerOf(replica, reply.revision);
  call.reply(encodeLeaseGrantResponse({ header, id, ttl, error: "" }));
}

/**
 * Revokes a lease. While authentication is on, the caller must be an existing user even if the lease has no keys, unlike in etcd.
 *
 * `grant` is more lenient: if the caller's certificate names no user, the member proposes the entry as its own, and such an entry
 * is applied without a permission check. That would be unsafe for a revoke. A key can be attached to the lease between this
 * member's check and the entry, and would then be deleted without permission.
 */
export const revoke: Unary<LeaseContext> = (context, call, message, principal) => {
  const { id } = decodeLeaseRevokeRequest(message);
  context.observers.emit("revokeRequested", call, id, principal?.user ?? "");
  proposeCall(context.replica, call, CommandField.leaseRevoke, message, answerRevoke, principal);
};

const answerRevoke = answerWithHeader(encodeLeaseRevokeResponse);

export function openKeepAlive(
  context: LeaseContext,
  call: StreamCall,
  position: StreamPosition | null,
): MovableStream {
  return new KeepAliveCall(
    context,
    call,
    position?.login == null ? null : fromLogin(context.replica, position.login),
  );
}

/**
 * A client's stream of renewals. Responses are sent in the order of the requests. While this member cannot serve the stream, the
 * stream moves to a peer, and later back (forward/moving-stream.ts).
 *
 * A renewal takes one of three paths:
 * - This member leads, renews the lease at once, and owes no earlier response. It answers at once, which is the common case.
 * - The renewal needs the leader or a quorum, or an earlier response is pending. `#answerLater` sends the response in its turn.
 * - The renewal seems forbidden. The member catches up and checks again, and `#answerLater` sends the response or the error.
 */
class KeepAliveCall implements MovableStream, Renewer {
  readonly #context: LeaseContext;
  readonly #call: StreamCall;
  readonly #certificateName: string;
  /** Settles when the last pending response has been sent. The next response waits for it. Null if none is pending. */
  #lastPendingResponse: Promise<void> | null = null;
  /** The renewals whose responses are pending, in order. Each is an object, because the same lease may be there several times. */
  readonly #unanswered = new Set<{ readonly id: bigint }>();
  /** The renewals that come after `#unanswered`. */
  #unstarted: bigint[] = [];
  #halfClosed = false;
  /** Such a token may be the only sign that the cluster has turned authentication on. False once the member has caught up. */
  #isTokenAhead: boolean;
  /** Null until the first message that arrives while authentication is on. */
  #principal: Principal | null;

  constructor(context: LeaseContext, call: StreamCall, principal: Principal | null) {
    this.#principal = principal;
    this.#context = context;
    this.#call = call;
    this.#certificateName = certificateName(call);
    context.observers.emit("leaseCallOpened", call);
    this.#isTokenAhead = principal === null && isTokenAhead(context, call);
  }

  /** The name under which the lease's holder is recorded: the stream's user, or else the common name of its certificate. */
  get #user(): string {
    return this.#principal?.user ?? this.#certificateName;
  }

  onMessage(message: Uint8Array): void {
    try {
      const { id } = decodeLeaseKeepAliveRequest(message);
      if (this.#unstarted.length === 0 && this.#unanswered.size < RENEWING_MAX) this.#renew(id);
      else if (this.#unstarted.push(id) > UNSTARTED_MAX)
        fail(this.#call, API_ERRORS.tooManyRequests);
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  #renew(id: bigint): void {
    try {
      const { following, store } = this.#context.replica.machine;
      const { revision } = store;
      // A renewal is forbidden in a cluster that follows another one, and for a user without the permission. This member's state
      // may be stale, so it catches up and checks again before it rejects the renewal.
      const seemsForbidden = following.isActive || this.#isTokenAhead || !this.#isAllowed(id);
      if (seemsForbidden) {
        this.#answerLater(id, revision, this.#catchUpAndRenew(id));
        return;
      }
      const renewal = this.#context.leases.renew(id, this, this.#isAllowed);
      if (
        this.#lastPendingResponse === null &&
        !(renewal instanceof Promise) &&
        renewal.kind === "renewed"
      ) {
        this.#answer(id, revision, renewal.ttl);
        return;
      }
      this.#context.observers.emit("renewalDelayed", this.#call, id, this.#user);
      const isChecked = this.#principal !== null;
      const ttl = renewedTtl(this.#context, id, { user: this.#user, isChecked }, renewal).then(
        (seconds) => (seconds === DENIED_TTL ? this.#catchUpAndRenew(id) : seconds),
      );
      this.#answerLater(id, revision, ttl);
    } catch (error) {
      failWith(this.#call, error);
    }
  }

  /**
   * Called during `leases.renew(id, this)` if that renews the lease at once. Any other renewal is recorded when it has succeeded,
   * in `#answerLater`.
   */
  onRenewed(lease: LeaseView, nowMs: number): void {
    this.#context.observers.emit("renewedAtOnce", this.#call, lease, this.#user, nowMs);
  }

  onHalfClose(): void {
    this.#halfClosed = true;
    if (this.#lastPendingResponse === null) this.#call.end(Status.ok, "");
  }

  onClose(): void {
    this.#unanswered.clear();
    this.#unstarted = [];
  }

  /**
   * Returns what another member needs to continue the stream. That member repeats the renewals that have no answer yet, which
   * does no harm.
   */
  handOver(): StreamPosition {
    const ids = Array.from(this.#unanswered, ({ id }) => id).concat(this.#unstarted);
    const requests = ids.map((id) => copyBytes(encodeLeaseKeepAliveRequest({ id })));
    return {
      appliedIndex: 0,
      login: this.#principal && toLogin(this.#principal),
      watchers: [],
      nextWatchId: 0,
      requests,
    };
  }

  /**
   * Whether the stream can be ended without harm to the client. That is always so, because the client repeats a renewal until it
   * gets an answer.
   */
  prepareToResume(): boolean {
    return true;
  }

  readonly #isAllowed = (id: bigint): boolean =>
    !this.#context.replica.machine.auth.enabled || this.#permissionError(id) === null;

  /**
   * Returns the error if the stream's user may not renew the lease, or null if the user may. A renewal needs the permission to
   * write the lease's keys. A stream may outlive its token: its user stays authenticated until the user is deleted or gets
   * another password.
   */
  #permissionError(id: bigint): ApiError | null {
    const context = this.#context;
    if (this.#principal === null) {
      const found = identify(context, this.#call);
      if (found.kind === "denied") return found.error;
      this.#principal = found.principal;
      if (this.#call instanceof ForwardedCall)
        this.#call.onAuthorized({ appliedIndex: 0, login: toLogin(found.principal) });
    }
    const lost = lostIdentityError(context.replica, this.#principal);
    if (lost !== null) return lost;
    // The stream may be older than the last change of users or roles, so the principal gets their current revision.
    const currentPrincipal = atCurrentAuthRevision(context.replica, this.#principal);
    return context.replica.machine.authorizer.checkLease(currentPrincipal, "leaseWrite", id);
  }

  /**
   * Renews the lease if that is allowed, and resolves with its TTL. The member catches up first, because it may not yet have
   * applied the entry that grants the permission, or that ends the following of another cluster.
   */
  async #catchUpAndRenew(id: bigint): Promise<number> {
    const context = this.#context;
    await linearize(context.replica);
    this.#isTokenAhead = false;
    const { auth, following } = context.replica.machine;
    if (following.isActive) throw toError(FOLLOW_ERRORS.following);
    const error = auth.enabled ? this.#permissionError(id) : null;
    // This check has seen all that was committed before the renewal arrived, so the leader need not repeat it.
    const caller = { user: this.#user, isChecked: false };
    if (error === null) return await renewedTtl(context, id, caller, context.leases.renew(id));
    context.observers.emit("renewalRejected", this.#call, id);
    throw toError(error);
  }

  /** Sends the response once `ttl` is known and all earlier responses were sent. */
  #answerLater(id: bigint, revision: number, ttl: Promise<number>): void {
    const { observers } = this.#context;
    observers.emit("renewalAwaited", ttl);
    ttl.catch(() => {}); // `answered` handles the error, once the responses before it were sent
    const renewal = { id };
    this.#unanswered.add(renewal);
    const answered: Promise<void> = Promise.resolve(this.#lastPendingResponse)
      .then(() => ttl)
      .then((seconds) => {
        if (seconds > 0) observers.emit("renewedLater", this.#call, id, this.#user);
        if (!this.#unanswered.delete(renewal)) return; // The stream has closed or moved.
        this.#answer(id, revision, seconds);
        if (this.#unstarted.length > 0 && this.#unanswered.size <= RENEWING_MAX / 2)
          for (const next of this.#unstarted.splice(0, RENEWING_MAX / 2)) this.#renew(next);
        if (this.#lastPendingResponse !== answered) return; // A later response is pending.
        this.#lastPendingResponse = null;
        if (this.#halfClosed) this.#call.end(Status.ok, "");
      })
      .catch((error: unknown) => {
        if (this.#unanswered.has(renewal)) failWith(this.#call, error);
      });
    this.#lastPendingResponse = answered;
  }

  #answer(id: bigint, revision: number, ttl: number): void {
    const { observers } = this.#context;
    if (ttl > 0) observers.emit("streamRequestSucceeded", this.#call);
    else observers.emit("streamRequestFailed", this.#call, API_ERRORS.leaseNotFound.text);
    this.#call.send(
      encodeLeaseKeepAliveResponseRaw(this.#context.replica.header(revision), id, ttl),
    );
  }
}

/**
 * Resolves with the renewed lease's TTL, or 0 if there is no such lease. `first` is the result of the first attempt, which the
 * caller has made on this member, and which may still be in progress. If this member could not renew the lease, asks the leader.
 * With `isChecked`, another leader checks the permission too. Resolves with `DENIED_TTL` if a check has failed.
 */
async function renewedTtl(
  context: LeaseContext,
  id: bigint,
  { user, isChecked }: { readonly user: string; readonly isChecked: boolean },
  first: ReturnType<LeaseContext["leases"]["renew"]>,
): Promise<number> {
  if (!(first instanceof Promise) && first.kind === "renewed") return first.ttl;
  // `begun` is the caller's attempt, if it is still in progress. The first local try waits for it instead of renewing again.
  let begun = first instanceof Promise ? first : null;
  // `runOnLeader` may try several times: with the first callback while this member leads, and otherwise with the second.
  return await runOnLeader(
    context.replica,
    "read",
    async () => {
      const attempt = begun ?? context.leases.renew(id);
      begun = null;
      const renewal = await attempt;
      if (renewal.kind === "denied") return DENIED_TTL;
      if (renewal.kind !== "renewed") throw toError(API_ERRORS.notLeader);
      return renewal.ttl;
    },
    (leader) => context.replica.peers.renewLease(leader, id, user, isChecked),
  );
}

export const timeToLive: ClientLeaderRpc<
  LeaseContext,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse
> = {
  via: Peer.leaseTimeToLive,
  kind: "read",
  replyBytes({ replica: { machine } }, { id, keys }) {
    if (!keys) return 0;
    const lease = machine.lessor.find(id);
    const [sample = ""] = lease?.keys() ?? [];
    return (1 + (lease?.keyCount ?? 0)) * (LISTED_ITEM_BYTES + sample.length);
  },
  run: timeToLiveAsLeader,
  finish: finishWithPermissionCheck(keysPermissionError),
};

export const leases: ClientLeaderRpc<LeaseContext, LeaseLeasesRequest, LeaseLeasesResponse> = {
  via: Peer.leaseLeases,
  kind: "read",
  replyBytes: ({ replica: { machine } }) => (1 + machine.lessor.size) * LISTED_ITEM_BYTES,
  async run(context) {
    await linearize(context.replica);
    const bytes = context.replica.machine.lessor.size * LISTED_ITEM_BYTES;
    return await withinBudget(context, bytes, async () =>
      toLeasesResponse(
        context.replica,
        await inTurns(context.replica.machine.lessor.listInSlices()),
      ),
    );
  },
  finish: finishWithPermissionCheck(leasesPermissionError),
  // Without a leader, the member lists its own leases. etcd answers without a quorum, and `etcdctl lease list` has no time limit.
  withoutLeader(context, principal) {
    const response = toLeasesResponse(context.replica, context.replica.machine.lessor.list());
    const error =
      authRevisionError(context.replica, principal) ??
      leasesPermissionError(context, principal, response);
    if (error !== null) throw toError(error);
    return response;
  },
};

/**
 * Builds a response that lists about `bytes`. Any list waits for a turn, because one read index releases many calls at once. A
 * large one also waits for the account `responses`, as a large range does.
 */
async function withinBudget<Response>(
  { memory: { responses } }: LeaseContext,
  bytes: number,
  build: () => Response | Promise<Response>,
): Promise<Response> {
  if (bytes <= PART_BYTES) {
    if (bytes > 0) await systemScheduler.turn(UNKNOWN_CALLER);
    return await build();
  }
  if (responses.freeBytes > 0) responses.add(bytes);
  else
    await new Promise((resolve) =>
      responses.wait({ caller: UNKNOWN_CALLER, resume: () => resolve(responses.add(bytes)) }),
    );
  try {
    await systemScheduler.turn(UNKNOWN_CALLER);
    return await build();
  } finally {
    // By then, the caller has encoded the response.
    setImmediate(() => responses.add(-bytes));
  }
}

function toLeasesResponse(replica: Replica, ids: readonly bigint[]): LeaseLeasesResponse {
  const header = headerOf(replica, replica.machine.store.revision);
  return { header, leases: ids.map((id) => ({ id })) };
}

/** Runs the work to its end, and waits for a turn whenever it yields. */
function inTurns<Result>(work: Generator<undefined, Result>): Promise<Result> {
  return runWithPauses(work, () => systemScheduler.turn(UNKNOWN_CALLER));
}

/**
 * Returns the `finish` step of a `LeaderRpc`, which the client's member runs on the leader's response. The step rejects if users
 * or roles have changed since the call was authorized, or if `check` returns an error. Otherwise it gives the response a header
 * with the higher of this member's revision and the leader's.
 */
function finishWithPermissionCheck<Response extends Pick<LeaseLeasesResponse, "header">>(
  check: (
    context: LeaseContext,
    principal: Principal | null,
    response: Response,
  ) => ApiError | null,
) {
  return async (
    context: LeaseContext,
    response: Response,
    principal: Principal | null,
  ): Promise<Response> => {
    const { replica } = context;
    // The permission must be checked against users and leases that are as new as the leader's answer.
    if (replica.machine.auth.enabled && !replica.isLeader()) await linearize(replica);
    const error = authRevisionError(replica, principal) ?? check(context, principal, response);
    if (error !== null) throw toError(error);
    const revision = Math.max(replica.machine.store.revision, response.header?.revision ?? 0);
    return { ...response, header: headerOf(replica, revision) };
  };
}

/** Returns an error if the user may not read one of the lease's keys, and null otherwise. */
function keysPermissionError(
  context: LeaseContext,
  principal: Principal | null,
  { keys }: LeaseTimeToLiveResponse,
): ApiError | null {
  const { auth, authorizer } = context.replica.machine;
  const [first, last] = [keys[0], keys.at(-1)];
  if (principal === null || !auth.enabled || first === undefined || last === undefined) return null;
  const check = (key: Uint8Array, rangeEnd: Uint8Array): ApiError | null =>
    authorizer.checkKeys(principal, { kind: "range", value: rangeRequest({ key, rangeEnd }) });
  // The keys are sorted, and most users may read everything between them.
  if (check(first, fromKey(successor(toKey(last)))) === null) return null;
  for (const key of keys) {
    const error = check(key, EMPTY);
    if (error !== null) return error;
  }
  return null;
}

async function timeToLiveAsLeader(
  context: LeaseContext,
  request: LeaseTimeToLiveRequest,
): Promise<LeaseTimeToLiveResponse> {
  await linearize(context.replica);
  const keyCount = request.keys
    ? (context.replica.machine.lessor.find(request.id)?.keyCount ?? 0)
    : 0;
  const bytes = keyCount * LISTED_ITEM_BYTES;
  if (bytes > replyBytesMaxOf(context.memory))
    throw new QuorateError(
      "resourceExhausted",
      `the lease has ${keyCount} keys, which is too many for one reply: ask without keys, or raise --response-budget-bytes`,
    );
  return await withinBudget(context, bytes, () => describeLease(context.replica, request));
}

async function describeLease(
  replica: Replica,
  request: LeaseTimeToLiveRequest,
): Promise<LeaseTimeToLiveResponse> {
  const { following, lessor, store } = replica.machine;
  // This member may have lost leadership meanwhile, and only the leader knows the remaining time. In a cluster that follows
  // another one, no member knows it, and each lease has its whole time left.
  if (!lessor.isPrimary && !following.isActive) throw toError(API_ERRORS.notLeader);
  const header = headerOf(replica, store.revision);
  const time = lessor.timeToLive(request.id, performance.now());
  if (time === undefined) return { header, id: request.id, ttl: -1, grantedTtl: 0, keys: [] };
  const keys = request.keys ? await encodeSorted([...(lessor.find(request.id)?.keys() ?? [])]) : [];
  return { header, id: request.id, ttl: time.ttl, grantedTtl: time.grantedTtl, keys };
}

async function encodeSorted(keys: readonly Key[]): Promise<Uint8Array[]> {
  const encoded: Uint8Array[] = [];
  for (const key of await inTurns(sortInSlices(keys, compareKeys)))
    if (encoded.push(fromKey(key)) % KEYS_PER_TURN === 0)
      await systemScheduler.turn(UNKNOWN_CALLER);
  return encoded;
}

/** Returns an error unless the user may read all keys of all listed leases, as in etcd. */
function leasesPermissionError(
  { replica: { machine } }: LeaseContext,
  principal: Principal | null,
  { leases: listed }: LeaseLeasesResponse,
): ApiError | null {
  if (principal === null) return null;
  for (const { id } of listed) {
    const error = machine.authorizer.checkLease(principal, "leaseRead", id);
    if (error !== null) return error;
  }
  return null;
}
