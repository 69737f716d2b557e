/** Reads the repository as text, for the tests in this folder. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

/** A file, with its path from the root of the repository. */
export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

export const ROOT: string = fileURLToPath(new URL("../..", import.meta.url));

/** Every file below `folders` with a matching name. Missing folders count as empty. */
export function readTree(folders: readonly string[], name: RegExp): SourceFile[] {
  const found: SourceFile[] = [];
  for (const folder of folders) walk(join(ROOT, folder), name, found);
  return found.toSorted((a, b) => (a.path < b.path ? -1 : 1));
}

function walk(folder: string, name: RegExp, found: SourceFile[]): void {
  for (const entry of listing(folder)) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) {
      if (!["node_modules", ".git", "dist"].includes(entry.name)) walk(path, name, found);
    } else if (name.test(entry.name)) {
      found.push({ path: relative(ROOT, path), text: readFileSync(path, "utf8") });
    }
  }
}

function listing(folder: string): ReturnType<typeof entriesOf> {
  try {
    return entriesOf(folder);
  } catch {
    return [];
  }
}

function entriesOf(folder: string) {
  return readdirSync(folder, { withFileTypes: true });
}

/**
 * The code without comments, but with strings. Good enough for imports and words: a regular expression with a quote or two
 * slashes may confuse it.
 */
export function withoutComments(text: string): string {
  const token =
    /\/\*[\s\S]*?\*\/|\/\/[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`/g;
  return text.replace(token, (match) => (match.startsWith("/") ? "" : match));
}

/** Module specifiers in a file: static, type-only, re-exported, dynamic, `new URL("./x.ts", …)`, and the scripts of threads. */
export function importsOf(text: string): string[] {
  const code = withoutComments(text);
  const patterns = [
    /\b(?:import|export)\b[^;'"`]*?\bfrom\s*["']([^"']+)["']/g,
    /(?<![\w-])import\s*["']([^"']+)["']/g,
    /\bimport\s*\(\s*["']([^"']+)["']/g,
    /\bnew URL\(\s*["'](\.[^"']+\.ts)["']/g,
  ];
  const matches = (pattern: RegExp): string[] =>
    [...code.matchAll(pattern)].map((match) => match[1] ?? "");
  const threads = matches(/\bthreadScript\(import\.meta\.url, "([^"]+)"/g);
  return [...patterns.flatMap(matches), ...threads.map((name) => `./${name}.ts`)];
}

/** The path in the repository for a relative specifier. Names of packages and `node:` modules are returned unchanged. */
export function resolveImport(from: string, specifier: string): string {
  return specifier.startsWith(".") ? join(dirname(from), specifier) : specifier;
}
