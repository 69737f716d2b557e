/**
 * Handles the mistakes that release 0.2.0 made when it adopted (converted in place) the data of an older etcd. That release could
 * turn the only member into a learner. It also kept permissions with an empty key, which open keys only here.
 */
import { encodeAuthRoleRevokePermissionRequest } from "../../../src/api/gen/auth-service.ts";
import { ROOT } from "../../../src/auth/names.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

export function warnOfLoneLearner({ logger, machine }: Replica): void {
  const all = machine.members.list();
  if (all.length === 1 && all.every(({ isLearner }) => isLearner))
    logger.warn(
      {},
      'the only member is a learner, and cannot serve: stop it, run "quorate revert", and start it again',
    );
}

/** Never rejects. After a failure, the next start of any member tries again. */
export async function revokeEmptyKeys(replica: Replica): Promise<void> {
  const { logger, machine } = replica;
  const { roles } = machine.auth;
  for (const role of roles.names().filter((name) => name !== ROOT))
    for (const { key, rangeEnd } of roles.get(role)?.keyPermission ?? []) {
      // Only a range that starts at the empty key gives access to keys.
      if (key.length > 0 || rangeEnd.length === 0) continue;
      const request = encodeAuthRoleRevokePermissionRequest({ role, key, rangeEnd });
      const failure = await proposeInternal(
        replica,
        CommandField.authRoleRevokePermission,
        request,
      ).then((reply) => (reply.kind === "error" ? reply.error.text : null), String);
      if (failure === null) logger.info({ role }, "revoked a permission with an empty key");
      else
        logger.warn({ role, reason: failure }, "could not revoke a permission with an empty key");
    }
}
