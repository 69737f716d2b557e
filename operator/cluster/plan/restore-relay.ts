/**
 * Decides whether a restore reads its backup claim through a relay, which is a Job that serves the claim's files to other nodes.
 * The claim may be in another zone, or on another node, than the first member's volume. Only the scheduler can tell, so a Job
 * first tries to mount the claim, and the relay is used if that fails.
 */
import { type Action, stalled, wait } from "../model/action.ts";
import type { RunningJob, SnapshotLocation } from "../model/backup-port.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { type Operation, isBeforeStop } from "../model/journal.ts";
import { relayJobName } from "../model/names.ts";
import { proceed, stepMs } from "../model/step.ts";
import { restoreImagesOf } from "../objects/restore-images.ts";
import { startAgain } from "./restore-cancel.ts";

/**
 * How long a Job may be unable to mount the claim. A pod is also unschedulable for a moment while its new claim is being bound.
 */
const PLACEMENT_MS = 10_000;
/** The time between attempts of a restore that needs the relay and has no image for it. */
const RETRY_MS = 300_000;

/**
 * Switches to the relay if a Job cannot mount the backup claim where it has to run, and then deletes that Job. Returns null for
 * any other Job.
 */
export function planDetour(
  view: ClusterView,
  operation: Operation<"Restore">,
  { cannotMountBackups = false, idleMs = 0 }: RunningJob,
  kind: "deleteCheckJob" | "deleteRestoreJob",
): Action | null {
  if (!cannotMountBackups || idleMs < PLACEMENT_MS) return null;
  return operation.isRelayed === true
    ? { kind }
    : proceed(view, operation, { step: operation.step, isRelayed: true });
}

/** Starts the relay before a Job that reads from it. Returns null if the relay is running, or if none is needed. */
export function planRelay(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
): Action | null {
  const { relay, cluster } = view.observed;
  if (relay === undefined || "followed" in origin) return null;
  if (relay.kind === "absent") return { kind: "relayJob", place: origin.place };
  if (relay.kind === "unsupported") return planWithoutRelay(view, operation);
  if (relay.kind === "ended")
    return { kind: "deleteHeldJob", job: relayJobName(cluster.metadata.name, operation.nonce) };
  // `idleMs` is absent while the relay's pod runs.
  if (relay.idleMs === undefined) return null;
  const note = relay.note === "" ? "" : `: ${relay.note}`;
  return wait("AwaitJob", `the Job that relays the backup is not running yet${note}`);
}

/**
 * Handles an image that is too old for the relay. A restore that can still be canceled ends, because each new attempt would
 * restart the time limit for stopped members. Any other restore starts over from time to time, since the operator's image or a
 * suitable node may have become available.
 */
function planWithoutRelay(view: ClusterView, operation: Operation<"Restore">): Action {
  const { observed, journal } = view;
  const { step, stage } = operation;
  const { image } = restoreImagesOf(observed, journal);
  const refusal = `the Job that relays the backup to another node needs the image ${observed.defaults.image}, because ${image} is too old`;
  // The restore can be canceled before the members stop, and in the stage `Build`, which leaves the old data untouched.
  if (isBeforeStop(journal, operation))
    return proceed(view, operation, { step, verdict: { refusal } });
  if (stage === "Build") return startAgain(view, operation, refusal);
  return stepMs(view, operation) < RETRY_MS
    ? stalled("AwaitJob", `${refusal}. The operator retries every five minutes`)
    : proceed(view, operation, { step, isRelayed: false, lacksOperatorImage: false });
}
