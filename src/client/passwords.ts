/** Logs in as a user who may have any one of several passwords. */
import { decodePassword, possiblePasswords } from "../base/text.ts";
import { rereadUserBytes } from "../base/user-file.ts";
import type { Client } from "./client.ts";
import { ClientError } from "./error.ts";

/** Errors that only a call gets whose password was accepted. */
const AFTER_LOGIN: ReadonlySet<string> = new Set(["permissionDenied", "unimplemented"]);

/** A client with the first of these passwords that the members accept; null if they accept none. */
export async function firstAccepted(
  passwords: readonly string[],
  build: (password: string) => Client,
  signal?: AbortSignal,
): Promise<Client | null> {
  for (const password of passwords) {
    const client = build(password);
    try {
      await client.auth.status({ signal });
      return client;
    } catch (thrown) {
      if (thrown instanceof ClientError && AFTER_LOGIN.has(thrown.code)) return client;
      client.close();
      if (!(thrown instanceof ClientError && thrown.is("authFailed"))) throw thrown;
    }
  }
  return null;
}

/** A client with the password in a file: see `possiblePasswords`. If the password is wrong, its first call says so. */
export async function openWithPasswordFile(
  path: string,
  where: string,
  build: (password: string) => Client,
  signal?: AbortSignal,
): Promise<Client> {
  const bytes = await rereadUserBytes(path, where);
  const accepted = await firstAccepted(possiblePasswords(bytes), build, signal);
  if (accepted !== null) return accepted;
  const password = decodePassword(where, bytes);
  if (password === "") throw new ClientError("configuration", `${where} has no password in it`);
  return build(password);
}

/**
 * Opens a client with the first of these passwords that the members accept for root, or without a password if there are none.
 * The last password is used without a check, so a single one costs no extra call.
 */
export async function openAsRoot(
  passwords: readonly string[],
  build: (password: string | null) => Client,
): Promise<Client> {
  return (await firstAccepted(passwords.slice(0, -1), build)) ?? build(passwords.at(-1) ?? null);
}
