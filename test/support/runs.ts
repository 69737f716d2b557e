import "./seed.ts";

/** How many inputs a property test tries: all under the runner, a tenth in `npm test`, which is to take a minute. */
export function runs(count: number): number {
  return process.env["TEST_FULL"] === undefined ? Math.ceil(count / 10) : count;
}
