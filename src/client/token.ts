/** Gets and caches the token with which the client authenticates its calls. Concurrent calls share one login. */

export interface UserPassword {
  readonly name: string;
  readonly password: string;
}

/** A name and a password, or a token that was issued elsewhere. */
export type Identity = UserPassword | { readonly token: string };

export class Tokens {
  /** Null if there is no password. A rejected token cannot be replaced then. */
  readonly user: UserPassword | null;
  /** The token that was issued elsewhere; empty if there is none. */
  readonly #givenToken: string;
  readonly #authenticate: (user: UserPassword) => Promise<string>;
  /** The running or successful login; null if the next `get` must start one. */
  #login: Promise<string> | null = null;
  /** The result of `#login`, once it has one. */
  #loginToken: string | null = null;

  /** `authenticate` returns an empty token if authentication is disabled in the cluster. */
  constructor(identity: Identity | null, authenticate: (user: UserPassword) => Promise<string>) {
    const isToken = identity !== null && "token" in identity;
    this.user = isToken ? null : identity;
    this.#givenToken = isToken ? identity.token : "";
    this.#authenticate = authenticate;
  }

  /** The token, or null if `get` has to wait for a login. */
  get known(): string | null {
    return this.user === null ? this.#givenToken : this.#loginToken;
  }

  /**
   * Returns the token, and logs in if necessary. Empty if no token is needed. Concurrent calls get the same promise. After a
   * failure, the next call tries again.
   */
  get(): Promise<string> {
    if (this.user === null) return Promise.resolve(this.#givenToken);
    this.#login ??= this.#authenticate(this.user).then(
      (token) => (this.#loginToken = token),
      (thrown: unknown) => {
        this.#login = null;
        throw thrown;
      },
    );
    return this.#login;
  }

  /** Called when a member has rejected `token`. Discards it, unless another call has already replaced it. */
  discard(token: string): void {
    if (this.#loginToken !== token) return;
    this.#login = null;
    this.#loginToken = null;
  }
}
