/**
 * Deletes the data that a canceled restore has left. The operator builds restored data beside the data of a stopped member, and
 * nothing uses it once that member runs again.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import { deleteWorkDirs } from "../../../src/process/restore-dir.ts";
import type { MemberLogger } from "../../base/runtime/logger.ts";

/** Deletes the data, and only logs a failure, because leftover data does no harm beyond taking up space. */
export async function deleteCanceledRestores(dataDir: string, logger: MemberLogger): Promise<void> {
  try {
    for (const path of await deleteWorkDirs(dataDir))
      logger.info({ path }, "deleted the data of a canceled restore");
  } catch (error) {
    const reason = QuorateError.from(error).message;
    logger.warn({ reason }, "cannot delete the data of canceled restores");
  }
}
