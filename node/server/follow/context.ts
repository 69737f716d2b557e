/**
 * Declares what a member needs to follow another cluster, to take over from that cluster, and to detect that another cluster has
 * taken over.
 */
import type { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Freshness } from "./freshness.ts";

export interface StandbyContext {
  readonly replica: Replica;
  readonly freshness: Freshness;
  readonly leases: LeaseManager;
}
