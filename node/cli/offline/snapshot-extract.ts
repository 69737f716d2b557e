/**
 * `quorate snapshot extract FILE`: prints keys of a snapshot, so that they can be written back without a restore of everything.
 */
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Key, prefixEnd, toKey } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { bytesOfWord } from "../../../src/base/words.ts";
import { plainQuery } from "../../../src/mvcc/range.ts";
import { keyOf, leaseOf, valueOf } from "../../../src/mvcc/record.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import { OPEN_END } from "../../../src/mvcc/tree-node.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import * as flag from "../../../src/process/flag.ts";
import { openStateMachine } from "../../server/boot/open-member.ts";
import { loadConfig } from "../../base/config/config.ts";
import type { CommandIo } from "../base/command-io.ts";
import { toKeyLine } from "../base/key-lines.ts";
import { command } from "./command.ts";
import { quietOptions } from "../../server/boot/quiet-options.ts";
import { explainFullDisk } from "../../replica/storage/disk-error.ts";
import { SOURCE_FLAGS } from "./restore-flags.ts";
import { openRestoreSource } from "./restore-source.ts";

const ROWS_PER_READ = 500;

export const COMMAND = command({
  usage: "FILE",
  about:
    "Prints the keys of a snapshot with their values, each as a line of JSON. 'quorate ctl load' writes such lines to a cluster.\nKeys with a lease are marked. FILE and --log mean the same as in 'snapshot restore'. The command unpacks the data in the\nfolder for temporary files (TMPDIR).",
  flags: {
    prefix: flag.text("", "print only the keys with this prefix (default: all keys)", {
      placeholder: "PREFIX",
      takesBytes: true,
    }),
    ...SOURCE_FLAGS,
  },
  async run(flags, io, [path]) {
    // The default configuration, without flags or environment variables.
    const config = loadConfig([], {});
    const prefix = toKey(bytesOfWord(flags.prefix));
    const source = await openRestoreSource(path, flags, config, io);
    const folder = await mkdtemp(join(tmpdir(), "quorate-extract-"));
    try {
      const storePath = join(folder, "store");
      await source.fill(storePath).catch((thrown: unknown) => {
        throw explainFullDisk(thrown, folder);
      });
      const { options, failed } = quietOptions(config);
      const machine = await openStateMachine(options, storePath, { memberId: NO_MEMBER });
      try {
        // `failed` rejects if the store fails in the background.
        await Promise.race([print(machine.store, prefix, io), failed]);
      } finally {
        await machine.close();
      }
    } finally {
      await source.close();
      await rm(folder, { recursive: true, force: true });
    }
  },
});

async function print(store: Store, prefix: Key, io: CommandIo): Promise<void> {
  const end = prefixEnd(prefix) ?? OPEN_END;
  // The empty key is no user's. A restore stores it to raise the revision.
  const first = prefix === "" ? ("\0" as Key) : prefix;
  for (let from: Key = first, more = true; more;) {
    io.signal.throwIfAborted();
    // Revision 0 means the newest revision, which is always readable.
    const found = await store.range(plainQuery(from, end, 0, ROWS_PER_READ));
    if (found.kind !== "rows") throw new QuorateError("internal", "the newest revision is there");
    if (from === first && found.rows.length === 0) io.stderr.write("no keys found\n");
    const lines = found.rows.map((row) =>
      toKeyLine(Buffer.from(keyOf(row), "latin1"), valueOf(row), leaseOf(row) !== 0n),
    );
    if (!io.stdout.write(lines.join(""))) await once(io.stdout, "drain");
    const last = found.rows.at(-1);
    more = found.more && last !== undefined;
    // Appending a zero byte gives the lowest key after the last one.
    if (last !== undefined) from = `${keyOf(last)}\0` as Key;
  }
}
