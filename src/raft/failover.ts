/**
 * Replaces a leader whose process has died, without waiting for the election timeout. A closed connection proves nothing, since
 * proxies and firewalls close the connections of a healthy leader too. So the member keeps connecting, at short intervals, and
 * reports how many attempts in a row were refused (node/replica/peer/absence.ts). This file measures time by that count instead
 * of by ticks.
 */
import type { Core } from "./core.ts";
import { campaignEarly, resendPreVotes } from "./election.ts";
import { loseReads } from "./read-index.ts";
import type { MemberId } from "./types.ts";

/**
 * After this many refused connections, a follower considers the leader dead, and no longer ignores requests for its vote. The
 * followers then campaign one by one: the first after 5 refusals, the second after 6, and so on. The first one waits that extra
 * attempt so that the others already consider the leader dead.
 */
const REFUSALS_LEAST = 4;

/**
 * Called when no connection to or from `peer` is left, and again after each attempt to connect. If `peer` is the leader, this
 * member reports its pending linearizable reads as lost, and campaigns once enough attempts were refused.
 */
export function onDisconnected(core: Core, peer: MemberId, refusals: number): void {
  const { role } = core;
  // This member has already begun an early campaign. Members that did not yet consider the leader dead have ignored its pre-vote
  // request, so each further attempt to connect repeats the request.
  if (role.kind === "preCandidate" && role.isEarly) resendPreVotes(core);
  if (role.kind !== "follower" || role.leader !== peer) return;
  loseReads(core); // the leader's replies to them cannot arrive
  role.contact = refusals < REFUSALS_LEAST ? "disconnected" : "dead";
  if (refusals > REFUSALS_LEAST + rank(core, peer)) campaignEarly(core);
}

/**
 * This member's place in the order of campaigns, from 0. All followers notice the leader's death at once. They campaign in the
 * order of their ids, so that they do not split the vote.
 */
function rank({ id, membership }: Core, leader: MemberId): number {
  return membership.voters.filter((voter) => voter < id && voter !== leader).length;
}
