/** An invariant that a member violated. Thrown, so that the run ends at the first one. */
export class Violation extends Error {
  override readonly name = "Violation";
}

/** Ends the run if `holds` is false. `claim` is the invariant. `facts` is called only if it is violated. */
export function check(holds: boolean, claim: string, facts: () => string): asserts holds {
  if (!holds) throw new Violation(`${claim}: ${facts()}`);
}
