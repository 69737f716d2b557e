/** Maintenance.Downgrade: announces a downgrade by one minor version, which lowers the cluster version, or cancels it. */
import { API_ERRORS, toError } from "../../../../src/api/api-errors.ts";
import { FOLLOW_ERRORS } from "../../../../src/api/follow-errors.ts";
import {
  decodeDowngradeRequest,
  DowngradeAction,
  encodeDowngradeResponse,
} from "../../../../src/api/gen/maintenance.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import {
  clusterVersionOf,
  olderMinor,
  parseMinor,
  proposeDowngrade,
  type MinorVersion,
} from "../../../replica/consensus/cluster-version.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { linearize } from "../../../replica/consensus/propose.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { CallContext } from "../context.ts";
import { headerOf } from "../headers.ts";

export function downgrade(context: CallContext, call: UnaryCall, message: Uint8Array): void {
  const { action, version } = decodeDowngradeRequest(message);
  const outcome = runAction(context, action, version);
  if (outcome === null) {
    fail(call, API_ERRORS.unknownMethod);
    return;
  }
  outcome.then(
    (clusterVersion) => {
      const header = headerOf(context.replica, context.replica.machine.store.revision);
      call.reply(encodeDowngradeResponse({ header, version: clusterVersion }));
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Runs the action, and resolves with the cluster version as `major.minor`. Returns null for an unknown action. */
function runAction(context: CallContext, action: number, version: string): Promise<string> | null {
  switch (action) {
    case DowngradeAction.validate:
      return validate(context, version).then(() => clusterMajorMinor(context.replica));
    case DowngradeAction.enable:
      return enable(context, version);
    case DowngradeAction.cancel:
      return cancel(context);
    default:
      return null;
  }
}

/** Rejects if the cluster cannot be downgraded to `version` now. */
async function validate(context: CallContext, version: string): Promise<MinorVersion> {
  const { replica } = context;
  const target = parseMinor(version);
  if (target === null) throw toError(API_ERRORS.wrongDowngradeFormat);
  await linearize(replica);
  const allowed = olderMinor(clusterVersionOf(replica.machine));
  if (target.major !== allowed.major || target.minor !== allowed.minor) {
    throw toError(API_ERRORS.invalidDowngradeTarget);
  }
  if (replica.machine.versions.downgrade.enabled) throw toError(API_ERRORS.downgradeInProcess);
  if (replica.machine.alarms.isFrozen) throw toError(FOLLOW_ERRORS.frozen);
  if (replica.machine.following.isActive) throw toError(FOLLOW_ERRORS.following);
  return target;
}

async function enable(context: CallContext, version: string): Promise<string> {
  const { replica } = context;
  const { major, minor } = await validate(context, version);
  const targetVersion = `${major}.${minor}.0`;
  await proposeDowngrade(replica, targetVersion);
  replica.logger.info({ targetVersion }, "announced a downgrade of the cluster");
  return clusterMajorMinor(replica);
}

/** Succeeds even if there is no downgrade to cancel, as in etcd. */
async function cancel(context: CallContext): Promise<string> {
  const { replica } = context;
  try {
    await linearize(replica);
    if (!replica.machine.versions.downgrade.enabled) {
      throw toError(API_ERRORS.noInflightDowngrade);
    }
    await proposeDowngrade(replica, null);
    replica.logger.info({}, "canceled the downgrade of the cluster");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    replica.logger.warn({ reason }, "could not cancel a downgrade of the cluster");
  }
  return clusterMajorMinor(replica);
}

function clusterMajorMinor(replica: Replica): string {
  return clusterVersionOf(replica.machine).replace(/\.\d+$/, "");
}
