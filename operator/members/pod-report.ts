/**
 * Parses the JSON that a pod reports about itself. A pod template can replace the program that answers, so the operator cannot
 * rely on the types of the fields.
 */
import { type Rule, rule } from "../../src/client/check.ts";

/** Longer strings are cut, because they go into statuses and logs. The messages of members and archivers are much shorter. */
const STRING_LENGTH_MAX = 4_096;

export const NUMBER: Rule<number> = rule("a number", Number.isFinite);

/** Throws unless the text is JSON that `shape` accepts. `sender` names the pod in the error, which never quotes the text. */
export function parsePodReport<T>(text: string, shape: Rule<T>, sender: string): T {
  const failure = `${sender} returned a status that this operator cannot parse`;
  let parsed: unknown;
  try {
    parsed = JSON.parse(text, (_name, value: unknown) =>
      typeof value === "string" ? value.slice(0, STRING_LENGTH_MAX) : value,
    );
  } catch {
    throw new Error(`${failure}: it is not JSON`);
  }
  const problem = shape(parsed);
  if (problem !== null) throw new Error(`${failure}: status${problem}`);
  return parsed as T;
}
