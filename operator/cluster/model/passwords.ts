/**
 * Reads passwords from Secrets. Users often create a Secret from a file, so the value may include bytes that an editor or `echo`
 * added. Releases differ in which of those bytes they remove, so one Secret can mean several passwords. For example, the
 * value "secret\n" now sets the password "secret", but an earlier release may have set it with the line break.
 *
 * The operator saves the passwords that root may have in a Secret of its own, so that it can still log in after the user's Secret
 * has changed.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import { decodePassword, possiblePasswords, parsePasswords } from "../../../src/base/text.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import type { Secret } from "./kube-types.ts";
import type { ObservedState } from "./observed-state.ts";
import { textOf } from "./pem.ts";
import { clusterNames } from "./names.ts";

/** Either a password or the reason why it cannot be read. Both are null if the Secret has no password. */
export interface GivenPassword {
  readonly password: string | null;
  readonly problem: string | null;
}

/**
 * Reads the password from a Secret. `inUse` has the passwords that were set before. If one of them came from this Secret, it is
 * kept: earlier releases set the value verbatim, and applications log in with that.
 */
export function givenPassword(secret: Secret | undefined, inUse: readonly string[]): GivenPassword {
  const [passwordInUse] = savedPasswordsFrom(secret, inUse);
  if (passwordInUse !== undefined) return { password: passwordInUse, problem: null };
  try {
    const where = `the key "password" of the Secret ${secret?.metadata.name ?? ""}`;
    return { password: decodePassword(where, passwordBytes(secret)) || null, problem: null };
  } catch (thrown) {
    return { password: null, problem: QuorateError.from(thrown).message };
  }
}

/** Returns the passwords that any release may have derived from this Secret, the most likely first. */
export function passwordsIn(secret: Secret | undefined): readonly string[] {
  return possiblePasswords(passwordBytes(secret)).filter((each) => each !== "");
}

/** Returns the passwords of `passwordsIn` that are also in `saved`. */
export function savedPasswordsFrom(
  secret: Secret | undefined,
  saved: readonly string[],
): readonly string[] {
  return passwordsIn(secret).filter((each) => saved.includes(each));
}

/** Returns the password exactly as it is stored. For Secrets that the operator wrote. */
export function verbatimPassword(secret: Secret): string | null {
  return passwordBytes(secret).toString() || null;
}

function passwordBytes(secret: Secret | undefined): Buffer {
  return Buffer.from(secret?.data?.["password"] ?? "", "base64");
}

/** Key in the operator's own Secret. Its value is a JSON list. */
export const PASSWORDS_KEY = "passwords";

/** The password that root should have according to the Secret `name`. */
export function rootPasswordIn(
  { secrets, cluster }: Pick<ObservedState, "secrets" | "cluster">,
  name: string,
): GivenPassword {
  return givenPassword(secrets.get(name), savedPasswords(secrets, cluster.metadata.name));
}

/** Passwords that root may have, the most likely first: the saved ones, then the one in the user's Secret. */
export function rootPasswords(
  secrets: ObservedState["secrets"],
  cluster: string,
  spec: DefaultedClusterSpec | undefined,
): readonly string[] {
  const name = spec?.auth?.rootSecretRef.name;
  const given = name === undefined ? [] : passwordsIn(secrets.get(name));
  return [...new Set([...savedPasswords(secrets, cluster), ...given])];
}

/** Returns the passwords in the operator's own Secret. The list is empty if that Secret is missing or cannot be parsed. */
export function savedPasswords(
  secrets: ReadonlyMap<string, Secret>,
  cluster: string,
): readonly string[] {
  const text = textOf(secrets.get(clusterNames(cluster).operatorAuth), PASSWORDS_KEY);
  return parsePasswords(text ?? "[]");
}
