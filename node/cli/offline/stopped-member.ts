/** Opens the data directory of a stopped member for a command. */
import { usageError } from "../../../src/base/errors.ts";
import { openMember } from "../../server/boot/open-member.ts";
import { loadConfig } from "../../base/config/config.ts";
import { asOwner } from "../../replica/storage/as-owner.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import { quietOptions } from "../../server/boot/quiet-options.ts";

/** Opens the directory like a starting member does. Fails while the member runs. */
export async function withStoppedMember<T>(
  dataDir: string,
  walDir: string | null,
  work: (opened: Awaited<ReturnType<typeof openMember>>) => Promise<T>,
): Promise<T> {
  const directory = new DataDir(dataDir, walDir);
  if (!directory.hasMember) {
    throw usageError(`--data-dir=${dataDir} is not the directory of a member: choose another`);
  }
  const flags = [`--data-dir=${dataDir}`, ...(walDir === null ? [] : [`--wal-dir=${walDir}`])];
  const { options, failed } = quietOptions(loadConfig(flags, {}));
  return await asOwner(directory, async () => {
    const opened = await openMember(options);
    try {
      return await Promise.race([work(opened), failed]);
    } finally {
      await opened.machine.close();
      await opened.wal.close();
      await opened.unlock();
    }
  });
}
