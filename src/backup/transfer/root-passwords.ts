/** Reads the file of `--root-passwords`, which has one password, or a JSON list of passwords. */
import { existsSync } from "node:fs";
import { decodePassword, parsePasswords, possiblePasswords } from "../../base/text.ts";
import { descriptorOf, readUserBytes } from "../../base/user-file.ts";
import { misconfigured, toFailure } from "./result.ts";

const EMPTY_LIST = /^\[\s*\]$/;

/**
 * Returns the passwords to try, or throws "Misconfigured" without quoting the file. A missing file has none, because the operator
 * mounts a Secret that exists only once authentication is enabled.
 */
export function readRootPasswords(path: string | null): readonly string[] {
  if (path === null || (descriptorOf(path) === null && !existsSync(path))) return [];
  const where = `--root-passwords=${path}`;
  try {
    return passwordsIn(readUserBytes(path, where), where);
  } catch (thrown) {
    return misconfigured(toFailure(thrown).message);
  }
}

function passwordsIn(bytes: Uint8Array, where: string): readonly string[] {
  const text = decodePassword(where, bytes);
  const trimmed = text.trim();
  if (trimmed === "") misconfigured(`${where} has no password in it`);
  if (trimmed.startsWith("[")) {
    const listed = parsePasswords(trimmed);
    if (listed.length > 0 || EMPTY_LIST.test(trimmed)) return listed;
    misconfigured(`${where} begins with [, but is not a JSON list of strings, such as ["secret"]`);
  }
  if (text.includes("\n"))
    misconfigured(
      `${where} has several lines: write one password, or a JSON list, such as ["new", "old"]`,
    );
  return possiblePasswords(bytes);
}
