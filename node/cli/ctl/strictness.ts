/** Under the names of etcd's tools, commands keep the behavior that scripts rely on. Under the name `quorate`, they are safe. */
import { programOf } from "../../runtime/program.ts";
import { badArgs } from "./exit.ts";

export function actsAsEtcdTool(): boolean {
  return programOf() === "etcdctl" || programOf() === "etcdutl";
}

/** Rejects more than `max` arguments, which etcd's tools silently ignore. The message shows none of them: they may be secret. */
export function rejectExtraArguments(name: string, args: readonly string[], max: number): void {
  if (args.length <= max || actsAsEtcdTool()) return;
  const allowed = `at most ${max} ${max === 1 ? "argument" : "arguments"}, but got ${args.length}. Quote an argument that has spaces`;
  throw badArgs(
    `${name} takes ${max === 0 ? "no arguments. Add --help to list its flags" : allowed}`,
  );
}
