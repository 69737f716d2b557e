/**
 * Creates a member on an empty disk, in a cluster that the operator runs. The operator's boot ticket says whether the member
 * creates a cluster or joins one, and lists the peer URLs of the members in its `initialCluster`. The ticket's nonce is a unique
 * text, which the member stores so that it never uses a ticket twice.
 */
import type { BootTicket } from "../../../src/api/boot.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { type Bootstrap, bootstrapNew, checkAdvertised, findMembership } from "./bootstrap.ts";
import type { Config } from "../../base/config/config.ts";
import { parseInitialCluster } from "../../base/config/initial-cluster.ts";
import type { PeerDialer } from "../../replica/peer/dialer.ts";
import type { BootDecision } from "./decide.ts";

export type TicketBootstrap =
  | { readonly kind: "created"; readonly bootstrap: Bootstrap }
  /**
   * The member cannot be created now, but a later attempt may succeed. `refused` is true if the ticket contradicts the cluster,
   * and false if the cluster is only not ready yet.
   */
  | { readonly kind: "waiting"; readonly refused: boolean; readonly reason: string };

/** Makes one attempt to determine the new member's identity. The caller repeats it while the result is `waiting`. */
export async function bootstrapByTicket(
  decision: Extract<BootDecision, { kind: "bootstrap" | "join" }>,
  config: Config,
  dial: PeerDialer,
): Promise<TicketBootstrap> {
  const { ticket } = decision;
  const urlsByName = parseInitialCluster("the ticket's initialCluster", ticket.initialCluster);
  const ownUrlsInTicket = urlsByName.get(config.name) ?? null;
  const ownUrls = ownUrlsInTicket ?? config.advertisePeerUrls;
  const otherUrls = [...urlsByName.values()].flat().filter((url) => !ownUrls.includes(url));
  return decision.kind === "bootstrap"
    ? await createCluster(ticket, config, dial, { own: ownUrlsInTicket, others: otherUrls })
    : await join(ticket, dial, { own: ownUrls, others: otherUrls }, decision.memberId);
}

/**
 * Creates a cluster with one member. Its ids depend on the nonce, so that no two tickets create the same cluster. `urls.own` is
 * null if the ticket does not list this member.
 */
async function createCluster(
  ticket: BootTicket,
  config: Config,
  dial: PeerDialer,
  urls: { readonly own: readonly string[] | null; readonly others: readonly string[] },
): Promise<TicketBootstrap> {
  if (urls.own === null) {
    return refused(`the ticket's initialCluster does not name this member, ${config.name}`);
  }
  const lookup = await findMembership(
    { urls: urls.others, own: new Set(urls.own), clusterId: null },
    dial,
  );
  // Any member that answers belongs to a cluster, even if its member list does not have this member.
  const hasCluster = lookup.kind !== "missing" || lookup.answered;
  if (hasCluster) {
    return refused(
      "the ticket would create a cluster, but one exists already at its initialCluster",
    );
  }
  try {
    const singleMemberConfig = {
      ...config,
      initialCluster: new Map([[config.name, urls.own]]),
      initialClusterToken: `${config.initialClusterToken}#${ticket.nonce}`,
    };
    // Without a logger, this does not wait for names to resolve. The caller repeats the whole attempt instead.
    await checkAdvertised(singleMemberConfig, null);
    return created(ticket, bootstrapNew(singleMemberConfig));
  } catch (error) {
    return refused(QuorateError.from(error).message);
  }
}

/**
 * Joins the running cluster as the member that was added for it. If that member has started before and lost its disk, it must not
 * start again, because it may have voted. `requiredIdHex` is the only member ID that the operator allows; null allows any.
 */
async function join(
  ticket: BootTicket,
  dial: PeerDialer,
  urls: { readonly own: readonly string[]; readonly others: readonly string[] },
  requiredIdHex: string | null,
): Promise<TicketBootstrap> {
  if (urls.others.length === 0) return refused("the ticket's initialCluster names no other member");
  const wantedClusterId = ticket.clusterId === null ? null : BigInt(`0x${ticket.clusterId}`);
  const lookup = await findMembership(
    { urls: urls.others, own: new Set(urls.own), clusterId: wantedClusterId },
    dial,
  );
  if (lookup.kind !== "found") return { kind: "waiting", refused: false, reason: lookup.reason };
  if (lookup.started) {
    const id = lookup.bootstrap.identity.memberId.toString(16);
    return refused(
      `member ${id} has started before, but its disk is empty: remove it and add a new member`,
    );
  }
  const { memberId } = lookup.bootstrap.identity;
  if (requiredIdHex !== null && BigInt(`0x${requiredIdHex}`) !== memberId) {
    const reason = `these URLs belong to member ${memberId.toString(16)}, not ${requiredIdHex}`;
    return { kind: "waiting", refused: false, reason };
  }
  return created(ticket, lookup.bootstrap);
}

/** Returns the result of a successful attempt, and adds the ticket's nonce and incarnation to the member's identity. */
function created(ticket: BootTicket, bootstrap: Bootstrap): TicketBootstrap {
  const { nonce: usedNonce, incarnation: fenceIncarnation } = ticket;
  const identity = { ...bootstrap.identity, usedNonce, fenceIncarnation };
  return { kind: "created", bootstrap: { ...bootstrap, identity } };
}

/** Returns the result for a ticket that cannot be used as things stand. The member still tries again later. */
function refused(reason: string): TicketBootstrap {
  return { kind: "waiting", refused: true, reason };
}
