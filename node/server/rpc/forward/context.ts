import type { States } from "../../../replica/consensus/states.ts";
import type { PathChecks } from "../../../replica/peer/path-checks.ts";
import type { CallContext } from "../context.ts";
import type { ReadFloor } from "./read-floor.ts";

/** What a member needs to forward calls to a peer. */
export interface ForwardContext extends CallContext {
  readonly floor: ReadFloor;
  readonly paths: PathChecks;
  readonly states: States;
}
