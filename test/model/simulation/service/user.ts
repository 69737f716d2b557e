/** A user of a cluster with authentication: its passwords and its token, as its clients know them. */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { authenticateRequest } from "../../../../src/api/gen/auth-service.ts";
import { Auth } from "../../../../src/api/gen/methods.ts";
import type { Client, Endpoint } from "../../../support/history/client.ts";

const TIMEOUT_MS = 3_000;

/** A request with one of these errors was not executed, so that it may be sent again with a new token. */
const TOKEN_REJECTED: ReadonlySet<string> = new Set([
  API_ERRORS.invalidAuthToken.text,
  API_ERRORS.authOldRevision.text,
  API_ERRORS.userEmpty.text,
]);

export function needsNewToken(text: string): boolean {
  return TOKEN_REJECTED.has(text);
}

export class User {
  readonly name: string;
  /** Whether it has every permission that it needs, always. */
  readonly hasAll: boolean;
  /** Those that may be valid, the newest first. There are several if the answer to a change was lost. */
  passwords: readonly string[];
  /** Null while authentication is off. */
  token: string | null = null;
  readonly #client: Client;

  /** `client` sends requests without a token. */
  constructor(name: string, client: Client, hasAll: boolean) {
    this.name = name;
    this.hasAll = hasAll;
    this.passwords = [`${name} 0`];
    this.#client = client;
  }

  /** Gets a new token, unless another request has got one since `rejected` was rejected. */
  async renew(member: Endpoint, rejected: string | null): Promise<void> {
    for (const password of this.passwords) {
      if (this.token !== rejected) return;
      const token = await this.login(member, password);
      if (token !== null) this.token = token;
    }
  }

  /** Resolves with null if the password is wrong, or if there is no answer. */
  async login(member: Endpoint, password: string): Promise<string | null> {
    const request = authenticateRequest({ name: this.name, password });
    const answer = await this.#client.call(member, Auth.authenticate, request, TIMEOUT_MS);
    return answer.kind === "ok" ? answer.response.token : null;
  }
}
