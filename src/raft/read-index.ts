/**
 * Linearizable reads (Ongaro's thesis, section 6.4). A read is confirmed at a commit index once a quorum has shown, after the
 * read arrived, that it knows no newer leader. A read that cannot be confirmed is reported as lost.
 *
 * Reads are handled once per cycle, which is the time between two Readys:
 *
 * - A follower sends the leader one request for all its reads of the cycle.
 * - The leader forms one batch of its own reads and the followers' requests. Each batch gets a new number, its context, which
 *   heartbeats carry. Once a quorum has echoed this context or a newer one, the batch and all older ones are confirmed.
 *
 * A follower's request proves as much as its echo would: it was sent after the read arrived, and in the leader's term. So with
 * three voters, the leader answers that request without asking another member.
 *
 * Two kinds of numbers are named `request`. In messages and as a key of `requestedReads`, it is the follower's number for its
 * request to the leader. In a Ready, it is the caller's number for one read. A `PendingRead` has the first kind if it is from a
 * follower, and the second kind if it is the leader's own.
 */
import type {
  RequestedReads,
  Core,
  FollowerRole,
  LeaderRole,
  PendingRead,
  StepOutcome,
} from "./core.ts";
import { reachesLeader } from "./core.ts";
import type { HeartbeatReply, ReadIndexMessage, ReadIndexReply } from "./message.ts";
import { quorumReached } from "./suspension.ts";
import type { Index } from "./types.ts";

/** A read that is not confirmed after this many election timeouts fails. By then the client has stopped waiting. */
const READ_TIMEOUTS_MAX = 5;

export function read(core: Core, request: number): StepOutcome {
  const { role } = core;
  switch (role.kind) {
    case "leader":
      role.newReads.push({ from: core.id, request, arrivedTick: core.ticks });
      core.dirty = true;
      return "done";
    case "follower":
      if (!reachesLeader(role)) return "noLeader";
      role.newReads.push(request);
      core.dirty = true;
      return "done";
    default:
      return "noLeader";
  }
}

export function onReadIndex(core: Core, leader: LeaderRole, message: ReadIndexMessage): void {
  leader.newReads.push({ from: message.from, request: message.request, arrivedTick: core.ticks });
  core.dirty = true;
}

/** Confirms the reads that the leader has answered. An unknown request number is ignored: it was answered or given up before. */
export function onReadIndexReply(core: Core, role: FollowerRole, message: ReadIndexReply): void {
  if (message.from !== role.leader) return;
  const requested = role.requestedReads.get(message.request);
  if (requested === undefined) return;
  role.requestedReads.delete(message.request);
  for (const request of requested.requests) core.reads.push({ request, index: message.index });
}

/** Sends the leader one request for all reads of the cycle. */
export function requestReadIndex(core: Core, role: FollowerRole): void {
  if (role.newReads.length === 0) return;
  const request = core.nextReadRequest++;
  role.requestedReads.set(request, { requests: role.newReads, sentTick: core.ticks });
  role.newReads = [];
  askLeader(core, role, request);
}

function askLeader(core: Core, { leader: to }: FollowerRole, request: number): void {
  core.send.push({ kind: "readIndex", from: core.id, to, term: core.term, request });
}

/**
 * Repeats unanswered requests every half election timeout, because a reset connection may have lost a request or its reply. The
 * reply to either request is valid, since the read is older than both.
 */
export function repeatReadRequests(core: Core): void {
  const { role } = core;
  if (role.kind !== "follower") return;
  const interval = Math.ceil(core.config.electionTicks / 2);
  for (const [request, requested] of role.requestedReads) {
    const waitedTicks = core.ticks - requested.sentTick;
    if (waitedTicks % interval === 0) askLeader(core, role, request);
  }
}

/**
 * Forms a batch of the new reads. A new leader first commits an entry of its own term: until then its commit index may be lower
 * than what was already read elsewhere.
 */
export function batchReads(core: Core, leader: LeaderRole): void {
  if (leader.newReads.length === 0 || core.log.committed < leader.termStart) return;
  const index = core.log.committed;
  const reads: PendingRead[] = [];
  for (const pending of leader.newReads) {
    // The read needs no heartbeats if the leader and the member that asked are a quorum. `quorumReached` returns the greatest
    // value that a quorum has, so these two members get 1, and all others 0.
    const hasQuorum = quorumReached(core, leader, 1, ({ id }) => Number(id === pending.from)) > 0;
    if (hasQuorum) confirm(core, pending, index);
    else reads.push(pending);
  }
  leader.newReads = [];
  if (reads.length === 0) return;
  leader.lastReadContext++;
  leader.readBatches.push({ context: leader.lastReadContext, index, reads });
  for (const progress of leader.others) progress.heartbeatDue = true;
}

/** Notes the context that a follower has echoed. The reply belongs to this term, since `Raft` drops those of earlier terms. */
export function onReadAck(core: Core, leader: LeaderRole, message: HeartbeatReply): void {
  const progress = leader.progress.get(message.from);
  if (progress === undefined || message.context <= progress.readAck) return;
  progress.readAck = message.context;
  confirmReads(core, leader);
}

/** Answers all batches that a quorum has confirmed. */
export function confirmReads(core: Core, leader: LeaderRole): void {
  if (leader.readBatches.length === 0) return;
  const confirmedContext = quorumReached(
    core,
    leader,
    leader.lastReadContext,
    ({ readAck }) => readAck,
  );
  let count = 0;
  for (const batch of leader.readBatches) {
    if (batch.context > confirmedContext) break;
    for (const pending of batch.reads) confirm(core, pending, batch.index);
    count++;
  }
  if (count > 0) leader.readBatches.splice(0, count);
}

/** Reports all open reads as lost, because the leader is lost or has changed. */
export function loseReads(core: Core): void {
  // Confirmed reads that are not handed out yet are lost too: the change of leader is in the same Ready, and a read must get one
  // result.
  for (const state of core.reads) core.readsLost.push(state.request);
  core.reads = [];
  const { role } = core;
  if (role.kind === "leader") {
    for (const pending of role.newReads) losePending(core, pending);
    for (const batch of role.readBatches)
      for (const pending of batch.reads) losePending(core, pending);
    role.newReads = [];
    role.readBatches = [];
  } else if (role.kind === "follower") {
    for (const request of role.newReads) core.readsLost.push(request);
    for (const requested of role.requestedReads.values()) loseRequested(core, requested);
    role.newReads = [];
    role.requestedReads.clear();
  }
}

/** Gives up reads that have waited too long, so that a lost message does not hold one forever. */
export function expireReads(core: Core): void {
  const { role } = core;
  const lastExpiredTick = core.ticks - READ_TIMEOUTS_MAX * core.config.electionTicks;
  if (role.kind === "follower") {
    for (const [request, requested] of role.requestedReads) {
      if (requested.sentTick > lastExpiredTick) break; // they are in the order in which they were sent
      loseRequested(core, requested);
      role.requestedReads.delete(request);
    }
  } else if (role.kind === "leader") {
    role.newReads = dropExpired(core, role.newReads, lastExpiredTick);
    while (role.readBatches.length > 0) {
      const [batch] = role.readBatches;
      // A batch expires as a whole, when its newest read does.
      if (batch === undefined || (batch.reads.at(-1)?.arrivedTick ?? 0) > lastExpiredTick) break;
      for (const pending of batch.reads) losePending(core, pending);
      role.readBatches.shift();
    }
  }
}

/** Number of reads that wait here for confirmation. */
export function countReads(core: Core): number {
  const { role } = core;
  if (role.kind === "leader") {
    return role.readBatches.reduce((sum, batch) => sum + batch.reads.length, role.newReads.length);
  }
  if (role.kind !== "follower") return 0;
  let count = role.newReads.length;
  for (const requested of role.requestedReads.values()) count += requested.requests.length;
  return count;
}

/** Reports the expired reads as lost, and returns the others. `reads` is in the order of arrival. */
function dropExpired(core: Core, reads: PendingRead[], lastExpiredTick: number): PendingRead[] {
  let count = 0;
  for (const pending of reads) {
    if (pending.arrivedTick > lastExpiredTick) break;
    losePending(core, pending);
    count++;
  }
  return count === 0 ? reads : reads.slice(count);
}

function confirm(core: Core, pending: PendingRead, index: Index): void {
  if (pending.from === core.id) {
    core.reads.push({ request: pending.request, index });
    return;
  }
  const { id: from, term } = core;
  core.send.push({
    kind: "readIndexReply",
    from,
    to: pending.from,
    term,
    request: pending.request,
    index,
  });
}

function loseRequested(core: Core, requested: RequestedReads): void {
  for (const request of requested.requests) core.readsLost.push(request);
}

/** Reports one of this member's own reads as lost. A follower gets no reply: it notices a new leader or a timeout by itself. */
function losePending(core: Core, pending: PendingRead): void {
  if (pending.from === core.id) core.readsLost.push(pending.request);
}
