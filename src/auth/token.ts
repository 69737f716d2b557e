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
  readonly digest: string;
  readonly user: string;
  readonly index: number;
  /** Time of the last use, in monotonic milliseconds. */
  usedMs: number;
  /** The neighbors in the order of last use. */
  older: GrantedToken | null;
  newer: GrantedToken | null;
}

export class SimpleTokens {
  readonly #byDigest = new Map<string, GrantedToken>();
  /**
   * The ends of a list that is ordered by last use. The map's own order would not do: moving an entry leaves a deleted one,
   * which V8 walks over at each later move until it rebuilds the map. A use would then be slower the more tokens there are.
   */
  #oldest: GrantedToken | null = null;
  #newest: GrantedToken | null = null;

  get size(): number {
    return this.#byDigest.size;
  }

  /** Stores a token. `index` is the index of the entry that announced it. */
  grant(digest: string, user: string, index: number, nowMs: number): void {
    const replaced = this.#byDigest.get(digest);
    if (replaced !== undefined) this.#unlink(replaced);
    const granted: GrantedToken = { digest, user, index, usedMs: nowMs, older: null, newer: null };
    this.#byDigest.set(digest, granted);
    this.#append(granted);
  }

  /** Returns the token's user, and counts as a use; null if the token is unknown, or was not used for `ttlMs`. */
  use({ digest, index }: TokenParts, nowMs: number, ttlMs: number): string | null {
    this.expire(nowMs, ttlMs);
    const granted = this.#byDigest.get(digest);
    if (granted === undefined || granted.index !== index) return null;
    granted.usedMs = nowMs;
    this.#unlink(granted);
    this.#append(granted);
    return granted.user;
  }

  /** Returns the token's user, without counting as a use. */
  userOf({ digest, index }: TokenParts): string | null {
    const granted = this.#byDigest.get(digest);
    return granted?.index === index ? granted.user : null;
  }

  forgetUser(user: string): void {
    for (const granted of this.#byDigest.values()) {
      if (granted.user === user) this.#delete(granted);
    }
  }

  clear(): void {
    this.#byDigest.clear();
    this.#oldest = this.#newest = null;
  }

  /**
   * Copies the tokens of the users for which `isValid` returns true. A snapshot has no tokens, so a member that installs one
   * carries its own over.
   */
  inherit(others: SimpleTokens, isValid: (user: string) => boolean): void {
    for (let each = others.#oldest; each !== null; each = each.newer) {
      if (isValid(each.user)) this.grant(each.digest, each.user, each.index, each.usedMs);
    }
  }

  /** Deletes expired tokens. Must be called regularly, because a member that is never asked about a token would keep them all. */
  expire(nowMs: number, ttlMs: number): void {
    while (this.#oldest !== null && this.#oldest.usedMs + ttlMs <= nowMs)
      this.#delete(this.#oldest);
  }

  #delete(granted: GrantedToken): void {
    this.#byDigest.delete(granted.digest);
    this.#unlink(granted);
  }

  #unlink({ older, newer }: GrantedToken): void {
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
  }

  #append(granted: GrantedToken): void {
    granted.older = this.#newest;
    granted.newer = null;
    if (this.#newest === null) this.#oldest = granted;
    else this.#newest.newer = granted;
    this.#newest = granted;
  }
}
