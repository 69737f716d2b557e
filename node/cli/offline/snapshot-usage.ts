/** `quorate snapshot usage FILE [PREFIX]`: shows what fills a snapshot. */
import { type Key, prefixEnd } from "../../../src/base/bytes.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { UsageReport } from "../../../src/reports/usage-report.ts";
import { reportOf, tallyFor, type UsageOptions, usageQuery } from "../../../src/reports/usage.ts";
import { measureSlice } from "../../../src/mvcc/key-sizes.ts";
import { OPEN_END } from "../../../src/mvcc/tree-node.ts";
import * as flag from "../../../src/process/flag.ts";
import { assert } from "../../../src/base/assert.ts";
import type { EtcdFile } from "../../../src/etcd-files/import.ts";
import { readKeyIndex } from "../../../src/etcd-files/key-index.ts";
import { openSnapshot } from "../../server/restore/open-snapshot.ts";
import type { CommandIo } from "../base/command-io.ts";
import { USAGE_FLAGS, usageOptions, usageText } from "../base/usage-text.ts";
import { command } from "./command.ts";
import { Progress, monitorOf } from "./output.ts";

export const COMMAND = command({
  usage: "FILE [PREFIX]",
  bytesFrom: 1,
  about:
    "Shows what uses the space in a snapshot of Quorate or etcd: the number of keys, the size of the live data and of the history,\nand the largest values. 'quorate ctl usage' shows the same for a running cluster.",
  flags: {
    ...USAGE_FLAGS,
    "write-out": flag.choice(["simple", "json"], "simple", "output format: simple or json", {
      short: "w",
      placeholder: "FORM",
    }),
  },
  async run(flags, io, [path, prefix]) {
    const options = usageOptions(flags, prefix);
    const file = await openSnapshot(path, monitorOf(io));
    try {
      const report = await file.useChecking(
        (database) => measureUsage(database, options, io),
        io.signal,
      );
      const isJson = flags["write-out"] === "json";
      io.stdout.write(
        isJson ? `${JSON.stringify(report)}\n` : usageText(report, columnsOf(io.stdout)),
      );
    } finally {
      await file.close();
    }
  },
});

/** Reads the whole snapshot to build an index of its keys, and then adds up the sizes of the keys that have the prefix. */
async function measureUsage(
  file: EtcdFile,
  options: UsageOptions,
  io: CommandIo,
): Promise<UsageReport> {
  using progress = new Progress(io, "reading", file.bytes);
  const contents = await file.read(
    {
      onBucket: () => {},
      onLeaf: ({ content }) => progress.add(content.length),
    },
    /* lendsRecords */ true,
  );
  const index = await readKeyIndex(contents);
  const endOf = (prefix: Key): Key => prefixEnd(prefix) ?? OPEN_END;
  // Unless the options choose a grouping, `usageQuery` may count keys to see whether most of them are Kubernetes objects.
  const query = await usageQuery(options, (prefix) => index.countLive(prefix, endOf(prefix)));
  const tally = tallyFor(query);
  // A snapshot has no rate of writes to report, so `writes` is an empty range of revisions.
  const walk = { end: endOf(query.prefix), writes: { after: Infinity, upTo: 0 }, visit: tally.add };
  // Each call passes a limited number of keys to the tally, and returns the key at which to continue.
  for (let from: Key | null = query.prefix; from !== null;) {
    const slice = measureSlice(index, { ...walk, from });
    assert(!slice.isUnsized, "an index that is built from all records has their sizes");
    from = slice.next;
  }
  const counted = { ...tally.finish(), revision: contents.facts().revision };
  // A snapshot has the history of its keys, but no earlier count from which to compute their growth.
  return reportOf(query, counted, { history: true, growth: false });
}
