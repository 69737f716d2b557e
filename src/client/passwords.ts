/**
 * Logs in when the caller has several candidates for a user's password, and does not know which one the cluster has. For example,
 * root may have a password that the operator has saved, or the one in the user's Secret.
 */
import { decodePassword, possiblePasswords } from "../base/text.ts";
import { rereadUserBytes } from "../base/user-file.ts";
import type { Client } from "./client.ts";
import { ClientError } from "./error.ts";

/** A call gets these errors only after its password was accepted. */
const ERRORS_AFTER_LOGIN: ReadonlySet<string> = new Set(["permissionDenied", "unimplemented"]);

/** Returns a client with the first of these passwords that the members accept, or null if they accept none. */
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
      if (thrown instanceof ClientError && ERRORS_AFTER_LOGIN.has(thrown.code)) return client;
      client.close();
      if (!(thrown instanceof ClientError && thrown.is("authFailed"))) throw thrown;
    }
  }
  return null;
}

/**
 * Returns a client with the password in a file. Earlier releases decoded such a file differently, and may have set the password,
 * so each possible decoding is tried. If the password is wrong, the client's first call reports that. `where` names the file in
 * error messages.
 */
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
