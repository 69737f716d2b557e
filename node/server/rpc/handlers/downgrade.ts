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
import type { ClusterContext } from "../context.ts";
import { headerOf } from "../headers.ts";

export function downgrade(context: ClusterContext, call: UnaryCall, message: Uint8Array): void {
  const { action, version } = decodeDowngradeRequest(message);
  const outcome = runAction(context, action, version);
  if (outcome === null) {
    fail(call, API_ERRORS.unknownMethod);
    return;
  }
  outcome.then(
    (clusterVersion) => {
      const header = headerOf(context, context.machine.store.revision);
      call.reply(encodeDowngradeResponse({ header, version: clusterVersion }));
    },
    (error: unknown) => failWith(call, error),
  );
}

/** Runs the action, and resolves with the cluster version as `major.minor`. Returns null for an unknown action. */
function runAction(
  context: ClusterContext,
  action: number,
  version: string,
): Promise<string> | null {
  switch (action) {
    case DowngradeAction.validate:
      return validate(context, version).then(() => clusterMajorMinor(context));
    case DowngradeAction.enable:
      return enable(context, version);
    case DowngradeAction.cancel:
      return cancel(context);
    default:
      return null;
  }
}

/** Rejects if the cluster cannot be downgraded to `version` now. */
async function validate(context: ClusterContext, version: string): Promise<MinorVersion> {
  const target = parseMinor(version);
  if (target === null) throw toError(API_ERRORS.wrongDowngradeFormat);
  await linearize(context);
  const allowed = olderMinor(clusterVersionOf(context.machine));
  if (target.major !== allowed.major || target.minor !== allowed.minor) {
    throw toError(API_ERRORS.invalidDowngradeTarget);
  }
  if (context.machine.versions.downgrade.enabled) throw toError(API_ERRORS.downgradeInProcess);
  if (context.machine.alarms.isFrozen) throw toError(FOLLOW_ERRORS.frozen);
  if (context.machine.following.isActive) throw toError(FOLLOW_ERRORS.following);
  return target;
}

async function enable(context: ClusterContext, version: string): Promise<string> {
  const { major, minor } = await validate(context, version);
  const targetVersion = `${major}.${minor}.0`;
  await proposeDowngrade(context, targetVersion);
  context.logger.info({ targetVersion }, "announced a downgrade of the cluster");
  return clusterMajorMinor(context);
}

/** Succeeds even if there is no downgrade to cancel, as in etcd. */
async function cancel(context: ClusterContext): Promise<string> {
  try {
    await linearize(context);
    if (!context.machine.versions.downgrade.enabled) {
      throw toError(API_ERRORS.noInflightDowngrade);
    }
    await proposeDowngrade(context, null);
    context.logger.info({}, "canceled the downgrade of the cluster");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    context.logger.warn({ reason }, "could not cancel a downgrade of the cluster");
  }
  return clusterMajorMinor(context);
}

function clusterMajorMinor(context: ClusterContext): string {
  return clusterVersionOf(context.machine).replace(/\.\d+$/, "");
}
