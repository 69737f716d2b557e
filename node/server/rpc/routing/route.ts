/**
 * Decides what happens to a call before it reaches its handler. The decision is pure: `facts.ts` collects what it depends on, and
 * `routing.ts` carries it out. `src/api/member-states.ts` declares how a member handles calls in each state.
 */
import type { GateState } from "../../../replica/upkeep/restart-gate.ts";
import type { CallHandling } from "../../../../src/api/member-states.ts";

export interface MemberFacts {
  readonly calls: CallHandling;
  readonly hasLeader: boolean;
  readonly isLearner: boolean;
  /** Whether the member runs on a wrong disk, such as an old copy. */
  readonly hasWrongDisk: boolean;
  /** Whether a majority has other data than the member. Its log is intact. */
  readonly isOutvoted: boolean;
  readonly gate: GateState;
  /** Whether the member has yet to find out if a standby has taken over while it was down. */
  readonly mayBeReplaced: boolean;
  /** Whether streams get nothing from this member, or get it late. */
  readonly areStreamsStuck: boolean;
  readonly lacksCpu: boolean;
  /** Whether the member applies entries within an election timeout. */
  readonly keepsUp: boolean;
  /** Whether the forwarding peer has just lost a call. The member chooses another one at the next heartbeat. */
  readonly isForwardingPeerLost: boolean;
  /** Whether the member has passed on a response that is newer than its own data. */
  readonly isBelowFloor: boolean;
}

export interface CallFacts {
  /** A stream that is "movable" can continue at another member, as a watch can. */
  readonly form: "unary" | "stream" | "movable";
  /**
   * - "go": etcd's Go client, which tries its next endpoint after some errors.
   * - "connectedElsewhere": Quorate's client library, while it also has a connection to another member.
   * - "namesMember": the application wants the answer from this member and no other.
   */
  readonly client: "go" | "connectedElsewhere" | "namesMember" | "other";
  /** Whether another member may answer. That is not so for a call about this member, or for one that a peer has forwarded. */
  readonly mayReroute: boolean;
  /** False for a call that has come back after the member steered it away. */
  readonly maySteer: boolean;
  readonly needsQuorum: boolean;
  /** Whether the client wants the call to fail while the member has no leader. */
  readonly requiresLeader: boolean;
  /** Whether the member may answer from its own state. A write is instead checked and answered when its entry is applied. */
  readonly readsState: boolean;
  readonly isRange: boolean;
  /** Whether the call is a watch or has a large reply, and so would load the forwarding peer and the link to it. */
  readonly isBulky: boolean;
  readonly isDiagnostic: boolean;
  readonly isServedByLearner: boolean;
  /** Whether an outvoted member serves the call, because the answer has none of its keys. */
  readonly isServedWhileOutvoted: boolean;
  /** Whether all members are known to have the method. */
  readonly isImplemented: boolean;
  /** Whether forwarding would send a credential without TLS, although the client may have sent it with TLS. */
  readonly exposesCredential: boolean;
  /** Whether the client may already have seen newer data than this member has applied. */
  readonly needsNewerData: boolean;
}

/** The errors with which a member ends a call that it has not executed. */
export type Rejection =
  /** Quorate's client library repeats the call at another member. */
  | "redirect"
  /** etcd's Go client repeats the call at its next endpoint. */
  | "repeat"
  /** The error says why the member is not ready. */
  | "unavailable"
  | "noLeader"
  | "nonVoter"
  | "unimplemented";

export type Route =
  | "serve"
  /** The call waits, and is routed again at each cycle of the Raft loop. */
  | "hold"
  /** The forwarding peer, a ready peer, serves the call. */
  | "forward"
  /** etcd's Go client is sent to its next endpoint. If it has none, the call comes back, and is routed without `maySteer`. */
  | "steer"
  | Rejection;

/** Whether nothing about the member keeps it from serving a call. A healthy member then need not collect the call's facts. */
export function isUnhindered(member: MemberFacts): boolean {
  return (
    member.calls === "serve" &&
    member.gate === "open" &&
    member.hasLeader &&
    !member.hasWrongDisk &&
    !member.mayBeReplaced &&
    !member.isBelowFloor &&
    !member.isLearner
  );
}

export function routeCall(member: MemberFacts, call: CallFacts): Route {
  const mayReroute = call.mayReroute && member.calls !== "serve" && member.calls !== "hold";
  return (mayReroute ? routeElsewhere(member, call) : null) ?? routeHere(member, call);
}

/** Whether the call belongs at the forwarding peer. A movable stream asks again for as long as it is open. */
export function isForwarded(member: MemberFacts, call: CallFacts): boolean {
  if (member.calls !== "forward" || !call.mayReroute || isKept(member, call)) return false;
  return call.client !== "namesMember" && !call.exposesCredential;
}

/** Whether a member that forwards other calls is still the better place for this one. */
function isKept({ gate, keepsUp }: MemberFacts, call: CallFacts): boolean {
  // Until the gate opens, the member does not know what it applied before its restart. So it cannot tell the forwarding peer how
  // much to apply first.
  return (call.isBulky && keepsUp) || (!call.needsQuorum && gate !== "open");
}

/** Returns the route by which the call reaches another member, or null if the call stays. */
function routeElsewhere(member: MemberFacts, call: CallFacts): Route | null {
  const { calls } = member;
  const isRejected = calls === "withhold" || (calls === "reject" && call.needsQuorum);
  const isAnsweredAlone = call.form === "unary" && !call.needsQuorum && !isRejected;
  if (call.client === "connectedElsewhere" && !isAnsweredAlone) return "redirect";
  if (isRejected) return rejectionOf(member, call);
  if (isForwarded(member, call)) return member.isForwardingPeerLost ? "hold" : "forward";
  if (calls === "forward" && isKept(member, call)) return null;
  // If the member lacks CPU time, a unary call has already waited by the time that it gets here.
  const isSoonerElsewhere =
    call.form === "unary" ? call.needsQuorum && !member.lacksCpu : member.areStreamsStuck;
  return isSoonerElsewhere && call.client === "go" && call.maySteer ? "steer" : null;
}

/** Returns the error after which the client's library tries again. */
function rejectionOf({ calls }: MemberFacts, call: CallFacts): Rejection {
  // The Go client repeats a range whatever the error's text is, so a range gets the real reason for the client's log.
  if (call.client === "go") return call.isRange ? "unavailable" : "repeat";
  return calls === "reject" && call.requiresLeader ? "noLeader" : "unavailable";
}

function routeHere(member: MemberFacts, call: CallFacts): Route {
  const lacksLeader = call.requiresLeader && !member.hasLeader && !isLeftToWatchdog(member, call);
  // The diagnostic streams feed backups and standbys, which must not get the data of a wrong disk.
  if (member.hasWrongDisk && !(call.isDiagnostic && call.form === "unary")) return "unavailable";
  if (member.isOutvoted && !call.isServedWhileOutvoted) return "unavailable";
  if (!member.hasWrongDisk && !lacksLeader && mustWait(member, call)) return "hold";
  if (member.isLearner && !call.isServedByLearner) return "nonVoter";
  if (lacksLeader) return "noLeader";
  return call.isImplemented ? "serve" : "unimplemented";
}

/** Whether a stream that requires a leader is accepted without one. The watchdog ends it if no leader is elected soon. */
function isLeftToWatchdog({ calls }: MemberFacts, call: CallFacts): boolean {
  if (call.form !== "movable") return false;
  // The stream can still move to the forwarding peer.
  if (calls === "forward") return call.mayReroute;
  // After this member has sent etcd's Go client away, that client may come back, and would give up a watch after "no leader".
  return (calls === "steer" || calls === "reject") && call.client === "go";
}

function mustWait(member: MemberFacts, call: CallFacts): boolean {
  const { calls, gate, hasLeader } = member;
  // Diagnostic calls pass, because the standby may be asking for this cluster's role at the same time.
  if (member.mayBeReplaced && call.needsQuorum && !call.isDiagnostic) return true;
  // The call could also wait in the Raft loop, but from there it could no longer be forwarded.
  const mayGetForwardingPeer =
    calls === "hold" || (calls === "steer" && !hasLeader && call.form === "unary");
  if (mayGetForwardingPeer && call.mayReroute && call.needsQuorum) return true;
  const passesGate = gate === "open" || (gate === "overdue" && call.isDiagnostic);
  return (call.readsState && !passesGate) || call.needsNewerData;
}
