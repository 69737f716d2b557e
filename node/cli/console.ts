/** `quorate console` is short for `quorate ctl console`. */
import type { RunCommand } from "./base/command-io.ts";
import { run as runCtl } from "./ctl/ctl.ts";

export const run: RunCommand = async (args, io) => await runCtl(["console", ...args], io);
