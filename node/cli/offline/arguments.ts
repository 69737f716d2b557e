/** Arguments of the commands that work on files and on a single member, and their --help. */
import { parseArgs } from "node:util";
import { QuorateError } from "../../../src/base/errors.ts";
import { helpLine } from "../../../src/base/terminal-text.ts";
import { type CommandIo, printHelp } from "../base/command-io.ts";
import { similar } from "../base/hints.ts";

export interface Option {
  readonly type: "string" | "boolean";
  /** One line. */
  readonly help: string;
  /** One letter, as in `-o json`. */
  readonly short?: string;
  /** Placeholder of the value in --help. */
  readonly value?: string;
}

export interface Usage {
  /** Synopsis without `quorate`, such as `snapshot status FILE`. */
  readonly line: string;
  readonly about: string;
  readonly options: Readonly<Record<string, Option>>;
}

export class Arguments {
  readonly #positionals: readonly string[];
  readonly #values: ReadonlyMap<string, string>;

  constructor(positionals: readonly string[], values: ReadonlyMap<string, string>) {
    this.#positionals = positionals;
    this.#values = values;
  }

  /** Null if the flag is not set. */
  text(name: string): string | null {
    return this.#values.get(name) ?? null;
  }

  has(name: string): boolean {
    return this.#values.get(name) === "true";
  }

  /** 0 if the flag is not set. */
  count(name: string): number {
    const text = this.#values.get(name) ?? "0";
    const count = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(count)) return count;
    throw usageError(`--${name}=${text} must be a whole number, 0 or more`);
  }

  /** The only positional argument. `what` names it in the error message. */
  only(what: string): string {
    const [first, second] = this.#positionals;
    if (first === undefined) throw usageError(`missing argument: ${what}`);
    if (second !== undefined) throw usageError(`unexpected argument '${second}'`);
    return first;
  }

  none(): void {
    const [first] = this.#positionals;
    if (first !== undefined) throw usageError(`unexpected argument '${first}'`);
  }
}

/** Null if the arguments ask for --help, which is then printed. */
export function readArguments(
  args: readonly string[],
  usage: Usage,
  io: CommandIo,
): Arguments | null {
  const options = { ...usage.options, help: { type: "boolean", short: "h" } } as const;
  const { positionals, tokens } = parseArgs({
    args: args.map((argument) => withTwoDashes(argument, usage)),
    options,
    strict: false,
    tokens: true,
  });
  const values = new Map<string, string>();
  for (const token of tokens) {
    if (token.kind !== "option") continue;
    const { name, rawName } = token;
    if (name === "help") {
      printHelp(io, usageText(usage));
      return null;
    }
    const option = Object.hasOwn(usage.options, name) ? usage.options[name] : undefined;
    if (option === undefined) {
      const guess = similar(name, Object.keys(usage.options));
      const hint = guess === null ? "see --help" : `did you mean --${guess}?`;
      throw usageError(`unknown flag ${rawName}: ${hint}`);
    }
    const value = token.value ?? (option.type === "boolean" ? "true" : undefined);
    if (value === undefined) throw usageError(`--${name} needs a value: write --${name}=VALUE`);
    if (option.type === "boolean" && value !== "true" && value !== "false")
      throw usageError(`--${name}=${value} must be true or false`);
    // `-o=json` has the value `=json` here.
    values.set(name, rawName === `--${name}` ? value : value.replace(/^=/, ""));
  }
  return new Arguments(positionals, values);
}

/** `-data-dir=x` is accepted for `--data-dir=x`, as by Go programs and by the first release. */
function withTwoDashes(argument: string, { options }: Usage): string {
  const name = /^-([a-z][a-z-]+)(?:=|$)/.exec(argument)?.[1];
  return name !== undefined && Object.hasOwn(options, name) ? `-${argument}` : argument;
}

const NAME_COLUMNS = 38;

function usageText({ line, about, options }: Usage): string {
  const flags = Object.entries(options).map(([name, option]) => {
    const short = option.short === undefined ? "" : `-${option.short}, `;
    const value = option.type === "boolean" ? "" : ` ${option.value ?? "VALUE"}`;
    return `${helpLine(`${short}--${name}${value}`, NAME_COLUMNS, option.help)}\n`;
  });
  return `Usage: quorate ${line}\n\n${about}\n\n${flags.join("")}`;
}

/** The arguments are wrong: the command exits with 2. */
export function usageError(text: string): QuorateError {
  return new QuorateError("configuration", text);
}
