/**
 * Builds the Job that restores a snapshot to the volume of the first member (ordinal 0). That member's pod must not run
 * meanwhile, since the Job mounts its volume. A nonce identifies each restore. A Job that is created again with the same nonce
 * continues the work, or repeats the result.
 *
 * A restore over existing data has two stages, with one Job each. `Build` writes the new data beside the old data, and `Replace`
 * exchanges the two. Without a stage, one Job does both.
 */
import type { SnapshotLocation, RestoreTarget } from "../../cluster/model/backup-port.ts";
import { attachArchivedState } from "./archive.ts";
import { attachFollowed } from "./followed.ts";
import { type Attached, NOTHING } from "./attached.ts";
import { type TransferImage, buildJob } from "./job.ts";
import { type ProgramSettings, attachRaise } from "./own-program.ts";
import { attachRelay } from "./relay.ts";
import { attachStorage } from "./storage.ts";
import type { Job } from "../objects.ts";

/**
 * How long a finished Job is kept if it copies a running cluster, which the new cluster will follow. The time is short, because a
 * failed copy is tried again only once its Job is gone.
 */
const FOLLOW_COPY_KEPT_SECONDS = 300;

export interface RestoreJobInput
  extends RestoreTarget, Pick<ProgramSettings, "relay" | "isOwnProgram"> {
  /** The image of the members, because their version reads the restored data. */
  readonly image: TransferImage;
  /**
   * Where the data comes from. Null if the data is on the volume already: the volume was made from a VolumeSnapshot, the
   * stage `Build` has written the data, or the data was set aside.
   */
  readonly origin: SnapshotLocation | null;
  readonly deadlineSeconds: number;
}

export function buildRestoreJob(input: RestoreJobInput): Job {
  const { namespace, name, owner, image, origin, member, peerUrl, labels } = input;
  const volume: Attached = {
    ...NOTHING,
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: input.claimName } }],
    mounts: [{ name: "data", mountPath: input.mountPath }],
  };
  return buildJob({
    namespace,
    name,
    owner,
    image,
    labels,
    template: input.template,
    assignsIds: input.assignsIds,
    // No limit, because the Job opens the new store with an index of all keys in memory, like a member.
    memoryLimit: null,
    deadlineSeconds: input.deadlineSeconds,
    ...(origin !== null && "followed" in origin ? { keptSeconds: FOLLOW_COPY_KEPT_SECONDS } : {}),
    args: [
      ...subcommandOf(input),
      ...(input.stage === "Build" ? ["--build-only"] : []),
      `--data-dir=${input.dataDir}`,
      `--nonce=${input.nonce}`,
      ...(input.inPlace ? ["--in-place"] : []),
      `--member=${member}`,
      `--initial-cluster=${member}=${peerUrl}`,
      // The cluster's ID is computed from the token. The nonce gives each restore another ID.
      `--initial-cluster-token=${input.token}#${input.nonce}`,
      `--peer-urls=${peerUrl}`,
      `--incarnation=${input.incarnation}`,
    ],
    attached: [...(origin === null ? [] : attachOrigin(origin, input)), volume, attachRaise(input)],
  });
}

function subcommandOf({ stage, origin, setAside }: RestoreJobInput): string[] {
  if (stage === "Replace") return ["replace"];
  if (setAside !== undefined) return ["restore-set-aside", `--set-aside=${setAside}`];
  // `restore-copy` turns the data on a volume that was made from a VolumeSnapshot into the data of a new cluster.
  return [origin === null ? "restore-copy" : "restore"];
}

/**
 * Returns the flags, volumes, and variables that a Job needs to read a snapshot, an archive up to a moment, or a running cluster.
 */
export function attachOrigin(
  origin: SnapshotLocation,
  { relay, namespace }: Pick<RestoreJobInput, "relay" | "namespace">,
): readonly Attached[] {
  if ("followed" in origin) return attachFollowed(origin);
  const store =
    relay === undefined ? attachStorage(origin.place, "readOnly") : attachRelay(relay, namespace);
  if ("archive" in origin) return [store, ...attachArchivedState(origin)];
  const { key, sha256 } = origin;
  const args = [`--key=${key}`, ...(sha256 === null ? [] : [`--sha256=${sha256}`])];
  return [store, { ...NOTHING, args }];
}
