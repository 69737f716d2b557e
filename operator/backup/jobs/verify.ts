/**
 * Builds the Job that verifies the source of a restore while the members still serve: the file exists, can be read, and is
 * undamaged. The Job writes nothing and mounts no member's volume.
 */
import type { JobBase, JobProgram, SnapshotLocation } from "../../cluster/model/backup-port.ts";
import { MEMORY_LIMIT, type TransferImage, buildJob } from "./job.ts";
import { attachOrigin } from "./restore.ts";
import type { Job } from "../objects.ts";

/**
 * How long the finished Job is kept. Normally the restore operation deletes it. This limit removes a Job that a delayed operator
 * created after the operation had ended.
 */
const KEPT_SECONDS = 600;

export interface CheckJobInput extends JobBase, Pick<JobProgram, "relay" | "isOwnProgram"> {
  readonly image: TransferImage;
  readonly origin: SnapshotLocation;
  readonly deadlineSeconds: number;
}

export function buildCheckJob({ origin, ...rest }: CheckJobInput): Job {
  return buildJob({
    ...rest,
    memoryLimit: MEMORY_LIMIT,
    keptSeconds: KEPT_SECONDS,
    args: [
      "verify",
      // With this flag, the Job also checks that the members' version can restore archives. Older programs lack the flag.
      ...("archive" in origin && rest.isOwnProgram ? ["--check-program"] : []),
    ],
    attached: attachOrigin(origin, rest),
  });
}
