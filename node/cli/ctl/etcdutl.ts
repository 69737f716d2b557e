/** Runs the commands of etcdutl, when the program is started under that name. */
import * as flag from "../../../src/process/flag.ts";
import type { RunCommand } from "../base/command-io.ts";
import { command } from "./context.ts";
import { runTool } from "./ctl.ts";
import { CtlError, Exit } from "./exit.ts";
import { DEFRAG_FLAGS, defragDirectory, HASHKV_COMMAND, SNAPSHOT_FILE_COMMANDS } from "./files.ts";
import { PFLAG } from "./flags.ts";
import { GLOBAL_FLAGS } from "./globals.ts";
import type { Tool } from "./tool.ts";
import { VERSION_COMMAND } from "./version.ts";

const COMMANDS = [
  ...SNAPSHOT_FILE_COMMANDS,
  HASHKV_COMMAND,
  command({
    words: "defrag",
    usage: "--data-dir DIR",
    help: "defragments a stopped member to return unused space to the file system",
    flags: DEFRAG_FLAGS,
    async run(ctl) {
      const { flags } = ctl;
      if (flags["data-dir"] === null)
        throw new CtlError(Exit.error, 'required flag(s) "data-dir" not set');
      await defragDirectory(ctl, flags["data-dir"], flags["wal-dir"]);
    },
  }),
  VERSION_COMMAND,
];

const ETCDUTL: Tool = {
  name: "etcdutl",
  about: "This is Quorate under the name etcdutl. It works on snapshots and on stopped members.",
  commands: COMMANDS,
  abbreviated: COMMANDS,
  dialect: PFLAG,
  globals: {
    "write-out": GLOBAL_FLAGS["write-out"],
    timeout: flag.duration(
      "10s",
      "accepted without effect; a command fails at once if the directory is in use",
    ),
  },
  flagsTitle: "Flags of all commands",
};

export const run: RunCommand = async (args, io) =>
  // etcdutl reads no environment variables.
  await runTool(ETCDUTL, args, { ...io, environment: {} });
