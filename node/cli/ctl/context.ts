/** Declares a command of `quorate ctl`, and the context in which it runs: flags, clients and output. */
import { once } from "node:events";
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { assert, assertDefined } from "../../../src/base/assert.ts";
import { columnsOf } from "../../../src/base/terminal-text.ts";
import type { Client, ClientOptions } from "../../../src/client/client.ts";
import type { Command, NoFlags, Operands } from "../../../src/process/command.ts";
import type { FlagTable, FlagValues } from "../../../src/process/flag.ts";
import type { CommandIo } from "../base/command-io.ts";
import { CtlError, Exit } from "./exit.ts";
import type { Line } from "./flags.ts";
import {
  type Format,
  FORMATS,
  formatOf,
  type GLOBAL_FLAGS,
  type Globals,
  openClient,
} from "./globals.ts";
import type * as Messages from "./go-json.ts";
import { Input } from "./input.ts";
import { OutputBuffer, type Pieces } from "./output-buffer.ts";
import { drawTable } from "../base/table.ts";

interface Declaration<OwnFlags extends FlagTable, Usage extends string, Args> extends Command<
  OwnFlags,
  Usage
> {
  /**
   * The output formats that the command passes to `show`. Any other format is rejected before the command runs, so that nothing
   * has changed by then. Absent if the command prints the same text in every format.
   */
  readonly formats?:
    | readonly Format[]
    | ((line: Line<OwnFlags & typeof GLOBAL_FLAGS>) => readonly Format[] | undefined);
  /**
   * What a signal does. By default it ends the process at once. With `cleansUp`, the process first waits for `run` to finish.
   * With `completes`, a signal is the normal way to end the command, and `run` decides the exit code.
   */
  readonly atSignal?: "cleansUp" | "completes";
  /** The index of the first argument that may have any bytes, such as a key. By default, all arguments must be UTF-8. */
  readonly bytesFrom?: number;
  /** Set if `run` checks the number of arguments, because it has messages of its own, or takes a program with its arguments. */
  readonly countsArguments?: true;
  /** The lowest exit code of any error, for a command whose lower codes are results. */
  readonly errorCodeMin?: number;
  /** Runs the command, and resolves with the exit code. No result means 0. */
  readonly run: (ctl: Context<OwnFlags>, args: Args) => Promise<number | void> | void;
}

export type CtlCommand = Declaration<FlagTable, string, readonly string[]> & {
  readonly misuse?: string;
};

/**
 * Declares a command. `misuse` is etcdctl's error message for more or fewer arguments than `usage` names. Without `misuse`, the
 * command may get fewer arguments, and under the name etcdctl also more. Some commands need that, because etcdctl ignores their
 * extra arguments, or has several messages for them.
 */
export function command<
  OwnFlags extends FlagTable = NoFlags,
  Usage extends string = "",
  Misuse extends string = never,
>(
  declaration: Declaration<
    OwnFlags,
    Usage,
    // With `misuse`, the arguments are a tuple that matches `usage`. Without it, they are a list of any length.
    [Misuse] extends [never] ? readonly string[] : Operands<Usage>
  > & { readonly misuse?: Misuse },
): CtlCommand {
  // The cast is safe, because `run` in ctl.ts parses the flags with the declared table, and counts the arguments.
  return declaration as unknown as CtlCommand;
}

type FullLine = Line<FlagTable & typeof GLOBAL_FLAGS> & Pick<Context, "isSet" | "isOnLine">;

export type Output = string | Uint8Array;

/** Returns the whole output, or writes it to `out`. */
type Printer = (out: OutputBuffer) => Output | Pieces;

/** A result in each format that the command supports. */
export interface Shown {
  /** The message for the formats json and protobuf, with the name that its type has in `src/api/gen/registry.ts`. */
  readonly message?: readonly [name: string, value: object];
  readonly simple: Printer;
  readonly fields?: Printer;
  readonly table?: readonly [header: readonly string[], rows: readonly (readonly string[])[]];
  /** Overrides the JSON of `message`. A newline is added. */
  readonly json?: (out: OutputBuffer) => string | Pieces;
  readonly protobuf?: (out: OutputBuffer) => Uint8Array | Pieces;
}

/** What a running command works with. It may read the flags in `OwnFlags` in addition to the global flags. */
export class Context<OwnFlags extends FlagTable = NoFlags> {
  readonly flags: FlagValues<OwnFlags> & Globals;
  readonly args: readonly string[];
  readonly argsBeforeDashes: number | null;
  readonly isSet: (name: keyof Globals) => boolean;
  /** Whether the flag is on the command line. Unlike `isSet`, this ignores environment variables. */
  readonly isOnLine: (name: keyof Globals) => boolean;
  readonly io: CommandIo;
  readonly input: Input;
  readonly format: Format;
  readonly isHex: boolean;
  readonly #clients: Client[] = [];
  readonly #declaredFormats: readonly Format[] | undefined;
  /** Loaded only for the formats json and protobuf. */
  #messageEncoders: typeof Messages | undefined;
  #discoveredEndpoints: Promise<string[]> | null = null;
  #sharedClient: Promise<Client> | null = null;
  #password: Promise<string> | null = null;

  /** Creates the context of a command. Rejects if the flags ask for an output format that is not among `formats`. */
  static async open(
    line: FullLine,
    io: CommandIo,
    { formats }: CtlCommand,
  ): Promise<Context<FlagTable>> {
    const allowed = typeof formats === "function" ? formats(line) : formats;
    const context = new Context<FlagTable>(line, io, allowed);
    // go-json.ts imports the descriptions of all messages, the largest module that a command loads. Only these formats need it.
    if (context.format === "json" || context.format === "protobuf")
      context.#messageEncoders = await import("./go-json.ts");
    return context;
  }

  private constructor(line: FullLine, io: CommandIo, formats: readonly Format[] | undefined) {
    this.flags = line.flags as FlagValues<OwnFlags> & Globals;
    this.args = line.args;
    this.argsBeforeDashes = line.argsBeforeDashes;
    this.isSet = line.isSet;
    this.isOnLine = line.isOnLine;
    this.io = io;
    this.input = new Input(io);
    this.format = formatOf(line.flags);
    this.isHex = line.flags.hex;
    this.#declaredFormats = formats;
    if (formats?.includes(this.format) === false)
      throw new CtlError(Exit.badFeature, `${this.format} not supported as output format`);
  }

  /** Returns the endpoints that --discovery-srv finds, or else those of --endpoints. */
  async endpoints(): Promise<string[]> {
    if (this.flags["discovery-srv"] === "") return this.flags.endpoints;
    this.#discoveredEndpoints ??= import("./discover.ts").then((module) =>
      module.discoverEndpoints(this.flags, (line) => this.warn(line)),
    );
    return await unlessAborted(this.#discoveredEndpoints, this.io.signal);
  }

  /** Returns the client that connects to all endpoints. It is created at the first call. */
  client(): Promise<Client> {
    this.#sharedClient ??= this.endpoints().then((endpoints) => this.clientOf(endpoints));
    return this.#sharedClient;
  }

  async clientOf(endpoints: readonly string[], more?: Partial<ClientOptions>): Promise<Client> {
    const client = await openClient(this.flags, endpoints, (user) => this.#passwordOf(user), more);
    this.#clients.push(client);
    return client;
  }

  /** Call options for commands without a timeout. */
  get unlimited(): { readonly timeoutMs: number; readonly signal: AbortSignal } {
    return { timeoutMs: Number.POSITIVE_INFINITY, signal: this.io.signal };
  }

  print(output: Output): void {
    this.io.stdout.write(output);
  }

  warn(line: string): void {
    this.io.stderr.write(`${line}\n`);
  }

  /**
   * Prints a result in the format that the user has chosen. The result must have exactly the formats that the command declares.
   */
  show(shown: Shown): void {
    for (const piece of this.#piecesOf(shown)) this.print(piece);
  }

  /** Like `show`, for a result of any size. Formats it no faster than it is read. Nothing else may print meanwhile. */
  async showLarge(shown: Shown): Promise<void> {
    const { stdout, signal } = this.io;
    for (const piece of this.#piecesOf(shown)) {
      if (stdout.writableNeedDrain) await once(stdout, "drain", { signal });
      this.print(piece);
    }
  }

  close(): void {
    this.input.close();
    for (const client of this.#clients) client.close();
  }

  /** Prompts for the password only once, even if the command connects to each endpoint separately. */
  #passwordOf(user: string): Promise<string> {
    const prompt = this.io.isTerminal ? `Password to log in as ${user}: ` : "Password: ";
    this.#password ??= this.input.password(prompt);
    return this.#password;
  }

  *#piecesOf(shown: Shown): Generator<Output, void, undefined> {
    const formats = FORMATS.filter((format) => this.#printer(shown, format) !== undefined);
    const declared = FORMATS.filter((format) => this.#declaredFormats?.includes(format));
    assert(formats.join() === declared.join(), "a command declares the formats of its result");
    const out = new OutputBuffer();
    const result = assertDefined(this.#printer(shown, this.format), "the format was checked")(out);
    const end = this.format === "json" ? "\n" : "";
    if (typeof result === "string") yield result + end;
    else if (result instanceof Uint8Array) yield result;
    else {
      yield* result;
      yield out.ascii(end).take();
    }
  }

  /** Returns a function that renders the result in `format`, or undefined if the result does not have that format. */
  #printer(shown: Shown, format: Format): Printer | undefined {
    const { message, table, json } = shown;
    const messages = (): typeof Messages =>
      assertDefined(this.#messageEncoders, "open has loaded them");
    switch (format) {
      case "simple":
        return shown.simple;
      case "fields":
        return shown.fields;
      case "table":
        return table && (() => drawTable(...table, columnsOf(this.io.stdout)));
      case "json":
        return json ?? (message && ((out) => messages().writeJson(out, ...message)));
      case "protobuf":
        return shown.protobuf ?? (message && (() => messages().messageBytes(...message)));
    }
  }
}

/** Waits for `running`, but rejects as soon as the signal is aborted. */
export function unlessAborted<T>(running: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(signal.reason as Error);
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort);
  return Promise.race([running, promise]).finally(() =>
    signal.removeEventListener("abort", onAbort),
  );
}

/** The header in the format `fields`. */
export function headerFields(header: ResponseHeader | null, isHex: boolean): string {
  const id = (value: bigint): string => value.toString(isHex ? 16 : 10);
  const { clusterId, memberId, revision, raftTerm } = assertDefined(
    header,
    "an answer has a header",
  );
  const line = revision > 0 ? `"Revision" : ${revision}\n` : "";
  return `"ClusterID" : ${id(clusterId)}\n"MemberID" : ${id(memberId)}\n${line}"RaftTerm" : ${raftTerm}\n`;
}
