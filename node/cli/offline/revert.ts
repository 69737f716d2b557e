/** Implements `quorate revert --data-dir DIR`, which converts the data directory of a stopped member for etcd. */
import { join } from "node:path";
import { usageError } from "../../../src/base/errors.ts";
import * as flag from "../../../src/process/flag.ts";
import { revert } from "../../server/boot/revert.ts";
import { loadConfig } from "../../base/config/config.ts";
import { asOwner } from "../../replica/storage/as-owner.ts";
import { DataDir } from "../../replica/storage/data-dir.ts";
import { explainFullDisk } from "../../replica/storage/disk-error.ts";
import { command } from "./command.ts";

export const COMMAND = command({
  usage: "--data-dir DIR",
  about:
    "Turns the data directory of a stopped single-member cluster into an etcd data directory, with the current data and the\nsame IDs. Quorate's files stay in the directory. If the command is interrupted, run it again.",
  flags: {
    "data-dir": flag.text(null, "data directory of the member", { placeholder: "DIR" }),
    "wal-dir": flag.text(
      null,
      "directory of the member's write-ahead log (default: below --data-dir)",
      { placeholder: "DIR" },
    ),
  },
  async run({ "data-dir": root, "wal-dir": walDir }, io) {
    if (!root) throw usageError("missing flag: --data-dir");
    const flags = [`--data-dir=${root}`, ...(walDir === null ? [] : [`--wal-dir=${walDir}`])];
    const config = loadConfig(flags, {});
    const dataDir = new DataDir(config.dataDir, config.walDir);
    const kept = await asOwner(dataDir, () => revert(config, io.signal)).catch(
      (thrown: unknown) => {
        throw explainFullDisk(thrown, dataDir.root);
      },
    );
    const { member, wal } = dataDir;
    io.stdout.write(
      `${root} now holds etcd's data: start etcd with the same flags.\nQuorate's files are kept in ${join(member, kept)} and ${join(wal, kept)}.\n`,
    );
  },
});
