/** Parses flags like etcdctl: `--name value`, `--name=value`, `-w json`, `-wjson`, anywhere before `--`. */
import { parseDuration } from "../../../src/process/duration.ts";
import { CtlError, Exit } from "./exit.ts";
import { parseInt64, quote } from "./go-text.ts";

export interface Flag {
  readonly name: string;
  readonly kind: "bool" | "string" | "int" | "duration" | "list";
  /** One letter. */
  readonly short?: string;
  /** Default value, as on the command line. */
  readonly initial?: string;
  readonly help: string;
}

/** Parsed flags and positional arguments. Each flag is read with the method of its kind. */
export class Flags {
  readonly #known: ReadonlyMap<string, Flag>;
  readonly #values = new Map<string, string>();
  /** Positional arguments. */
  readonly args: string[] = [];
  /** How many of `args` came before `--`. Null if there was no `--`. */
  argsBeforeDashes: number | null = null;

  constructor(known: readonly Flag[]) {
    this.#known = new Map(known.map((flag) => [flag.name, flag]));
  }

  /** Set on the command line or in the environment. */
  isSet(name: string): boolean {
    return this.#values.has(name);
  }

  bool(name: string): boolean {
    return isTrue(this.#text(name)) ?? false;
  }

  string(name: string): string {
    return this.#text(name);
  }

  int(name: string): number {
    return Number(this.#text(name));
  }

  list(name: string): string[] {
    return this.#text(name)
      .split(",")
      .map((item) => item.trim());
  }

  /** In milliseconds. */
  duration(name: string): number {
    return parseDuration(this.#text(name)) ?? 0;
  }

  /** Throws if `value` is invalid. `shown` is the flag's name in the error message. */
  set(flag: Flag, value: string, shown = `--${flag.name}`): void {
    const reason = valueError(flag, value);
    if (reason !== null) {
      throw new CtlError(
        Exit.error,
        `invalid argument ${quote(value)} for ${quote(shown)} flag: ${reason}`,
      );
    }
    this.#values.set(flag.name, value);
  }

  #text(name: string): string {
    return this.#values.get(name) ?? this.#known.get(name)?.initial ?? "";
  }
}

/** Null if the value is valid. */
function valueError(flag: Flag, value: string): string | null {
  switch (flag.kind) {
    case "bool":
      return isTrue(value) === null
        ? `strconv.ParseBool: parsing ${quote(value)}: invalid syntax`
        : null;
    case "int":
      try {
        parseInt64(value, 10);
        return null;
      } catch (thrown) {
        return thrown instanceof Error ? thrown.message : String(thrown);
      }
    case "duration":
      if (parseDuration(value) !== null) return null;
      return /^\d+$/.test(value)
        ? `time: missing unit in duration ${quote(value)}`
        : `time: invalid duration ${quote(value)}`;
    default:
      return null;
  }
}

function isTrue(text: string): boolean | null {
  if (/^(1|t|T|TRUE|true|True)$/.test(text)) return true;
  return /^(0|f|F|FALSE|false|False|)$/.test(text) ? false : null;
}

export function parseFlags(known: readonly Flag[], args: readonly string[]): Flags {
  const flags = new Flags(known);
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] ?? "";
    if (arg === "--") {
      flags.argsBeforeDashes = flags.args.length;
      flags.args.push(...args.slice(at + 1));
      break;
    }
    if (!arg.startsWith("-") || arg === "-") {
      flags.args.push(arg);
      continue;
    }
    const { flag, shown, value } = find(known, arg);
    if (value !== null) flags.set(flag, value, shown);
    else if (flag.kind === "bool") flags.set(flag, "true");
    else if (at + 1 < args.length) flags.set(flag, args[++at] ?? "", shown);
    else throw new CtlError(Exit.error, `flag needs an argument: ${arg}`);
  }
  return flags;
}

interface Found {
  readonly flag: Flag;
  /** The flag's name in error messages. */
  readonly shown: string;
  /** Null if the argument contains no value: it is then the next argument, or `true` for a bool. */
  readonly value: string | null;
}

function find(known: readonly Flag[], arg: string): Found {
  if (arg.startsWith("--")) {
    const [, name = "", value = null] = /^--([^=]*)(?:=(.*))?$/s.exec(arg) ?? [];
    const flag = known.find((one) => one.name === name);
    if (flag === undefined) throw new CtlError(Exit.error, `unknown flag: --${name}`);
    const shown = flag.short === undefined ? `--${name}` : `-${flag.short}, --${name}`;
    return { flag, shown, value: value ?? null };
  }
  const letter = arg.charAt(1);
  const flag = known.find((one) => one.short === letter);
  if (flag === undefined) {
    throw new CtlError(Exit.error, `unknown shorthand flag: '${letter}' in ${arg}`);
  }
  const rest = arg.slice(2);
  const value = rest === "" ? null : rest.replace(/^=/, "");
  return { flag, shown: `-${letter}, --${flag.name}`, value };
}

/** Separates the first `words` positional arguments, which name the command, from the rest. Flags may precede them. */
export function splitCommand(
  globals: readonly Flag[],
  args: readonly string[],
  words: number,
): { readonly words: string[]; readonly rest: string[] } {
  const found: string[] = [];
  const rest: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] ?? "";
    if (arg === "--" || found.length === words) {
      rest.push(...args.slice(at));
      break;
    }
    if (!arg.startsWith("-")) {
      found.push(arg);
      continue;
    }
    rest.push(arg);
    if (takesNext(globals, arg) && at + 1 < args.length) rest.push(args[++at] ?? "");
  }
  return { words: found, rest };
}

function takesNext(globals: readonly Flag[], arg: string): boolean {
  const flag = arg.startsWith("--")
    ? globals.find(({ name }) => arg === `--${name}`)
    : globals.find(({ short }) => short !== undefined && arg === `-${short}`);
  return flag !== undefined && flag.kind !== "bool";
}
