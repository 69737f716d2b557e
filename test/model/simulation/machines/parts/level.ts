/** Takes the place of `src/backend/level.ts`: LevelDB is native code, so the store's records are kept in memory. */
import { machine } from "simulated:machine";
import { QuorateError } from "../../../../../src/base/errors.ts";
import { MemoryBackend } from "../../../../support/memory-backend.ts";
import { pick } from "../../../../support/random.ts";

/** The store in memory has no block cache. */
export const CACHE_BYTES = 0;
/** A start draws one of these sizes. With the last, only a flush makes anything durable. */
const MEMTABLE_BYTES = [0, 2_048, 16_384, Infinity];

/** Operations that LevelDB performs on threads of its own take as long as others of the disk. */
function disk(): Promise<void> {
  return new Promise((resolve) => machine.afterDisk(resolve));
}

export const LevelBackend = {
  /** The newest batches that were not flushed may be lost, since LevelDB's own log is deleted before every start. */
  async open(path: string): Promise<MemoryBackend> {
    await disk();
    machine.fs.mkdirSync(path, { recursive: true });
    const directory = machine.disk.directory(path, "open");
    // Stands for the tables, so that a copy of the files has something to copy.
    machine.disk.install(`${path}/RECORDS`, new Uint8Array());
    const before = directory.store;
    const kept = before === null ? 0 : machine.random.between(0, before.keepableBatches + 1);
    const options = { disk, memtableBytes: pick(machine.random, MEMTABLE_BYTES) };
    directory.store = before === null ? new MemoryBackend(options) : before.crash(kept, options);
    return directory.store;
  },
};

export async function lockDirectory(path: string): Promise<{ close(): Promise<void> }> {
  await disk();
  if (machine.disk.find(path) === null) machine.fs.mkdirSync(path);
  const directory = machine.disk.directory(path, "lock");
  if (directory.isLocked) throw new QuorateError("alreadyExists", `${path} is locked`);
  directory.isLocked = true;
  const close = async (): Promise<void> => {
    directory.isLocked = false;
    await disk();
  };
  return { close };
}
