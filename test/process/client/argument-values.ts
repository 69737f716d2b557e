/** Builds the valid and invalid values with which arguments.test.ts calls the client library. */

/** A valid argument, and invalid ones with the name of the field that is wrong. */
export interface Argument {
  readonly valid: unknown;
  readonly invalid: readonly (readonly [path: string, value: unknown])[];
}

/** No argument accepts these. */
const NEVER = [Number.NaN, Symbol("x"), Promise.resolve("x"), new Map(), new Uint16Array(2), [[]]];

export function given(valid: unknown, ...invalid: unknown[]): Argument {
  return { valid, invalid: [...invalid, ...NEVER].map((value) => ["", value]) };
}

export function optional({ valid, invalid }: Argument): Argument {
  return { valid, invalid: invalid.filter(([, value]) => value !== undefined && value !== null) };
}

export function record(fields: Readonly<Record<string, Argument>>, ...unknown: string[]): Argument {
  const entries = Object.entries(fields);
  const valid = Object.fromEntries(entries.map(([name, field]) => [name, field.valid]));
  const wrong = entries.flatMap(([name, field]) =>
    field.invalid.map(([path, value]) => [`.${name}${path}`, { ...valid, [name]: value }] as const),
  );
  const extra = unknown.map((name) => [`.${name}`, { ...valid, [name]: "x" }] as const);
  return { valid, invalid: [...given(valid, 5, false, () => {}).invalid, ...wrong, ...extra] };
}

export function either(...all: Argument[]): Argument {
  return { valid: all[0]?.valid, invalid: all.flatMap(({ invalid }) => invalid) };
}
