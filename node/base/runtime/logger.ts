/** The member's logger. It writes one event per line, and never blocks. */
import { isatty } from "node:tty";
import type { Logger } from "../../../src/base/ports.ts";
import { openLog } from "../../../src/process/logger.ts";
import { toConsoleLine } from "./console-log-format.ts";
import { LogOutput } from "./log-output.ts";

export type LogFormat = "json" | "console";

export interface MemberLogger extends Logger {
  /** How many lines were dropped because an output was too slow. */
  readonly dropped: number;
  /** Writes the buffered lines synchronously, before the process ends. */
  flush(): void;
  /** From now on, a field with this ID is followed by one with the name. For example, `peer` is followed by `peerName`. */
  nameMember(id: bigint, name: string): void;
}

/** --log-level accepts the level "panic", as etcd does. It is treated as "fatal". */
const LEVEL_ALIASES: Readonly<Record<string, string>> = { panic: "fatal" };

/**
 * `outputs` has the values of --log-outputs: `default` and `stderr` are the standard error, `stdout` the standard
 * output, others are files. If `format` is null, terminals get the console format, and everything else JSON.
 */
export function openLogger(
  level: string,
  outputs: readonly string[],
  format: LogFormat | null = null,
): MemberLogger {
  const opened = outputs.map((name) => new LogOutput(descriptorOrPathOf(name)));
  const targets = opened.map((output): Pick<LogOutput, "write"> => {
    const isConsole = format === null ? isatty(output.descriptor) : format === "console";
    return isConsole ? { write: (line) => output.write(toConsoleLine(line)) } : output;
  });
  const write = (line: string): void => {
    for (const target of targets) target.write(line);
  };
  const names = new Map<bigint, string>();
  return {
    ...openLog(LEVEL_ALIASES[level] ?? level, { write }, (fields) => withShownIds(fields, names)),
    nameMember: (id, name) => void names.set(id, name),
    get dropped() {
      return opened.reduce((sum, { dropped }) => sum + dropped, 0);
    },
    flush: () => opened.forEach((output) => output.flush()),
  };
}

/** Returns the file descriptor for the name of a standard stream. Any other name is the path of a file. */
function descriptorOrPathOf(name: string): number | string {
  if (name === "stdout") return 1;
  return /^(stderr|default)$/.test(name) ? 2 : name;
}

/** Prints ids, which are of type bigint, in hexadecimal, as etcd's tools do. Adds the names of members. */
function withShownIds(fields: object, names: ReadonlyMap<bigint, string>): object {
  const out: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(fields)) {
    const isId = typeof value === "bigint";
    out[field] = isId ? value.toString(16) : value;
    if (isId && names.get(value)) out[`${field}Name`] = names.get(value);
  }
  return out;
}
