/** Runs any command, such as `quorate snapshot save`, in a process that is not a member. */
import { type Program, programOf } from "../base/runtime/program.ts";
import type { RunCommand } from "./base/command-io.ts";
import { runInProcess } from "./in-process.ts";

/** Loads the commands for each name under which the executable can be started. */
const PROGRAMS: Readonly<Record<Program, () => Promise<RunCommand>>> = {
  quorate: async () => (await import("./dispatch.ts")).runCommand,
  etcd: async () => (await import("./dispatch.ts")).runCommand,
  etcdctl: async () => (await import("./ctl/ctl.ts")).run,
  etcdutl: async () => (await import("./ctl/etcdutl.ts")).run,
};

export async function main(args: readonly string[]): Promise<void> {
  await runInProcess(async (io) => await (await PROGRAMS[programOf()]())(args, io));
}
