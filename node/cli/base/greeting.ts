/** Formats the text that a terminal shows after members have started: how to connect to them, and how to stop them. */
import { delimiter, dirname, resolve } from "node:path";
import { shellWord } from "../../../src/base/shell-word.ts";
import { withoutScheme } from "../../../src/base/urls.ts";
import { asCalled } from "../../base/runtime/program.ts";

/** Default endpoints of `quorate ctl`. */
const DEFAULT_ENDPOINTS: ReadonlySet<string> = new Set(["127.0.0.1:2379", "localhost:2379"]);

export interface Greeting {
  /** The opening sentence without its period, such as "Member a is ready". */
  readonly ready: string;
  readonly clientUrls: readonly string[];
  /** Further flags that a client needs. Null if they are unknown: no example is printed then. */
  readonly clientFlags: readonly string[] | null;
  readonly dataDir: string;
  /** The closing sentence, which says how to stop the members. */
  readonly howToStop: string;
}

export function greetingText(greeting: Greeting): string {
  const { ready, clientUrls, clientFlags, dataDir, howToStop: stop } = greeting;
  const example = clientFlags === null ? "" : exampleText(clientUrls[0] ?? "", clientFlags);
  return `${ready}. Clients connect to ${clientUrls.join(",")}\n${example}The data is in ${dataDir}. ${stop}\n`;
}

function exampleText(url: string, flags: readonly string[]): string {
  const endpoint = url.startsWith("https:") ? url : withoutScheme(url);
  const endpoints = DEFAULT_ENDPOINTS.has(endpoint) ? [] : [`--endpoints=${endpoint}`];
  const command = commandLine(["ctl", ...endpoints, ...flags, "put", "greeting", "hello"]);
  return `Try from another terminal:\n\n  ${command}\n\n`;
}

/** The program of a checkout. Only there does it run as TypeScript sources. */
const CHECKOUT_PROGRAM = import.meta.url.endsWith(".ts")
  ? resolve(import.meta.dirname, "../../bin/quorate")
  : null;

/** Returns the path that the user must type to run this program, or null if the program is on the user's PATH. */
export function pathToType(): string | null {
  // npx changes the PATH only for the program that it runs.
  if (CHECKOUT_PROGRAM === null)
    return process.env["npm_command"] === "exec" ? (process.argv[1] ?? null) : null;
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.includes(dirname(CHECKOUT_PROGRAM)) ? null : CHECKOUT_PROGRAM;
}

/** A shell command that runs this program with these arguments, in any folder. */
export function commandLine(args: readonly string[]): string {
  const line = asCalled(["quorate", ...args.map(shellWord)].join(" "));
  // If the program was started under one of etcd's names, the line may begin with such a name instead.
  return line.replace(/^quorate/, (name) => shellWord(pathToType() ?? name));
}
