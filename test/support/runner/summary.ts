/** Prints each result as it comes, and the totals at the end. */
import type { Result } from "./execute.ts";

const EXCERPT_LINES = 40;
const LINE_LENGTH_MAX = 240;

/** A sum that node:test has printed, such as `# pass 12`. */
function count(word: string, results: readonly Result[]): number {
  const pattern = new RegExp(`^# (?:${word}) (\\d+)$`, "gm");
  return results
    .flatMap(({ output }) => [...output.matchAll(pattern)])
    .reduce((sum, [, number]) => sum + Number(number), 0);
}

function countSkipped(results: readonly Result[]): number {
  return results.flatMap(({ output }) => output.match(/^skipped: /gm) ?? []).length;
}

function lineOf(result: Result): string {
  const { name, failure, seconds, cpuSeconds } = result;
  if (failure !== null) return `FAILED ${name} after ${seconds} s: ${failure}`;
  const [passed, skipped] = [count("pass", [result]), countSkipped([result])];
  const sums = [passed > 0 && `${passed} passed`, skipped > 0 && `${skipped} skipped`];
  return `ok     ${name}: ${[...sums.filter(Boolean), `${seconds} s`, `${cpuSeconds} s of CPU`].join(", ")}`;
}

function excerptOf({ output }: Result): string[] {
  const lines = output.trimEnd().split("\n");
  const first = lines.findIndex((line) => line.startsWith("not ok"));
  const excerpt =
    first < 0 ? lines.slice(-EXCERPT_LINES) : lines.slice(first, first + EXCERPT_LINES);
  return excerpt.map((line) => `   | ${line.slice(0, LINE_LENGTH_MAX)}`);
}

export class Summary {
  readonly results: Result[] = [];
  readonly #options: { readonly failsOnSkip: boolean; readonly isVerbose: boolean };

  constructor(options: { failsOnSkip: boolean; isVerbose: boolean }) {
    this.#options = options;
  }

  get failed(): Result[] {
    return this.results.filter(({ failure }) => failure !== null);
  }

  /** Returns whether it passed. */
  add(ended: Result): boolean {
    const { failsOnSkip, isVerbose } = this.#options;
    const isSkipped = failsOnSkip && countSkipped([ended]) > 0;
    const result = { ...ended, failure: ended.failure ?? (isSkipped ? "skipped a test" : null) };
    this.results.push(result);
    console.log(lineOf(result));
    if (result.failure !== null || isVerbose) console.log(result.output.replace(/^/gm, "  "));
    return result.failure === null;
  }

  /** Repeats the failures, because a viewer may keep only the end of a log. */
  print(notes: readonly string[]): void {
    const { results, failed } = this;
    const failures = failed.map((result) => Math.max(1, count("fail|cancelled", [result])));
    const lines = [
      "== summary",
      ...failed.flatMap((result) => [lineOf(result), ...excerptOf(result)]),
      ...notes,
      `skipped tests: ${countSkipped(results)}`,
      `total: ${Math.round(process.uptime())} s`,
      `${count("pass", results)} passed, ${failures.reduce((a, b) => a + b, 0)} failed`,
    ];
    console.log(lines.join("\n"));
  }
}
