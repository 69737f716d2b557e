/** `quorate wal verify --data-dir DIR`: checks the write-ahead log of a stopped member without changing it. */
import { existsSync } from "node:fs";
import type { Recovered } from "../../../src/wal/recover.ts";
import type { CommandIo } from "../base/command-io.ts";
import { DataDir } from "../../storage/data-dir.ts";
import { takeLock } from "../../boot/open-member.ts";
import { ReadOnlyDevice, recoverReadOnly } from "../../storage/read-only-log.ts";
import { type Arguments, readArguments, usageError, type Usage } from "./arguments.ts";
import { sizeText } from "../base/size-text.ts";
import { FORMAT_OPTIONS, formatOf, printResult } from "./output.ts";

export const USAGE: Usage = {
  line: "wal verify --data-dir DIR",
  about:
    "Checks the write-ahead log of a stopped member: every checksum, and that no entry is missing. Changes nothing. If the log\nis damaged, prints file and offset and exits with 1. An incomplete entry at the end, as a crash leaves it, is not damage.",
  options: {
    "data-dir": { type: "string", value: "DIR", help: "data directory of the member" },
    "wal-dir": {
      type: "string",
      value: "DIR",
      help: "directory of its write-ahead log, if not below the data directory",
    },
    ...FORMAT_OPTIONS,
  },
};

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const parsed = readArguments(args.length === 0 ? ["--help"] : args, USAGE, io);
  if (parsed === null) return 0;
  const format = formatOf(parsed);
  const action = parsed.only("verify");
  if (action !== "verify") throw usageError(`unknown command '${action}': did you mean 'verify'?`);
  const dataDir = dataDirOf(parsed);
  const lock = await takeLock(dataDir);
  let recovered: Recovered;
  let bytes = 0;
  try {
    const device = new ReadOnlyDevice(dataDir.wal);
    bytes = device.list().reduce((sum, name) => sum + device.sizeOf(name), 0);
    recovered = recoverReadOnly(device, dataDir.readIdentity());
  } finally {
    await lock.close();
  }
  const { map, hardState, tornBytes } = recovered;
  const { term, commit } = hardState;
  printResult(io, format, {
    header: ["first entry", "last entry", "term", "committed", "size", "torn bytes"],
    rows: [[map.first, map.last, term, commit, sizeText(bytes), tornBytes].map(String)],
    json: { firstIndex: map.first, lastIndex: map.last, term, commit, totalSize: bytes, tornBytes },
  });
  return 0;
}

function dataDirOf(parsed: Arguments): DataDir {
  const path = parsed.text("data-dir");
  if (path === null) throw usageError("--data-dir is missing: name the directory of the member");
  const dataDir = new DataDir(path, parsed.text("wal-dir"));
  if (!dataDir.hasMember) throw usageError(`--data-dir=${path} is not the directory of a member`);
  if (!existsSync(dataDir.wal)) throw usageError(`${dataDir.wal} does not exist: set --wal-dir`);
  return dataDir;
}
