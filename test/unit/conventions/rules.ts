/** The conventions of CONTRIBUTING.md as functions. Each takes a file and returns one sentence for each violation. */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import {
  ROOT,
  type SourceFile,
  importsOf,
  resolveImport,
  withoutComments,
} from "../../support/scan.ts";

export type Rule = (file: SourceFile) => string[];

const LINES_MAX = 600;
/** The formatter limits code to 100 columns. Comments may be a little longer. */
const COMMENT_COLUMNS_MAX = 130;
/** Contains bad examples, which test the rules. */
const EXAMPLES = /^test\/unit\/conventions\//;
/** Generated files, which another test compares with their generator's output. */
const GENERATED = /^(src\/api|src\/reports|operator\/api)\/gen\//;
/** Long imports and URLs cannot be wrapped. */
const UNBREAKABLE = /^\s*(import|export) .* from |https?:\/\//;
/** node:test loads a reporter by its default export. */
const DEFAULT_EXPORTS: readonly string[] = ["test/support/runner/reporter.ts"];

export function fileLength({ path, text }: SourceFile): string[] {
  const lines = text.split("\n").length - 1;
  if (GENERATED.test(path) || lines <= LINES_MAX) return [];
  return [`${path} has ${lines} lines, more than ${LINES_MAX}`];
}

/** The formatter does not wrap comments. */
export function commentWidth({ path, text }: SourceFile): string[] {
  if (GENERATED.test(path)) return [];
  return text.split("\n").flatMap((line, at) => {
    const comment = /^\s*(\/\/|\/?\*)/.test(line) && !UNBREAKABLE.test(line);
    const width = line.length;
    return comment && width > COMMENT_COLUMNS_MAX ? [`${path}:${at + 1} is ${width} wide`] : [];
  });
}
export function fileName({ path }: SourceFile): string[] {
  const name = basename(path).replace(/(\.test|\.d)?\.[cm]?[jt]sx?$/, "");
  return /^[a-z0-9]+(-[a-z0-9]+)*$/.test(name) ? [] : [`${path} is not kebab-case`];
}

export function noDefaultExport({ path, text }: SourceFile): string[] {
  if (DEFAULT_EXPORTS.includes(path) || EXAMPLES.test(path)) return [];
  const found = /\bexport\s+default\b|\bas\s+default\b/.test(withoutComments(text));
  return found ? [`${path} has a default export`] : [];
}

/** A file that only re-exports hides where names are defined. */
export function noBarrel({ path, text }: SourceFile): string[] {
  if (GENERATED.test(path)) return [];
  const code = withoutComments(text).trim();
  const rest = code
    .replace(/\bexport\s+(type\s+)?(\*|\{[^}]*\})[^;]*\bfrom\s*["'][^"']+["'];?/g, "")
    .trim();
  return code !== "" && rest === "" ? [`${path} only re-exports`] : [];
}

export function noFixme({ path, text }: SourceFile): string[] {
  const words = new RegExp(["FIX" + "ME", "XX" + "X:", "HA" + "CK:"].join("|"));
  return text
    .split("\n")
    .flatMap((line, at) => (words.test(line) ? [`${path}:${at + 1} must be fixed first`] : []));
}

/** A TODO must say under which condition it can be done. */
export function todoNamesCondition({ path, text }: SourceFile): string[] {
  if (EXAMPLES.test(path)) return [];
  const todo = new RegExp("\\bTO" + "DO\\b(?!.*\\b(when|once|until|after|if)\\b)");
  return text
    .split("\n")
    .flatMap((line, at) =>
      todo.test(line) ? [`${path}:${at + 1} has a TODO without a condition`] : [],
    );
}

export function everyTestRuns({ path, text }: SourceFile): string[] {
  if (!path.startsWith("test/") || EXAMPLES.test(path)) return [];
  const code = withoutComments(text);
  const idle =
    /\b(?:it|test|describe)\.(?:skip|todo|only)\b|[{,]\s*(?:skip|todo|only)\s*:\s*true\b/;
  return idle.test(code) ? [`${path} has a test that does not run`] : [];
}

/** Problems are fixed, not suppressed. */
export function noSuppression({ path, text }: SourceFile): string[] {
  const words = /@ts-(?:ignore|nocheck|expect-error)|(?:eslint|oxlint)-disable/;
  if (EXAMPLES.test(path)) return [];
  return words.test(text) ? [`${path} silences a check`] : [];
}

/** The compiler cannot tell two names for `false` apart. Use a typed choice, or put the parameter's name in a comment. */
export function noNamedBoolean({ path, text }: SourceFile): string[] {
  if (path.startsWith("test/")) return [];
  const found = withoutComments(text).matchAll(/\bconst (\w+)(?:: boolean)? = (true|false);/g);
  return [...found].map(([, name, value]) => `${path} has ${name}, which only names ${value}`);
}

/** No home directory and no checkout path, because other machines do not have them. */
export function noPrivatePath({ path, text }: SourceFile): string[] {
  const found = new RegExp(
    "(?<![\\w.$}])/(?:ro" + "ot|ho" + "me|wo" + "rk|Us" + "ers)/[\\w.-]+",
  ).exec(text);
  return found === null ? [] : [`${path} names ${found[0]}`];
}

/** Files of the product that nothing imports. An import from the file's own unit test does not count. */
export function deadFiles(files: readonly SourceFile[], entries: readonly string[]): string[] {
  const alive = new Set(entries);
  for (const { path, text } of files) {
    if (/^test\/(unit\/(?!property\/)|model\/operator\/)/.test(path)) continue;
    for (const specifier of importsOf(text)) alive.add(resolveImport(path, specifier));
  }
  return files
    .map(({ path }) => path)
    .filter((path) => !path.startsWith("test/") && !GENERATED.test(path) && !alive.has(path))
    .map((path) => `${path} is imported by nothing`);
}

/** Relative links in a Markdown file to a missing file or heading. */
export function brokenLinks({ path, text }: SourceFile): string[] {
  const links = [...withoutCode(text).matchAll(/\]\(([^)\s]+)\)/g)].map((match) => match[1] ?? "");
  return links
    .filter((link) => !/^(https?:|mailto:)/.test(link) && !leadsSomewhere(path, text, link))
    .map((link) => `${path} links to ${link}, which is not there`);
}

function leadsSomewhere(path: string, text: string, link: string): boolean {
  const [target = "", anchor] = link.split("#", 2);
  const file = join(ROOT, dirname(path), target);
  if (target !== "" && !existsSync(file)) return false;
  if (anchor === undefined || (target !== "" && !target.endsWith(".md"))) return true;
  return anchorsOf(target === "" ? text : readFileSync(file, "utf8")).has(anchor);
}

/** GitHub's anchors of the headings. The second heading with the same text gets `-1`. */
function anchorsOf(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of text.replace(/```[\s\S]*?```/g, "").matchAll(/^#+ +(.*)$/gm)) {
    const plain = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").trim();
    const anchor = plain
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
    let unique = anchor;
    for (let count = 1; anchors.has(unique); count++) unique = `${anchor}-${count}`;
    anchors.add(unique);
  }
  return anchors;
}

function withoutCode(text: string): string {
  return text.replace(/```[\s\S]*?```/g, "").replace(/`[^`\n]*`/g, "");
}

/** `npm run` commands in a Markdown file for scripts that do not exist. */
export function missingScripts({ path, text }: SourceFile, scripts: readonly string[]): string[] {
  const named = [...text.matchAll(/\bnpm (?:run )?([a-z][\w:-]*)/g)].map((match) => match[0]);
  const builtIn = /^npm (ci|install|pack|exec|publish|i|version)$/;
  return named
    .filter((command) => !builtIn.test(command))
    .filter((command) => !scripts.includes(command.replace(/^npm (run )?/, "")))
    .map((command) => `${path} says "${command}", which is no script`);
}

const BRITISH =
  /(cancel|label|model|dial|signal|travel)l(ed|ing|able)|(author|normal|initial|serial|summar|recogn|optim|organ|capital|amort)is(e|ing|ation)|(behavi|col|fav|hon|neighb)our|catalogue|judgement|licence|centre\b/i;
/** gRPC's status code, in code that uses it by name; messages of etcd and grpc-js; and a released name of the client library. */
const GIVEN_SPELLING = /[."/|]cancelled|cancelled[":]|CANCELLED|"Cancelled|requestCancelled/g;

/** The spelling is American, as in etcd and Kubernetes. */
export function americanSpelling({ path, text }: SourceFile): string[] {
  if (EXAMPLES.test(path)) return [];
  return text.split("\n").flatMap((line, at) => {
    const word = BRITISH.exec(line.replaceAll(GIVEN_SPELLING, ""))?.[0];
    return word === undefined ? [] : [`${path}:${at + 1} has the British spelling "${word}"`];
  });
}
