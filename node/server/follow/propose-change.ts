import {
  encodeFollowChange,
  followChange,
  type FollowChange,
} from "../../../src/api/gen/command.ts";
import { toError } from "../../../src/api/api-errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

/** Proposes a change to how this cluster follows the other one. Rejects if the state machine rejects the change. */
export async function proposeChange(
  replica: Replica,
  change: Partial<FollowChange>,
): Promise<void> {
  const body = Buffer.from(encodeFollowChange(followChange(change)));
  const reply = await proposeInternal(replica, CommandField.follow, body);
  if (reply.kind === "error") throw toError(reply.error);
}

/** Returns the error that says why the cluster cannot begin to follow, or take over, in its present state. */
export function preconditionError(text: string): QuorateError {
  return new QuorateError("failedPrecondition", `quorate: ${text}`);
}
