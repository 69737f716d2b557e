/**
 * Decides whether this member takes part in Raft: a pure function from a state and an input to the next state and its effects.
 * `admission.ts` collects the inputs and carries out the effects. `DESIGN.md` explains the rules.
 *
 * A suspension is no state here, because a member in any of these states can be suspended as well.
 */
import type { Handshake, Sighting, Standing } from "../../src/api/gen/peer.ts";
import type { Contradiction } from "../../src/raft/contradiction.ts";
import { majority } from "../../src/raft/quorum.ts";
import { hasForgotten } from "./forgotten.ts";
import { hasReplaced, type Kinship } from "./history.ts";

export type AdmissionState =
  /** A peer that knows nothing must not form a quorum with this member before one that knows better has answered. */
  | { readonly kind: "meetingPeers" }
  | { readonly kind: "admitted" }
  | {
      readonly kind: "keptOut";
      /**
       * With "minority", too many voters have another history, and the state ends when they no longer do. With
       * "conflictingEntry", a leader has sent an entry that differs from a committed one here, which lasts until the process
       * ends.
       */
      readonly reason: "minority" | "conflictingEntry";
      readonly hasMetPeers: boolean;
    };

/** Nothing waits for the peers any longer: each has answered or could not be reached, or an election timeout has passed. */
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
  /** The peer had recorded this run before, so its sighting is newer than this disk. */
  readonly knowsThisRun: boolean;
}

/** The peers with another history have changed, or may have. */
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
  /** Raft has dropped a message. It finds what the handshakes were too early or too vague to show. */
  | { readonly kind: "contradiction"; readonly found: Exclude<Contradiction, "impossible"> };

export type AdmissionEffect =
  | { readonly kind: "announce" }
  | { readonly kind: "reportKeptOut" }
  /** `seen` is the evidence, if a peer's sighting is. */
  | { readonly kind: "suspend"; readonly seen: Sighting | null }
  /** Sightings of that run no longer count. */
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
 * Once the member has served, a suspension would only cost the quorum, unless the peer has entries that can still be saved. A
 * sole voter has no other voter to catch up with.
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
  // Its own quorum would go on, also after a restart.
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

/** An older disk also has an older membership, whose majority may be a minority of the real cluster. */
function mustYield(
  { own, isRemoved }: Histories,
  theirs: Handshake,
  side: readonly bigint[],
): boolean {
  const { from, standing, sighting } = theirs;
  if (standing === null || sighting === null || isRemoved(from)) return false;
  if (!hasForgotten(own, sighting) && !hasReplaced(own, standing, sighting)) return false;
  // The peer still lists the voters that this side has removed. They may be alive on its side, but then it gets a leader.
  const isOnSide = (id: bigint): boolean =>
    side.includes(id) || (isRemoved(id) && !standing.hasLeader);
  const voters = votersOf(theirs, own);
  return voters.filter(isOnSide).length < majority(voters.length);
}

/** An earlier release does not report its voters, but is one of them. */
function votersOf({ from, standing }: Handshake, own: Standing): readonly bigint[] {
  const voters = standing?.voters ?? [];
  return voters.length > 0 ? voters : [...new Set([...own.voters, from])];
}
