/**
 * Checks the arguments of the client's methods. JavaScript callers have no compiler to reject a wrong type, and the protobuf
 * encoders would silently turn it into an empty value or a zero. Some checks also accept values that the TypeScript types do not
 * allow, such as "5" for 5. Those values have only one possible meaning, and programs rely on them.
 */
import { ClientError, type ErrorCode } from "./error.ts";

/** Returns null for a valid value. Otherwise returns the rest of a sentence that begins with the name of the argument. */
export interface Rule<T> {
  (value: unknown): string | null;
  /** Never set. It lets the compiler check that the rule accepts every `T`. */
  readonly accepts?: (value: T) => void;
}

/** A rule for each field of `T`, so that a new option does not compile without one. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Rule<T[Name]> };

/** Throws an error that names the argument, unless the rule accepts the value. */
export function check<T>(
  name: string,
  value: T,
  rule: Rule<NoInfer<T>>,
  code: ErrorCode = "invalidArgument",
): void {
  const problem = rule(value);
  if (problem !== null) throw new ClientError(code, `${name}${problem}`);
}

/** Makes a rule whose message names only the type of a rejected value, because the value may be a secret. */
export function rule<T>(expected: string, isValid: (value: unknown) => boolean): Rule<T> {
  return (value) => (isValid(value) ? null : ` must be ${expected}, not ${describeType(value)}`);
}

/** Like `rule`, for arguments that are no secret: the message shows a rejected string or number. */
function ruleShowingValue<T>(expected: string, isValid: (value: unknown) => boolean): Rule<T> {
  return (value) => (isValid(value) ? null : ` must be ${expected}, not ${describeValue(value)}`);
}

export const STRING: Rule<string> = rule("a string", (value) => typeof value === "string");

export const FUNCTION: Rule<(...values: never[]) => unknown> = rule(
  "a function",
  (value) => typeof value === "function",
);

/** The values that are accepted as booleans. "false" and "0" are rejected, because JavaScript treats them as true. */
const BOOLEAN_VALUES = new Set<unknown>([true, 1, "true", "1", false, 0, ""]);

export const BOOLEAN: Rule<boolean> = ruleShowingValue("true or false", (value) =>
  BOOLEAN_VALUES.has(value),
);

/** Also accepts decimal digits, as they come from an environment variable. */
export const INTEGER: Rule<number> = ruleShowingValue("an integer", (value) =>
  typeof value === "string"
    ? /^-?\d{1,16}$/.test(value)
    : Number.isInteger(value) && Math.abs(value as number) < 2 ** 63,
);

/**
 * An upper limit. Besides integers, it accepts any number from 1 up: the encoders round 2.5 down to 2, and turn Infinity into 0,
 * which means no limit.
 */
export const LIMIT: Rule<number> = (value) =>
  typeof value === "number" && value >= 1 ? null : INTEGER(value);

/** A time to live, which may have a fraction, as `ms / 1000` does. */
export const SECONDS: Rule<number> = ruleShowingValue(
  "a number of seconds",
  (value) => INTEGER(typeof value === "number" ? Math.ceil(value) : value) === null,
);

export const MILLISECONDS: Rule<number> = ruleShowingValue(
  "a number of milliseconds",
  (value) => typeof value === "number" && !Number.isNaN(value),
);

/** Also accepts the string of a bigint, since JSON has no other form for one. A number would have lost digits. */
export const ID: Rule<bigint> = ruleShowingValue("a bigint of 64 bits", (value) => {
  const id =
    typeof value === "string" && /^(-?\d+|0x[\da-f]+)$/i.test(value) ? BigInt(value) : value;
  return typeof id === "bigint" && id >= -(2n ** 63n) && id < 2n ** 64n;
});

/** Not `instanceof`, which would reject polyfills. */
export const SIGNAL: Rule<AbortSignal> = rule(
  "an AbortSignal",
  (value) => isObject(value) && "aborted" in value && "addEventListener" in value,
);

/** Accepts the names in `table`, and `aliases`, which the message does not offer. */
export function oneOf<Name extends string>(
  table: Readonly<Record<Name, unknown>>,
  ...aliases: readonly string[]
): Rule<Name> {
  const names = Object.keys(table);
  const all = new Set<unknown>([...names, ...aliases]);
  return ruleShowingValue(`one of ${names.map(describeValue).join(", ")}`, (value) =>
    all.has(value),
  );
}

export function optional<T>(inner: Rule<T>): Rule<T | undefined> {
  return (value) => (value === undefined ? null : inner(value));
}

/** For a field that is read with `??`, so that null selects the default too. */
export function nullable<T>(inner: Rule<T>): Rule<T | null | undefined> {
  return (value) => (value === undefined || value === null ? null : inner(value));
}

export function arrayOf<T>(inner: Rule<T>): Rule<readonly T[]> {
  return (value) => {
    if (!Array.isArray(value)) return ` must be an array, not ${describeType(value)}`;
    for (let at = 0; at < value.length; at++) {
      const problem = inner(value[at]);
      if (problem !== null) return `[${at}]${problem}`;
    }
    return null;
  };
}

/** Makes a rule for an object with these fields. An unknown field is ignored, unless `rejectsUnknown` returns true for it. */
export function object<T>(
  fields: Fields<T>,
  rejectsUnknown?: (name: string, value: unknown) => boolean,
): Rule<T> {
  const rules = Object.entries<Rule<never>>(fields);
  return (value) => {
    if (!isRecord(value)) return ` must be an object, not ${describeType(value)}`;
    // Unknown fields come first: a misspelled name explains why a field is missing.
    if (rejectsUnknown !== undefined) {
      for (const name in value) {
        if (Object.hasOwn(fields, name) || value[name] === undefined) continue;
        if (rejectsUnknown(name, value[name]))
          return `.${name} is unknown: the fields are ${Object.keys(fields).join(", ")}`;
      }
    }
    for (const [name, inner] of rules) {
      const problem = inner(value[name]);
      if (problem !== null) return `.${name}${problem}`;
    }
    return null;
  };
}

/**
 * Like `object`, but rejects unknown fields, for arguments that decide what is written or deleted. An unknown field is still
 * accepted if it is null, or if it is `previous` or `keysOnly`, which only shape the response.
 */
export function exactly<T>(fields: Fields<T>): Rule<T> {
  return object(
    fields,
    (name, value) => value !== null && name !== "previous" && name !== "keysOnly",
  );
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

/** False for arrays, maps, promises, signals and the like, whose content is not in fields. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (!isObject(value) || Array.isArray(value)) return false;
  // Such built-in types have a tag. So does the result of `import * as`, but its content is in fields.
  return !(Symbol.toStringTag in value) || value[Symbol.toStringTag] === "Module";
}

/** Not `instanceof`, which is false for a Buffer inside a `node:vm` context, such as a test of Jest. */
export function isByteArray(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array).BYTES_PER_ELEMENT === 1;
}

/** Returns the type for a message, such as "a string", "an Array", or "undefined". */
function describeType(value: unknown): string {
  if (value === undefined || value === null || Number.isNaN(value)) return String(value);
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const type = typeof value === "object" && tag !== "Object" ? tag : typeof value;
  // There is no u in the pattern because of "a Uint8Array" and "a URL".
  return `${/^[aeio]/i.test(type) ? "an" : "a"} ${type}`;
}

function describeValue(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 40));
  if (typeof value === "bigint") return `${value}n`;
  return typeof value === "number" ? String(value) : describeType(value);
}
