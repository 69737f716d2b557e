/**
 * `quorate snapshot extract FILE`: prints keys of a snapshot, so that they can be written back without a restore of everything.
 */
import { addAbortListener, once } from "node:events";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { KeyValue } from "../../../src/api/gen/mvcc.ts";
import { fromKey, type Key, prefixEnd, successor, toKey } from "../../../src/base/bytes.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { bytesOfWord } from "../../../src/base/words.ts";
import { plainQuery } from "../../../src/mvcc/range.ts";
import { keyOf, leaseOf, valueOf } from "../../../src/mvcc/record.ts";
import { OPEN_END } from "../../../src/mvcc/tree-node.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import * as flag from "../../../src/process/flag.ts";
import { parseFlags } from "../../../src/process/flag-parser.ts";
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
    let isEmpty = true;
    for await (const rows of snapshotPages(path, bytesOfWord(flags.prefix), io, flags)) {
      isEmpty &&= rows.length === 0;
      const lines = rows.map(({ key, value, lease }) => toKeyLine(key, value, lease !== 0n));
      if (!io.stdout.write(lines.join(""))) await once(io.stdout, "drain");
    }
    if (isEmpty) io.stderr.write("no keys found\n");
  },
});

type Page = readonly Pick<KeyValue, "key" | "value" | "lease">[];

/** Unpacks a snapshot in a temporary folder, and yields its keys under `prefix` in key order. */
export async function* snapshotPages(
  path: string,
  prefix: Uint8Array,
  io: CommandIo,
  flags: flag.FlagValues<typeof SOURCE_FLAGS> = parseFlags(SOURCE_FLAGS, []).values,
): AsyncGenerator<Page, void, undefined> {
  // The default configuration, without flags or environment variables.
  const config = loadConfig([], {});
  await using cleanup = new AsyncDisposableStack();
  const source = await openRestoreSource(path, flags, config, io);
  cleanup.defer(() => source.close());
  const folder = await mkdtemp(join(tmpdir(), "quorate-extract-"));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  // If the output is closed, as by `head`, the process exits at once. The folder can have Secrets.
  process.prependListener("exit", remove);
  cleanup.defer(() => {
    process.off("exit", remove);
    remove();
  });
  const storePath = join(folder, "store");
  await source.fill(storePath).catch((thrown: unknown) => {
    throw explainFullDisk(thrown, folder);
  });
  const { options, failed } = quietOptions(config);
  const machine = await openStateMachine(options, storePath, { memberId: NO_MEMBER });
  cleanup.defer(() => machine.close());
  // `failed` rejects if the store fails in the background. Racing it against each read would keep every page in memory.
  const broken = new AbortController();
  failed.catch((thrown: unknown) => broken.abort(thrown));
  const end = prefixEnd(toKey(prefix)) ?? OPEN_END;
  // The empty key is no user's. A restore stores it to raise the revision.
  for (let from = (toKey(prefix) || "\0") as Key; ;) {
    io.signal.throwIfAborted();
    // Revision 0 means the newest revision, which is always readable.
    const read = Promise.withResolvers<Awaited<ReturnType<typeof machine.store.range>>>();
    using _listener = addAbortListener(broken.signal, () => read.reject(broken.signal.reason));
    void Promise.try(() => machine.store.range(plainQuery(from, end, 0, ROWS_PER_READ))).then(
      read.resolve,
      read.reject,
    );
    const found = await read.promise;
    if (found.kind !== "rows") throw new QuorateError("internal", "the newest revision is there");
    yield found.rows.map((row) => ({
      key: fromKey(keyOf(row)),
      value: valueOf(row),
      lease: leaseOf(row),
    }));
    const last = found.rows.at(-1);
    if (!found.more || last === undefined) return;
    from = successor(keyOf(last));
  }
}
