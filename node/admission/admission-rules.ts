/**
 * Decides whether this member takes part in Raft: a pure function from a state and an input to the next state and its effects.
 * `admission.ts` collects the inputs and carries out the effects. `DESIGN.md` explains the rules.
 *
 * A suspension is not one of the states, because a member can be suspended in any of them.
 */
import type { Handshake, Sighting, Standing } from "../../src/api/gen/peer.ts";
import type { Contradiction } from "../../src/raft/contradiction.ts";
import { majority } from "../../src/raft/quorum.ts";
import { hasForgotten } from "./forgotten.ts";
import { hasReplaced, type Kinship } from "./history.ts";

export type AdmissionState =
  /**
   * The member waits for its peers. Otherwise it could form a quorum with a peer that does not know about its lost data, before a
   * peer that does know has answered.
   */
  | { readonly kind: "meetingPeers" }
  | { readonly kind: "admitted" }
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
  readonly theirs: Handshake;
  readonly seen: Sighting;
  readonly kinship: Kinship;
  readonly self: bigint;
  /** This process has been part of a quorum that commits. */
  readonly hasServed: boolean;
  /** The peer has already recorded the current run, so its sighting of another run is newer than this disk. */
  readonly knowsThisRun: boolean;
}

/** The set of peers with another history may have changed. */
interface Histories {
  readonly kind: "histories";
  readonly own: Standing;
  /** The last handshake of each such peer. */
  readonly apart: readonly Handshake[];
  readonly isRemoved: (member: bigint) => boolean;
}

export type AdmissionInput =
  | PeersMet
  | Accusation
  | Histories
  /**
   * Raft has dropped a message that contradicts the log. This reveals what the handshakes were too early or too vague to show.
   */
  | { readonly kind: "contradiction"; readonly found: Exclude<Contradiction, "impossible"> };

export type AdmissionEffect =
  | { readonly kind: "announce" }
  | { readonly kind: "reportKeptOut" }
  /** `seen` is the peer's sighting that caused the suspension, or null if the cause was something else. */
  | { readonly kind: "suspend"; readonly seen: Sighting | null }
  /** Sightings of the run `runId` no longer count against this member. */
  | { readonly kind: "settle"; readonly runId: bigint };

export interface AdmissionStep {
  readonly state: AdmissionState;
  readonly effects: readonly AdmissionEffect[];
}

const SUSPEND: AdmissionEffect = { kind: "suspend", seen: null };
const REPORT: AdmissionEffect = { kind: "reportKeptOut" };

export function hasMetPeers(state: AdmissionState): boolean {
  return state.kind === "keptOut" ? state.hasMetPeers : state.kind === "admitted";
}

export function stepAdmission(state: AdmissionState, input: AdmissionInput): AdmissionStep {
  switch (input.kind) {
    case "peersMet": {
      if (hasMetPeers(state)) return { state, effects: [] };
      const next: AdmissionState =
        state.kind === "keptOut" ? { ...state, hasMetPeers: true } : { kind: "admitted" };
      return { state: next, effects: [{ kind: "announce" }] };
    }
    case "accusation":
      return { state, effects: [answerAccusation(input)] };
    case "histories":
      return compareSides(state, input);
    case "contradiction":
      if (input.found === "lostEntries") return { state, effects: [SUSPEND] };
      if (isFinal(state)) return { state, effects: [] };
      return {
        state: { kind: "keptOut", reason: "conflictingEntry", hasMetPeers: hasMetPeers(state) },
        effects: [REPORT],
      };
  }
}

function isFinal(state: AdmissionState): boolean {
  return state.kind === "keptOut" && state.reason === "conflictingEntry";
}

/**
 * Returns the effect of an accusation: a suspension, unless that would gain nothing. Once the member has served, a suspension
 * would only cost the quorum, unless the peer has entries that can still be saved. A sole voter has no other voter to catch up
 * with.
 */
function answerAccusation(accusation: Accusation): AdmissionEffect {
  const { own, theirs, seen, kinship, self, hasServed, knowsThisRun } = accusation;
  const isSoleVoter = [...own.voters, ...votersOf(theirs, own)].every((id) => id === self);
  const canSave = kinship === "shared" && (theirs.standing?.lastIndex ?? 0) > own.lastIndex;
  const isPast = hasServed && !canSave && !knowsThisRun;
  return isPast || (isSoleVoter && own.suspension === 0n)
    ? { kind: "settle", runId: seen.runId }
    : { kind: "suspend", seen };
}

function compareSides(state: AdmissionState, histories: Histories): AdmissionStep {
  const { own, apart } = histories;
  const side = own.voters.filter((id) => !apart.some(({ from }) => from === id));
  const isUsurper = apart.some((theirs) => mustYield(histories, theirs, side));
  const hasMajority = own.voters.length === 0 || side.length >= majority(own.voters.length);
  // The member is suspended as well, because its side has a quorum and would otherwise keep serving, even after a restart.
  const effects = isUsurper && hasMajority ? [SUSPEND] : [];
  if (isFinal(state)) return { state, effects };
  if (!isUsurper && hasMajority)
    return { state: { kind: hasMetPeers(state) ? "admitted" : "meetingPeers" }, effects };
  if (state.kind === "keptOut") return { state, effects };
  return {
    state: { kind: "keptOut", reason: "minority", hasMetPeers: hasMetPeers(state) },
    effects: [...effects, REPORT],
  };
}

/**
 * Whether this member must yield to the peer: it has lost data that the peer has seen, and its side is not a majority of the
 * peer's voters. The peer's voters count because an older disk has an older membership, whose majority may be a minority of the
 * real cluster.
 */
function mustYield(
  { own, isRemoved }: Histories,
  theirs: Handshake,
  side: readonly bigint[],
): boolean {
  const { from, standing, sighting } = theirs;
  if (standing === null || sighting === null || isRemoved(from)) return false;
  if (!hasForgotten(own, sighting) && !hasReplaced(own, standing, sighting)) return false;
  // The peer still lists the voters that this side has removed. They count for this side unless the peer has a leader, which it
  // would have if they were running on its side.
  const isOnSide = (id: bigint): boolean =>
    side.includes(id) || (isRemoved(id) && !standing.hasLeader);
  const voters = votersOf(theirs, own);
  return voters.filter(isOnSide).length < majority(voters.length);
}

/** Returns the peer's voters. A peer of an earlier release reports none, so it is assumed to vote with this member's voters. */
function votersOf({ from, standing }: Handshake, own: Standing): readonly bigint[] {
  const voters = standing?.voters ?? [];
  return voters.length > 0 ? voters : [...new Set([...own.voters, from])];
}
