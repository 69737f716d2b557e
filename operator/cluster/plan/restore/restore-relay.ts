/**
 * Decides whether a restore reads its backup claim through a relay. The claim may be in another zone, or on another node, than
 * the first member's volume. Only the scheduler can tell, so a Job first tries to mount the claim, and the relay is used if that
 * fails.
 */
import { FEATURES } from "../../../../src/base/releases.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import type { RunningJob, SnapshotLocation } from "../../model/backup-port.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { type Operation, isBeforeStop } from "../../model/journal.ts";
import { proceed, stepMs } from "../../model/step.ts";
import { restoreImagesOf } from "../../objects/restore-images.ts";
import { failAndRestartMembers } from "./restore-cancel.ts";

/**
 * How long a Job may be unable to mount the backup claim before the restore switches to the relay. The switch is not immediate,
 * because a pod is also unschedulable for a moment while its new claim is being bound.
 */
const RELAY_AFTER_MS = 10_000;
/** The time between attempts of a restore that needs the relay and has no image for it. */
const RETRY_MS = 300_000;

/**
 * Switches to the relay if the running Job cannot mount the backup claim. That takes two reconciles: the first records
 * `isRelayed` in the journal, and the second deletes the Job, so that a new Job reads through the relay.
 * Returns null unless the Job has been unable to mount the claim for `RELAY_AFTER_MS`.
 */
export function planSwitchToRelay(
  view: ClusterView,
  operation: Operation<"Restore">,
  { name, cannotMountBackups = false, idleMs = 0 }: RunningJob & { readonly name: string },
): Action | null {
  if (!cannotMountBackups || idleMs < RELAY_AFTER_MS) return null;
  return operation.isRelayed === true
    ? { kind: "deleteJob", name }
    : proceed(view, operation, { step: operation.step, isRelayed: true });
}

/** Starts the relay before a Job that reads from it. Returns null if the relay is running, or if none is needed. */
export function planRelay(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
): Action | null {
  const { relay } = view.observed;
  // `relay` is absent unless the restore has switched to the relay. An origin with `followed` is a running cluster, not a claim.
  if (relay === undefined || "followed" in origin) return null;
  if (relay.kind === "absent")
    return { kind: "createJob", job: { purpose: "relay", place: origin.place } };
  if (relay.kind === "failed" && FEATURES.relay.error.test(relay.message))
    return planWithoutRelay(view, operation);
  if (relay.kind !== "running") return { kind: "deleteJob", name: relay.name };
  // `idleMs` is absent while the relay's pod runs.
  if (relay.idleMs === undefined) return null;
  const note = relay.note === "" ? "" : `: ${relay.note}`;
  return wait("AwaitJob", `the Job that relays the backup is not running yet${note}`);
}

/**
 * Handles a relay Job whose image is too old to have the `relay` command. What happens depends on how far the restore is:
 * - The members have not stopped yet: the restore is rejected.
 * - The members are stopped, but their old data is untouched (the stage `Build`): the restore fails, and they start again. It is
 *   not retried, because each attempt would reset the limit on how long the members may stay stopped.
 * - Otherwise the restore cannot be canceled. Every five minutes, it tries again with the operator's image and without the relay,
 *   since that image or a suitable node may have become available.
 */
function planWithoutRelay(view: ClusterView, operation: Operation<"Restore">): Action {
  const { observed, journal } = view;
  const { step, stage } = operation;
  const { image } = restoreImagesOf(observed, journal);
  const refusal = `the Job that relays the backup to another node needs the image ${observed.defaults.image}, because ${image} is too old`;
  if (isBeforeStop(journal, operation))
    return proceed(view, operation, { step, verdict: { refusal } });
  if (stage === "Build") return failAndRestartMembers(view, operation, refusal);
  return stepMs(view, operation) < RETRY_MS
    ? stalled("AwaitJob", `${refusal}. The operator retries every five minutes`)
    : proceed(view, operation, { step, isRelayed: false, lacksOperatorImage: false });
}
