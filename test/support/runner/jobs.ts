/** Turns test files into jobs, by the `// @` lines at their top. test/README.md explains those lines. */
import type { SourceFile } from "../../unit/conventions/scan.ts";
import { FOLDER_NEEDS, NEEDS } from "./needs.ts";
import { isIn } from "./selection.ts";

/** One run of one test file. */
export interface Job {
  /** The path, followed by the variables that distinguish this job from the file's others. */
  readonly name: string;
  readonly path: string;
  readonly env: Readonly<Record<string, string>>;
  readonly needs: readonly string[];
  /** On every commit, in one of the shares, or only in `.ci/run all`, as the long form of another job. */
  readonly when: "always" | "share" | "long";
}

export interface KeptSeed {
  /** The name of the job that failed, since its variables also decide what the seed does. */
  readonly job: string;
  readonly seed: string;
}

/** The folders that `npm test` runs. */
export const QUICK_FOLDERS: readonly string[] = [
  "unit/conventions",
  "unit/property",
  "unit/src",
  "unit/node",
  "unit/operator",
  "unit/test",
];

const COUNT = /^[1-9]\d*$/;
const NEED = `(${NEEDS.join("|")})`;
/** The values that each tag accepts. */
const TAGS: Readonly<Record<string, RegExp>> = {
  needs: new RegExp(`^${NEED}(, ${NEED})*$`),
  always: /^$/,
  threads: /^$/,
  parts: COUNT,
  long: COUNT,
};

function tagsOf({ path, text }: SourceFile): Map<string, string> {
  const tags = new Map<string, string>();
  for (const [line, tag = "", value = ""] of text.matchAll(/^\/\/ @(\S+) *(.*)$/gm)) {
    const values = TAGS[tag];
    if (values === undefined)
      throw new Error(`${path}: "${line}": the tags are ${Object.keys(TAGS).join(", ")}`);
    if (!values.test(value)) throw new Error(`${path}: "${line}": the value must match ${values}`);
    if (tags.has(tag)) throw new Error(`${path}: @${tag} appears twice`);
    tags.set(tag, value);
  }
  return tags;
}

function partsOf(count = "0"): { TEST_PART: string }[] {
  return Array.from({ length: Number(count) }, (_, at) => ({ TEST_PART: `${at + 1}/${count}` }));
}

export function isSeeded({ text }: SourceFile): boolean {
  return /support\/(seed|runs)\.ts"/.test(text);
}

export function jobsOf(file: SourceFile, kept: readonly KeptSeed[]): Job[] {
  const { path, text } = file;
  const isBelow = (folder: string): boolean => isIn(path, `test/${folder}`);
  const folder = Object.keys(FOLDER_NEEDS).findLast(isBelow) ?? "";
  const tags = tagsOf(file);
  const needs = [...(FOLDER_NEEDS[folder] ?? []), ...(tags.get("needs")?.split(", ") ?? [])];
  const job = (when: Job["when"], env: Job["env"]): Job => {
    const name = [path, ...Object.entries(env).map((pair) => pair.join("="))].join(" ");
    return { name, path, env, needs, when };
  };
  const repeats = kept.flatMap(({ job: name, seed }) => {
    const [failed, ...pairs] = name.split(" ");
    const env = Object.fromEntries(pairs.map((pair) => pair.split("=")));
    return failed === path
      ? job("TEST_LONG" in env ? "long" : "share", { ...env, SEED: seed })
      : [];
  });
  // `npm test` has run such a file in full, unless it tries more inputs here.
  if (QUICK_FOLDERS.some(isBelow) && !text.includes("support/runs.ts")) return repeats;

  const when = tags.has("always") || isBelow("released") ? "always" : "share";
  return [
    ...(tags.has("parts") ? partsOf(tags.get("parts")) : [{}]).map((env) => job(when, env)),
    ...(tags.has("threads") ? [job("share", { QUORATE_NETWORK_THREADS: "2" })] : []),
    ...partsOf(tags.get("long")).map((part) => job("long", { TEST_LONG: "1", ...part })),
    ...repeats,
  ];
}
