/** The arithmetic of majorities. */

/** The size of a majority of `count` voters. It is 1 for no voters, so that nothing is decided before there are any. */
export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * The greatest value that a majority has reached; 0 without values. Sorts `values` in place, by insertion because there are
 * seldom more than seven.
 */
export function majorityReached(values: number[]): number {
  const count = values.length;
  for (let at = 1; at < count; at++) {
    const value = values[at] ?? 0;
    let to = at;
    for (; to > 0 && (values[to - 1] ?? 0) < value; to--) values[to] = values[to - 1] ?? 0;
    values[to] = value;
  }
  return values[majority(count) - 1] ?? 0;
}

export type VoteResult = "won" | "lost" | "pending";

/** Decides an election among `voters` voters. Those that have neither granted nor rejected have not replied yet. */
export function voteResult(voters: number, granted: number, rejected: number): VoteResult {
  const needed = majority(voters);
  if (granted >= needed) return "won";
  // Lost once the other voters cannot make up a majority any more.
  return voters - rejected < needed ? "lost" : "pending";
}
