import type { Calls } from "./calls.ts";
import type { Kv } from "./kv.ts";
import type { Leases } from "./lease.ts";

/** The parts of the client that locks, elections, mirrors, and registrations use. */
export interface CoordinationClient {
  readonly calls: Calls;
  readonly kv: Kv;
  readonly leases: Leases;
}
