/** `quorate wal verify --data-dir DIR`: checks the write-ahead log of a stopped member without changing it. */
import { existsSync } from "node:fs";
import { readClosedState } from "../../../src/backend/level/closed-store.ts";
import { usageError } from "../../../src/base/errors.ts";
import type { Recovered } from "../../../src/wal/recover.ts";
import * as flag from "../../../src/process/flag.ts";
import { asOwner } from "../../replica/storage/as-owner.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import { takeLock } from "../../server/boot/open-member.ts";
import { ReadOnlyDevice, recoverReadOnly } from "../../replica/storage/read-only-log.ts";
import { command } from "./command.ts";
import { sizeText } from "../base/size-text.ts";
import { FORMAT_FLAGS, formatOf, printResult } from "./output.ts";

export const COMMAND = command({
  usage: "--data-dir DIR",
  about:
    "Verifies every checksum in the write-ahead log of a stopped member, and checks that no entry is missing. The command changes\nnothing. If the log is damaged, the command prints the file and the offset, and exits with 1. An incomplete last entry, which\na crash can leave behind, does not count as damage.",
  flags: {
    "data-dir": flag.text(null, "data directory of the member", { placeholder: "DIR" }),
    "wal-dir": flag.text(
      null,
      "directory of the member's write-ahead log (default: below --data-dir)",
      { placeholder: "DIR" },
    ),
    ...FORMAT_FLAGS,
  },
  async run(flags, io) {
    const dataDir = dataDirOf(flags["data-dir"], flags["wal-dir"]);
    const { recovered, bytes } = await asOwner(dataDir, () => verify(dataDir));
    const { map, hardState, tornBytes } = recovered;
    const { term, commit } = hardState;
    printResult(io, formatOf(flags), {
      header: ["first entry", "last entry", "term", "committed", "size", "torn bytes"],
      rows: [[map.first, map.last, term, commit, sizeText(bytes), tornBytes].map(String)],
      json: {
        firstIndex: map.first,
        lastIndex: map.last,
        term,
        commit,
        totalSize: bytes,
        tornBytes,
      },
    });
  },
});

async function verify(dataDir: DataDir): Promise<{ recovered: Recovered; bytes: number }> {
  const lock = await takeLock(dataDir);
  try {
    const device = new ReadOnlyDevice(dataDir.wal);
    const bytes = device.list().reduce((sum, name) => sum + device.sizeOf(name), 0);
    const recovered = recoverReadOnly(device, dataDir.readIdentity());
    await throwIfGapLosesData(dataDir, recovered);
    return { recovered, bytes };
  } finally {
    await lock.close();
  }
}

/**
 * A gap means that entries are missing in the middle of the log, as can happen in a copy of a running member's directory. The
 * usable log then begins after the gap, at `map.first`. That is harmless only if the store has applied all earlier entries.
 */
async function throwIfGapLosesData(dataDir: DataDir, { gap, map }: Recovered): Promise<void> {
  if (gap === null) return;
  const state = await readClosedState(dataDir.storePath()).catch(() => null);
  if (state === null || state.appliedIndex < map.first - 1) throw gap.error;
}

function dataDirOf(path: string | null, walDir: string | null): DataDir {
  if (path === null) throw usageError("--data-dir is missing: specify the member's data directory");
  const dataDir = new DataDir(path, walDir);
  if (!dataDir.hasMember) throw usageError(`--data-dir=${path} is not the directory of a member`);
  if (!existsSync(dataDir.wal)) throw usageError(`${dataDir.wal} does not exist: set --wal-dir`);
  return dataDir;
}
