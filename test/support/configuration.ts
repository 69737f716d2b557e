/** Runs `quorate ctl export`, `diff`, and `apply` in this process, and generates keys and values for them. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { command, type CommandOutcome } from "./command-io.ts";

type Options = Parameters<typeof command>[1];

export class ConfigCommands {
  readonly #flags: readonly string[];

  constructor(endpoints: string, timeout = "60s") {
    this.#flags = [`--endpoints=${endpoints}`, `--command-timeout=${timeout}`];
  }

  /** `line` has the arguments, separated by spaces. */
  run(line: string, options: Options = {}): Promise<CommandOutcome> {
    return command(["ctl", ...line.split(" "), ...this.#flags], options);
  }

  async expect(code: number, line: string, options: Options = {}): Promise<CommandOutcome> {
    const outcome = await this.run(line, options);
    assert.equal(outcome.code, code, `${line}\n${outcome.stdout}${outcome.stderr}`);
    return outcome;
  }

  /** Runs the command with which an apply has ended. */
  takeBack({ stdout }: CommandOutcome): Promise<CommandOutcome> {
    const line = / ctl --endpoints=\S+ (undo .*)\n$/.exec(stdout)?.[1] ?? assert.fail(stdout);
    return this.run(`${line} --yes`);
  }
}

/** Options that give a command this document as its standard input. */
export function documentOf(prefix: string, keys: Record<string, string>): { stdin: string } {
  const entries = Object.entries(keys).map(([name, value]) => [prefix + name, value]);
  return { stdin: JSON.stringify({ keys: Object.fromEntries(entries), prefix }) };
}

export function numberedKeys(count: number, value: string): Record<string, string> {
  const names = Array.from({ length: count }, (_, at) => `k${String(at).padStart(4, "0")}`);
  return Object.fromEntries(names.map((name) => [name, value]));
}

const WORDS = "no 1.10 null ~ 010 1e3 0x1f << --- ... __proto__ base64 \\x41 \\\\ é 😀 word".split(
  " ",
);
const MARKS =
  "\n\n\n   \t\r\0\u001B\u007F\u0085\u00A0\u2028\uFEFF\uFFFD\\\"'#:-|>&*!%{}[],?/".split("");

/** Any bytes, and above all text that YAML or JSON give a meaning. */
export const awkwardBytes: fc.Arbitrary<Buffer> = fc
  .oneof(
    fc.string({ unit: fc.constantFrom(...WORDS, ...MARKS), maxLength: 8 }),
    fc.string({ unit: fc.constantFrom("a", " ", "\n", "\t", "#", "---"), maxLength: 10 }),
    fc.string({ unit: "binary" }),
    fc.uint8Array(),
    fc.constant("long ".repeat(300)),
  )
  .map((content) => Buffer.from(content));
