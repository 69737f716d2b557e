/** Gets and caches the authentication token. Concurrent calls share one request for it. */

export interface UserPassword {
  readonly name: string;
  readonly password: string;
}

/** A name and a password, or a token that was issued elsewhere. */
export type Identity = UserPassword | { readonly token: string };

export class Tokens {
  /** Null if there is no password. A rejected token cannot be replaced then. */
  readonly user: UserPassword | null;
  readonly #issued: string;
  readonly #authenticate: (user: UserPassword) => Promise<string>;
  #current: Promise<string> | null = null;
  /** The result of `#current`, once it has one. */
  #known: string | null = null;

  /** `authenticate` returns an empty token if authentication is disabled in the cluster. */
  constructor(identity: Identity | null, authenticate: (user: UserPassword) => Promise<string>) {
    const isToken = identity !== null && "token" in identity;
    this.user = isToken ? null : identity;
    this.#issued = isToken ? identity.token : "";
    this.#authenticate = authenticate;
  }

  /** The token, or null if `get` has to wait for a login. */
  get known(): string | null {
    return this.user === null ? this.#issued : this.#known;
  }

  /** Returns the token, and logs in if necessary. Empty if no token is needed. After a failure, the next call tries again. */
  async get(): Promise<string> {
    if (this.user === null) return this.#issued;
    const requested = (this.#current ??= this.#authenticate(this.user));
    try {
      const token = await requested;
      if (this.#current === requested) this.#known = token;
      return token;
    } catch (thrown) {
      if (this.#current === requested) this.#current = null;
      throw thrown;
    }
  }

  /** Called when a member has rejected `token`. Discards it, unless another call has already replaced it. */
  discard(token: string): void {
    if (this.#known !== token) return;
    this.#current = null;
    this.#known = null;
  }
}
