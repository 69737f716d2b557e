/** Formats the text that a terminal shows after members have started: how to connect to them, and how to stop them. */
import { withoutScheme } from "../../../src/base/urls.ts";
import { asCalled } from "../../runtime/program.ts";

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
  return `Try from another terminal${IN_CHECKOUT ? ", in this folder" : ""}:\n\n  ${command}\n\n`;
}

/** Whether the program runs from a checkout, where `npx quorate` works. Only there does it run as TypeScript sources. */
const IN_CHECKOUT = import.meta.url.endsWith(".ts");

/** Returns whether the user has to run the program with `npx`, because it is not on the user's PATH. */
export function needsNpx(): boolean {
  return IN_CHECKOUT || process.env["npm_command"] === "exec";
}

/** A shell command that runs this program with these arguments. */
export function commandLine(args: readonly string[]): string {
  const line = asCalled(["quorate", ...args.map(shellWord)].join(" "));
  // If the program was started under one of etcd's names, the line may begin with such a name instead, which gets no `npx`.
  return needsNpx() && line.startsWith("quorate") ? `npx ${line}` : line;
}

/** Quotes the text for a POSIX shell, unless all its characters are safe without quotes. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
