import { programOf } from "../../base/runtime/program.ts";
import { ETCD_VERSION, QUORATE_VERSION } from "../../base/runtime/version.ts";
import { command } from "./context.ts";

export const VERSION_COMMAND = command({
  words: "version",
  help: "prints the version of this tool",
  run(ctl) {
    const program = programOf();
    const [name, version] =
      program === "quorate" ? ["quorate ctl", QUORATE_VERSION] : [program, ETCD_VERSION];
    ctl.print(`${name} version: ${version}\nAPI version: ${ETCD_VERSION.replace(/\.\d+$/, "")}\n`);
    // This note goes to standard error, because scripts take the first line of the output, or the last, or every number in it.
    if (program !== "quorate") ctl.warn(`This is Quorate ${QUORATE_VERSION}.`);
  },
});
