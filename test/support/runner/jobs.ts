/** Turns test files into jobs, by the `// @` lines at their top. test/README.md explains those lines. */
import type { SourceFile } from "../scan.ts";
import { FOLDER_NEEDS, NEEDS } from "./needs.ts";
import { isAmong, suiteOf } from "./suites.ts";

/** One run of one test file. */
export interface Job {
  /** The path, followed by the variables that distinguish this job from the file's others. */
  readonly name: string;
  readonly path: string;
  readonly env: Readonly<Record<string, string>>;
  readonly needs: readonly string[];
  /** Whether the job changes neither the nodes of Kubernetes nor the operator's installation. */
  readonly sharesNodes: boolean;
  /** Whether the job waits until the nodes of Kubernetes are gone, because they would leave it too little CPU time. */
  readonly avoidsNodes: boolean;
  /** See `suiteOf`. */
  readonly suite: string;
  readonly isLong: boolean;
  /** Whether `npm test` runs the file with the same input. */
  readonly isQuick: boolean;
  /** How often each round of the search repeats the job. Zero if a seed changes nothing. */
  readonly turns: number;
}

const COUNT = /^[1-9]\d*$/;
const NEED = `(${NEEDS.join("|")})`;
/** The values that each tag accepts. */
const TAGS: Readonly<Record<string, RegExp>> = {
  needs: new RegExp(`^${NEED}(, ${NEED})*$`),
  always: /^$/,
  slow: /^$/,
  shares: /^$/,
  quiet: /^$/,
  parts: COUNT,
  long: COUNT,
  search: COUNT,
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

export function nameOf(path: string, env: Job["env"]): string {
  return [path, ...Object.entries(env).map((pair) => pair.join("="))].join(" ");
}

export function isRunByNpmTest(file: SourceFile): boolean {
  return isAmong(file.path, ["unit"]) && !tagsOf(file).has("slow");
}

export function jobsOf(file: SourceFile): Job[] {
  const { path, text } = file;
  const tags = tagsOf(file);
  const folder = Object.keys(FOLDER_NEEDS).findLast((each) => isAmong(path, [each])) ?? "";
  const needs = [...(FOLDER_NEEDS[folder] ?? []), ...(tags.get("needs")?.split(", ") ?? [])];
  const imports = (name: string): boolean =>
    new RegExp(`^import .*/support/${name}\\.ts";`, "m").test(text);
  const isQuick = isRunByNpmTest(file) && !imports("runs");
  const turns = Number(tags.get("search") ?? (imports("(seed|runs)") ? 1 : 0));
  const nodes = { sharesNodes: tags.has("shares"), avoidsNodes: tags.has("quiet") };
  const isAlways = tags.has("always") || isRunByNpmTest(file);
  const job = (env: Job["env"]): Job => {
    const isLong = "TEST_LONG" in env;
    const suite = suiteOf(path, { isAlways, isLong });
    const name = nameOf(path, env);
    return { name, path, env, needs, ...nodes, suite, isLong, isQuick, turns: 0 };
  };
  return [
    ...(tags.has("parts") ? partsOf(tags.get("parts")) : [{}]).map((env) => ({
      ...job(env),
      turns,
    })),
    ...partsOf(tags.get("long")).map((part) => job({ TEST_LONG: "1", ...part })),
  ];
}
