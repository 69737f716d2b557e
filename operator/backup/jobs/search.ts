/** Builds the Job that looks for the newest state in an archive or among backups. It writes nothing. */
import type { ArchivedState, JobBase, SearchedPlace } from "../../cluster/model/backup-port.ts";
import type { Job } from "../objects.ts";
import { attachArchivedState } from "./archive.ts";
import { MEMORY_LIMIT, type TransferImage, buildJob } from "./job.ts";
import { attachStorage } from "./storage.ts";

const DEADLINE_SECONDS = 1_800;

interface SearchJobInput extends JobBase {
  readonly image: TransferImage;
  readonly place: SearchedPlace;
  readonly origin: ArchivedState;
}

export function buildSearchJob({ place, origin, ...rest }: SearchJobInput): Job {
  return buildJob({
    ...rest,
    memoryLimit: MEMORY_LIMIT,
    deadlineSeconds: DEADLINE_SECONDS,
    args:
      place === "archive"
        ? ["newest-archived"]
        : ["newest-backup", `--backup-namespace=${rest.namespace}`],
    attached: [attachStorage(origin.place, "readOnly"), ...attachArchivedState(origin)],
  });
}
