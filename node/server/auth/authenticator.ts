/** Identifies users by password or token, and tracks the open streams that depend on a user's permissions. */
import type { Auth } from "../../../src/auth/auth.ts";
import { openTokens, type AuthConfig, type TokenScheme } from "../../base/config/auth-token.ts";
import { Passwords } from "./passwords.ts";
import { OpenStreams } from "./open-streams.ts";

export class Authenticator {
  readonly scheme: TokenScheme;
  readonly passwords: Passwords;
  readonly openStreams: OpenStreams = new OpenStreams();

  /** Throws "configuration" if a key of `--auth-token` cannot be used. */
  constructor(config: AuthConfig) {
    this.scheme = openTokens(config.authToken);
    this.passwords = new Passwords(config.bcryptCost);
  }

  /** Called about once a second. Removes expired tokens. */
  tick(auth: Auth, nowMs: number): void {
    if (this.scheme.kind === "simple") auth.tokens.expire(nowMs, this.scheme.ttlMs);
  }
}
