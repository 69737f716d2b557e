/** Rejects mistakes that etcd's tools let pass, unless the program acts as one of them. */
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import { badArgs } from "./exit.ts";

/** Rejects more than `max` arguments, which etcd's tools silently ignore. The message shows none of them: they may be secret. */
export function rejectExtraArguments(name: string, args: readonly string[], max: number): void {
  if (args.length <= max || actsAsEtcdTool()) return;
  const allowed = `at most ${max} ${max === 1 ? "argument" : "arguments"}, but got ${args.length}. Quote an argument that has spaces`;
  throw badArgs(
    `${name} takes ${max === 0 ? "no arguments. Add --help to list its flags" : allowed}`,
  );
}
