/** For a file with `// @parts N` or `// @long N`, which the runner starts once for each part. */
import { it, type TestFn } from "node:test";

const [part = 1, parts = 1] = (process.env["TEST_PART"] ?? "1/1").split("/").map(Number);

export const IS_LONG: boolean = process.env["TEST_LONG"] !== undefined;

export function partOf<T>(items: readonly T[]): T[] {
  return items.filter((_, at) => at % parts === part - 1);
}

/** Declares a test that runs only in the long form. Another test of the file must have the same kind of fault. */
export function variation(title: string, body: TestFn): void {
  if (IS_LONG) it(title, body);
}
