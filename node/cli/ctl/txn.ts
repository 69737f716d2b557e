/**
 * Implements `quorate ctl txn`, which reads comparisons, success requests, and failure requests from standard input. An empty
 * line ends each of the three lists.
 */
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type CompareTargetUnion,
  type RequestOp,
} from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { type Line, parseLine } from "./flags.ts";
import { FIELD_FORMATS } from "./globals.ts";
import { parseInt64, quote, splitLine, unquote } from "./go-text.ts";
import {
  DEL_FLAGS,
  GET_FLAGS,
  PUT_FLAGS,
  delRequest,
  getRequest,
  putRequestOf,
} from "./kv-requests.ts";
import { fieldsTxn, simpleTxn } from "./kv-text.ts";
import { rejectExtraArguments } from "./strictness.ts";

const RESULTS_BY_OPERATOR: ReadonlyMap<string, number> = new Map([
  ["=", CompareResult.equal],
  ["!=", CompareResult.notEqual],
  [">", CompareResult.greater],
  ["<", CompareResult.less],
]);

/** The error on a terminal if the input ends early. Scripts get only "EOF", which is what etcdctl prints. */
const EARLY_EOF_MESSAGE =
  "EOF: standard input needs compares, success requests and failure requests, and an empty line after each of the three";

const SHOWN_CHARACTERS_MAX = 500;

/** Shortens text for an error message, because a line may hold a value of several megabytes. */
function shorten(text: string): string {
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
}

/** A transaction is a read if all its requests are. The kind of a call decides when the client may repeat it. */
function callKindOf(...lists: readonly (readonly RequestOp[])[]): "read" | "write" {
  const isRead = lists.flat().every(({ request }) => request?.kind === "requestRange");
  return isRead ? "read" : "write";
}

async function readList(ctl: Context): Promise<string[]> {
  const lines: string[] = [];
  for (;;) {
    const line = await ctl.input.line();
    if (line === null)
      throw new CtlError(Exit.invalidInput, ctl.io.isTerminal ? EARLY_EOF_MESSAGE : "EOF");
    if (line.trim() === "") return lines;
    lines.push(line.trim());
  }
}

async function readOps(ctl: Context): Promise<RequestOp[]> {
  const ops: RequestOp[] = [];
  for (const line of await readList(ctl)) ops.push(await parseOp(line));
  return ops;
}

async function parseOp(line: string): Promise<RequestOp> {
  const [name, ...args] = splitLine(line);
  if (args.length === 0)
    throw new CtlError(Exit.invalidInput, `invalid txn compare request: ${shorten(line)}`);
  const parse = <Table extends flag.FlagTable>(table: Table): Line<Table> => {
    let parsed: Line<Table>;
    try {
      parsed = parseLine(table, args);
    } catch {
      throw new CtlError(Exit.invalidInput, `invalid txn request: ${shorten(line)}`);
    }
    // `delRequest` has etcdctl's message for this mistake.
    if (name !== "del") rejectExtraArguments(`${name} in a transaction`, parsed.args, 2);
    return parsed;
  };
  switch (name) {
    case "get":
      return { request: { kind: "requestRange", value: getRequest(parse(GET_FLAGS)) } };
    case "put": {
      // Standard input holds the transaction, so a `put` cannot read its value from there.
      const value = await putRequestOf(parse(PUT_FLAGS), () => Promise.resolve(EMPTY));
      return { request: { kind: "requestPut", value } };
    }
    case "del":
      return { request: { kind: "requestDeleteRange", value: delRequest(parse(DEL_FLAGS)) } };
    default:
      throw new CtlError(Exit.invalidInput, `invalid txn request: ${shorten(line)}`);
  }
}

/** Matches what follows the `(` of a comparison: a quoted key, `)`, an operator, and the rest of the line. */
const KEY_AND_OPERATOR = /^("(?:[^"\\]|\\.)*"|`[^`]*`)\)\s+(\S+)\s+(.*)$/s;
/** Matches the quoted value at the start of that rest. Keys and values are in double quotes or backquotes, as in Go. */
const QUOTED_VALUE = /^("(?:[^"\\]|\\.)*"|`[^`]*`)/;

/** Parses a comparison such as `mod("key") > "0"`. */
export function parseCompare(line: string): Compare {
  const [, target, rest] = /^([^(]*)\((.*)$/s.exec(line) ?? [];
  const malformed = (why: string): CtlError =>
    new CtlError(Exit.invalidInput, `malformed comparison: ${shorten(line)}${shorten(why)}`);
  if (target === undefined || rest === undefined) throw malformed("");
  const [, quotedKey = "", operator = "", afterOperator = ""] = KEY_AND_OPERATOR.exec(rest) ?? [];
  const [key, value] = [unquote(quotedKey), unquote(QUOTED_VALUE.exec(afterOperator)?.[1] ?? "")];
  if (key === null || value === null) {
    const got = `${target}(${quote(key ?? "")}) ${operator} ${quote(value ?? "")}`;
    throw malformed(`; got ${got}`);
  }
  const result = RESULTS_BY_OPERATOR.get(operator);
  if (result === undefined) throw malformed(` (unknown operator ${operator})`);
  const { wire, union } = parseTarget(target, value, line, malformed);
  return { result, target: wire, key, rangeEnd: EMPTY, targetUnion: union };
}

/**
 * Returns the two fields of a `Compare` for a target such as `mod`: `wire` is its number in the protocol, and `union` holds the
 * value to compare with.
 */
function parseTarget(
  target: string,
  value: Buffer,
  line: string,
  malformed: (why: string) => CtlError,
): { readonly wire: number; readonly union: CompareTargetUnion } {
  const integer = (base: 10 | 16): bigint => {
    try {
      return parseInt64(value.toString(), base);
    } catch {
      throw new CtlError(Exit.invalidInput, `invalid txn compare request: ${shorten(line)}`);
    }
  };
  const decimal = (): number => Number(integer(10));
  switch (target) {
    case "ver":
    case "version":
      return { wire: CompareTarget.version, union: { kind: "version", value: decimal() } };
    case "c":
    case "create":
      return { wire: CompareTarget.create, union: { kind: "createRevision", value: decimal() } };
    case "m":
    case "mod":
      return { wire: CompareTarget.mod, union: { kind: "modRevision", value: decimal() } };
    case "val":
    case "value":
      return { wire: CompareTarget.value, union: { kind: "value", value } };
    // The lease ID is hexadecimal, like every lease ID on the command line. etcdctl panics on this comparison.
    case "lease":
      return { wire: CompareTarget.lease, union: { kind: "lease", value: integer(16) } };
    default:
      throw malformed(` (unknown target ${target})`);
  }
}

export const TXN_COMMAND = command({
  words: "txn",
  help: "runs one transaction, read from standard input",
  flags: {
    interactive: flag.boolean(
      false,
      "prompt for the comparisons, the success requests, and the failure requests",
      { short: "i" },
    ),
  },
  formats: FIELD_FORMATS,
  misuse: "txn command does not accept argument",
  async run(ctl) {
    const client = await ctl.client();
    const prompt = (text: string): void => {
      if (ctl.flags.interactive) ctl.print(`${text}\n`);
    };
    prompt("compares:");
    const compare = (await readList(ctl)).map(parseCompare);
    prompt("success requests (get, put, del):");
    const success = await readOps(ctl);
    prompt("failure requests (get, put, del):");
    const failure = await readOps(ctl);
    const answer = await client.call(
      KV.txn,
      { compare, success, failure },
      callKindOf(success, failure),
    );
    await ctl.showLarge({
      message: ["TxnResponse", answer],
      simple: (out) => simpleTxn(out, answer, { isHex: ctl.isHex, isValueOnly: false }),
      fields: (out) => fieldsTxn(out, answer, ctl.isHex),
    });
  },
});
