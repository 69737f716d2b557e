/**
 * Simple tokens, which a client gets for its password unless the member issues JWTs. A token has 16 random letters (its prefix),
 * a dot, and the index of the log entry that announced the token. Every member learns tokens from the log, and keeps them only in
 * memory.
 *
 * The log has only a digest of the letters, so that a copy of the log cannot be used to log in.
 */
import { hash, randomInt } from "node:crypto";

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const PREFIX_LETTERS = 16;
const TOKEN = /^([a-zA-Z]{16})\.(\d{1,15})$/;

/** Returns the letters of a new token, which have 91 random bits. */
export function newTokenPrefix(): string {
  return Array.from({ length: PREFIX_LETTERS }, () => LETTERS[randomInt(LETTERS.length)]).join("");
}

export function digestOf(prefix: string): string {
  return hash("sha256", prefix, "base64url");
}

export interface TokenParts {
  /** The digest of the prefix. */
  readonly digest: string;
  /** Index of the entry that announced the token. A member that has not applied it yet cannot check the token. */
  readonly index: number;
}

/** Splits a simple token into its parts. Returns null if the text is not a simple token. */
export function parseToken(token: string): TokenParts | null {
  const parts = TOKEN.exec(token);
  const [, prefix, index] = parts ?? [];
  if (prefix === undefined || index === undefined) return null;
  return { digest: digestOf(prefix), index: Number(index) };
}

interface GrantedToken {
  readonly user: string;
  readonly index: number;
  /** Time of the last use, in monotonic milliseconds. */
  usedMs: number;
}

export class SimpleTokens {
  /** Ordered by last use, the oldest first. */
  readonly #byDigest = new Map<string, GrantedToken>();

  get size(): number {
    return this.#byDigest.size;
  }

  /** Stores a token. `index` is the index of the entry that announced it. */
  grant(digest: string, user: string, index: number, nowMs: number): void {
    this.#byDigest.set(digest, { user, index, usedMs: nowMs });
  }

  /** Returns the token's user, and counts as a use; null if the token is unknown, or was not used for `ttlMs`. */
  use({ digest, index }: TokenParts, nowMs: number, ttlMs: number): string | null {
    this.expire(nowMs, ttlMs);
    const granted = this.#byDigest.get(digest);
    if (granted === undefined || granted.index !== index) return null;
    granted.usedMs = nowMs;
    this.#byDigest.delete(digest);
    this.#byDigest.set(digest, granted);
    return granted.user;
  }

  /** Returns the token's user, without counting as a use. */
  userOf({ digest, index }: TokenParts): string | null {
    const granted = this.#byDigest.get(digest);
    return granted?.index === index ? granted.user : null;
  }

  forgetUser(user: string): void {
    for (const [digest, granted] of this.#byDigest) {
      if (granted.user === user) this.#byDigest.delete(digest);
    }
  }

  clear(): void {
    this.#byDigest.clear();
  }

  /**
   * Copies the tokens of the users for which `isValid` returns true. A snapshot has no tokens, so a member that installs one
   * carries its own over.
   */
  inherit(others: SimpleTokens, isValid: (user: string) => boolean): void {
    for (const [digest, granted] of others.#byDigest) {
      if (isValid(granted.user)) this.#byDigest.set(digest, granted);
    }
  }

  /** Deletes expired tokens. Must be called regularly, because a member that is never asked about a token would keep them all. */
  expire(nowMs: number, ttlMs: number): void {
    for (const [digest, granted] of this.#byDigest) {
      if (granted.usedMs + ttlMs > nowMs) return;
      this.#byDigest.delete(digest);
    }
  }
}
