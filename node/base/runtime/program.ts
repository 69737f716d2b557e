/** Finds the name under which this process was started, because installers and scripts call etcd's three programs by name. */
import { basename } from "node:path";

export const ETCD_PROGRAMS = ["etcd", "etcdctl", "etcdutl"] as const;
export type Program = "quorate" | (typeof ETCD_PROGRAMS)[number];

/** Returns the program that was called. `argv[1]` is the path that Node was given, before any link in it is resolved. */
export function programOf(): Program {
  return ETCD_PROGRAMS.find((name) => name === basename(process.argv[1] ?? "")) ?? "quorate";
}

/** Under the names of etcd's tools, commands keep the behavior that scripts rely on. Under the other names, they are safe. */
export function actsAsEtcdTool(): boolean {
  return programOf() === "etcdctl" || programOf() === "etcdutl";
}

const ETCD_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^quorate ctl\b/, "etcdctl"],
  [/^quorate(?= snapshot save\b)/, "etcdctl"],
  [/^quorate(?= snapshot (restore|status)\b)/, "etcdutl"],
  [/^quorate(?= -|$)/, "etcd"],
];

/**
 * Returns `command`, which begins with `quorate`, as this user would type it. If the process was started under one of etcd's
 * names, the result uses the etcd program that has this command, if there is one.
 */
export function asCalled(command: string): string {
  const found = ETCD_NAMES.find(([pattern]) => pattern.test(command));
  return programOf() === "quorate" || found === undefined ? command : command.replace(...found);
}
