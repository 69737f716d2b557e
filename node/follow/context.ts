/**
 * Declares what a member needs to follow another cluster, to take over from that cluster, and to detect that another cluster has
 * taken over.
 */
import type { LeaseManager } from "../consensus/lease-manager.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Links } from "../peer/links.ts";
import type { Freshness } from "./freshness.ts";

export interface StandbyContext extends Replica {
  readonly freshness: Freshness;
  readonly leases: LeaseManager;
  readonly links: Links;
}
