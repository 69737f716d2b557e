/** The password in a user's Secret, which is often made from a file and then has what an editor or `echo` added. */
import { QuorateError } from "../../../src/base/errors.ts";
import { decodePassword, possiblePasswords } from "../../../src/base/text.ts";
import type { Secret } from "./kube-types.ts";

/** Exactly one is null, unless the Secret has no password. */
export interface GivenPassword {
  readonly password: string | null;
  readonly problem: string | null;
}

/** `inUse`: what was set before. Earlier releases set the value verbatim, and applications log in with that, so it stays. */
export function givenPassword(secret: Secret | undefined, inUse: readonly string[]): GivenPassword {
  const [kept] = savedAmong(secret, inUse);
  if (kept !== undefined) return { password: kept, problem: null };
  try {
    const where = `the key "password" of the Secret ${secret?.metadata.name ?? ""}`;
    return { password: decodePassword(where, bytesOf(secret)) || null, problem: null };
  } catch (thrown) {
    return { password: null, problem: QuorateError.from(thrown).message };
  }
}

/** What any release may have set from this Secret, the most likely first. */
export function passwordsIn(secret: Secret | undefined): readonly string[] {
  return possiblePasswords(bytesOf(secret)).filter((each) => each !== "");
}

/** Those of `passwordsIn` that are saved. */
export function savedAmong(
  secret: Secret | undefined,
  saved: readonly string[],
): readonly string[] {
  return passwordsIn(secret).filter((each) => saved.includes(each));
}

/** For Secrets that the operator wrote. */
export function verbatimPassword(secret: Secret): string | null {
  return bytesOf(secret).toString() || null;
}

function bytesOf(secret: Secret | undefined): Buffer {
  return Buffer.from(secret?.data?.["password"] ?? "", "base64");
}
