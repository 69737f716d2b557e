/**
 * A claim with backups may be in another zone, or on another node, than the first member's volume. The scheduler knows that best,
 * so a Job first tries to mount the claim. If it cannot, the restore reads the claim through a relay.
 */
import { type Action, wait } from "../model/action.ts";
import type { RunningJob, SnapshotLocation } from "../model/backup-port.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import type { Operation } from "../model/journal.ts";
import { relayJobName } from "../model/names.ts";
import { proceed } from "../model/step.ts";

/** A pod is also unschedulable for a moment while its new claim is being bound. */
const PLACEMENT_MS = 10_000;

/** Replaces a Job that cannot mount the backups where it has to run. Null for any other Job. */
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

/** Starts the relay before a Job that reads from it. Null if it runs, or if none is needed. */
export function planRelay(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
): Action | null {
  const { relay, cluster } = view.observed;
  const { nonce, step, lacksOperatorImage = false } = operation;
  if (relay === undefined || "followed" in origin) return null;
  if (relay.kind === "absent") return { kind: "relayJob", place: origin.place };
  // The members' program may have no relay. The status then says again what is wrong with the operator's image.
  if (relay.kind === "ended" && lacksOperatorImage)
    return proceed(view, operation, { step, lacksOperatorImage: false });
  if (relay.kind === "ended")
    return { kind: "deleteHeldJob", job: relayJobName(cluster.metadata.name, nonce) };
  if (relay.idleMs === undefined) return null;
  const note = relay.note === "" ? "" : `: ${relay.note}`;
  return wait("AwaitJob", `the Job that relays the backup is not running yet${note}`);
}
