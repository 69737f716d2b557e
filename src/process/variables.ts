/** Reads the environment variables that give commands their endpoints and credentials. A flag overrides its variable. */

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns `QUORATECTL_<NAME>` if that variable exists, even if it is empty, and otherwise `ETCDCTL_<NAME>`. An empty result means
 * that the flag is not set.
 */
export function variableOf(environment: Environment, name: string): string {
  const suffix = name.toUpperCase().replaceAll("-", "_");
  return environment[`QUORATECTL_${suffix}`] ?? environment[`ETCDCTL_${suffix}`] ?? "";
}

/** Returns the name and the value of each flag in `names` that an environment variable sets. */
export function variablesOf(
  environment: Environment,
  names: readonly string[],
): (readonly [name: string, text: string])[] {
  return names
    .map((name) => [name, variableOf(environment, name)] as const)
    .filter(([, text]) => text !== "");
}
