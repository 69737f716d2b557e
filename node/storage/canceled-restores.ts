/** The operator builds restored data beside a stopped member's. If the member runs again, nothing will use them. */
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { workDirPrefix } from "../../src/api/restore-dir.ts";
import { QuorateError } from "../../src/base/errors.ts";
import type { MemberLogger } from "../runtime/logger.ts";

/** Never rejects: the data only take up space. */
export async function deleteCanceledRestores(dataDir: string, logger: MemberLogger): Promise<void> {
  const prefix = workDirPrefix(resolve(dataDir));
  try {
    for (const name of await readdir(dirname(prefix))) {
      if (!name.startsWith(basename(prefix))) continue;
      const path = join(dirname(prefix), name);
      // A Job that is still running must not find a part of the data.
      const deleted = path.replace(/(\.deleted)?$/, ".deleted");
      await rename(path, deleted);
      await rm(deleted, { recursive: true, force: true, maxRetries: 3 });
      logger.info({ path }, "deleted the data of a canceled restore");
    }
  } catch (error) {
    const reason = QuorateError.from(error).message;
    logger.warn({ reason }, "cannot delete the data of canceled restores");
  }
}
