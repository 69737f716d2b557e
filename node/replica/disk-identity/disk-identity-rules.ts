/**
 * Decides whether this member may exchange Raft messages. The decision is a pure function from a state and an input to the next
 * state and its effects. `disk-identity.ts` collects the inputs and carries out the effects. `DESIGN.md` explains the rules.
 *
 * A member that starts on an empty disk or on an older copy has forgotten data. It may even have another history than its peers:
 * other entries under the same terms and indexes. Members detect both cases from their handshakes. `forgotten.ts` describes their
 * two parts, the standing and the sighting.
 *
 * A member that has forgotten data is suspended: until it has caught up, its vote counts only if all voters agree. A suspension
 * is not one of the states, because a member can be suspended in any of them.
 */
import type { Handshake, Sighting, Standing } from "../../../src/api/gen/peer.ts";
import type { Contradiction } from "../../../src/raft/contradiction.ts";
import { majority } from "../../../src/raft/quorum.ts";
import { hasForgotten } from "./forgotten.ts";
import { hasReplaced, type Kinship } from "./history.ts";

export type DiskIdentityState =
  /**
   * The member waits for its peers. Otherwise it could form a quorum with a peer that does not know about its lost data, before a
   * peer that does know has answered.
   */
  | { readonly kind: "meetingPeers" }
  | { readonly kind: "verified" }
  | {
      readonly kind: "keptOut";
      /**
       * "minority": too many voters have another history. The state ends when enough voters share this member's history again.
       *
       * "conflictingEntry": a leader has sent an entry that differs from one that this member has committed. The state lasts
       * until the process ends.
       */
      readonly reason: "minority" | "conflictingEntry";
      readonly hasMetPeers: boolean;
    };

/** The wait for the peers is over: each peer has answered or could not be reached, or an election timeout has passed. */
interface PeersMet {
  readonly kind: "peersMet";
}

/** A peer has seen this member with data that its disk lacks. */
interface Accusation {
  readonly kind: "accusation";
  readonly own: Standing;
  /** The handshake of the accusing peer. */
  readonly theirs: Handshake;
  /** That peer's sighting of this member. */
  readonly seen: Sighting;
  /** Whether the two members have the same history. */
  readonly kinship: Kinship;
  /** This member's ID. */
  readonly self: bigint;
  /** This process has been part of a quorum that commits. */
  readonly hasServed: boolean;
  /**
   * The peer has reported a sighting of this member's current run before. If `seen` names another run, that run therefore came
   * after this one, and is newer than this disk. For example, while this process was cut off, a second process started on a copy
   * of its disk, and the peer accepted that one as the member.
   */
  readonly knowsThisRun: boolean;
}

/** The set of peers with another history may have changed. */
interface Histories {
  readonly kind: "histories";
  readonly own: Standing;
  /** The last handshake of each peer with another history. This member stays apart from them: no Raft messages pass. */
  readonly apart: readonly Handshake[];
  readonly isRemoved: (member: bigint) => boolean;
}

export type DiskIdentityInput =
  | PeersMet
  | Accusation
  | Histories
  /**
   * Raft has dropped a message that contradicts the log. This reveals what the handshakes were too early or too vague to show.
   */
  | { readonly kind: "contradiction"; readonly found: Exclude<Contradiction, "impossible"> };

export type DiskIdentityEffect =
  /** Sends a new handshake to each peer. */
  | { readonly kind: "announce" }
  | { readonly kind: "reportKeptOut" }
  /** `seen` is the peer's sighting that caused the suspension, or null if the cause was something else. */
  | { readonly kind: "suspend"; readonly seen: Sighting | null }
  /** Dismisses an accusation: sightings of the run `runId` no longer count against this member. */
  | { readonly kind: "settle"; readonly runId: bigint };

export interface DiskIdentityStep {
  readonly state: DiskIdentityState;
  readonly effects: readonly DiskIdentityEffect[];
}

const SUSPEND: DiskIdentityEffect = { kind: "suspend", seen: null };
const REPORT_KEPT_OUT: DiskIdentityEffect = { kind: "reportKeptOut" };

export function hasMetPeers(state: DiskIdentityState): boolean {
  return state.kind === "keptOut" ? state.hasMetPeers : state.kind === "verified";
}

export function stepDiskIdentity(
  state: DiskIdentityState,
  input: DiskIdentityInput,
): DiskIdentityStep {
  switch (input.kind) {
    case "peersMet": {
      if (hasMetPeers(state)) return { state, effects: [] };
      const next: DiskIdentityState =
        state.kind === "keptOut" ? { ...state, hasMetPeers: true } : { kind: "verified" };
      return { state: next, effects: [{ kind: "announce" }] };
    }
    case "accusation":
      return { state, effects: [answerAccusation(input)] };
    case "histories":
      return compareSides(state, input);
    case "contradiction":
      if (input.found === "lostEntries") return { state, effects: [SUSPEND] };
      // The contradiction is "otherHistory": the leader's log differs from an entry that this member has committed.
      if (isKeptOutForGood(state)) return { state, effects: [] };
      return {
        state: { kind: "keptOut", reason: "conflictingEntry", hasMetPeers: hasMetPeers(state) },
        effects: [REPORT_KEPT_OUT],
      };
  }
}

function isKeptOutForGood(state: DiskIdentityState): boolean {
  return state.kind === "keptOut" && state.reason === "conflictingEntry";
}

/**
 * Returns the effect of an accusation. The member is suspended, except in two cases, in which the accusation is dismissed:
 *
 * - It is too late. A suspension is meant to keep a member with lost data from completing a quorum. If this process has already
 *   done so (`hasServed`), a suspension would undo nothing, and would only cost the cluster its quorum.
 * - The member is the sole voter, and is not suspended yet. It has no other voter to catch up with.
 */
function answerAccusation(accusation: Accusation): DiskIdentityEffect {
  const { own, theirs, seen, kinship, self, hasServed, knowsThisRun } = accusation;
  const isSoleVoter = [...own.voters, ...votersOf(theirs, own)].every((id) => id === self);
  const peerHasMoreEntries =
    kinship === "shared" && (theirs.standing?.lastIndex ?? 0) > own.lastIndex;
  // A member that has served is still suspended in two cases:
  // - The peer has the same history and a longer log, so its further entries can still be saved.
  // - The peer has seen a later run (`knowsThisRun`), so this disk has become outdated while this process was running.
  const isTooLate = hasServed && !peerHasMoreEntries && !knowsThisRun;
  const isSuspended = own.suspension !== 0n;
  const isDismissed = isTooLate || (isSoleVoter && !isSuspended);
  return isDismissed ? { kind: "settle", runId: seen.runId } : { kind: "suspend", seen };
}

/**
 * Decides whether this member is kept out. Its side is the voters in its own membership, less those that are known to have
 * another history. To yield to a peer means to let that peer's history prevail (see `mustYield`).
 *
 * - If the side is a majority and yields to no peer, the member is let in.
 * - If the side is not a majority, the member is kept out.
 * - If the side is a majority but must yield, the member is kept out and also suspended, because only a suspension is saved on
 *   disk. Without it, the side could restart while that peer is unreachable, form a quorum again, and serve its own history.
 *
 * A member that is kept out for a conflicting entry stays out in every case.
 */
function compareSides(state: DiskIdentityState, histories: Histories): DiskIdentityStep {
  const { own, apart } = histories;
  const side = own.voters.filter((id) => !apart.some(({ from }) => from === id));
  const mustYieldToPeer = apart.some((theirs) => mustYield(histories, theirs, side));
  // A member that has just joined knows no voters until it receives a snapshot.
  const hasMajority = own.voters.length === 0 || side.length >= majority(own.voters.length);
  const effects = mustYieldToPeer && hasMajority ? [SUSPEND] : [];
  if (isKeptOutForGood(state)) return { state, effects };
  if (!mustYieldToPeer && hasMajority)
    return { state: { kind: hasMetPeers(state) ? "verified" : "meetingPeers" }, effects };
  if (state.kind === "keptOut") return { state, effects };
  return {
    state: { kind: "keptOut", reason: "minority", hasMetPeers: hasMetPeers(state) },
    effects: [...effects, REPORT_KEPT_OUT],
  };
}

/**
 * Whether this member must yield to the peer. It must if both of these hold:
 *
 * - It has lost data that the peer has seen. Either its disk is behind the peer's sighting (`hasForgotten`), or its log has grown
 *   past the sighting again, but with other entries than those that the peer saw it apply (`hasReplaced`).
 * - Its side is not a majority of the peer's voters.
 *
 * The peer's voters count because an older disk has an older membership. For example, a cluster has grown from three voters to
 * five, and two members restart from copies that know only the first three. The two are a majority of the voters that they know,
 * but a minority of the real cluster.
 */
function mustYield(
  { own, isRemoved }: Histories,
  theirs: Handshake,
  side: readonly bigint[],
): boolean {
  const { from, standing, sighting } = theirs;
  if (standing === null || sighting === null || isRemoved(from)) return false;
  if (!hasForgotten(own, sighting) && !hasReplaced(own, standing, sighting)) return false;
  // The peer may still list voters that this side has removed since. They normally count for this side, or else replacing members
  // would stop a healthy cluster. They do not count if the peer has a leader, because they may then be running on the peer's
  // side, and both sides would serve.
  const isOnSide = (id: bigint): boolean =>
    side.includes(id) || (isRemoved(id) && !standing.hasLeader);
  const voters = votersOf(theirs, own);
  return voters.filter(isOnSide).length < majority(voters.length);
}

/** Returns the peer's voters. A peer without a member list reports none, and is assumed to vote with this member's voters. */
function votersOf({ from, standing }: Handshake, own: Standing): readonly bigint[] {
  const voters = standing?.voters ?? [];
  return voters.length > 0 ? voters : [...new Set([...own.voters, from])];
}
