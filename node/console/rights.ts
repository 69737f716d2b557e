/**
 * Finds out what the console's user may read. A page repeats its requests, and the doctor warns of a client whose calls keep
 * being denied. So the console makes no call that it knows to be forbidden.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Coverage, type Interval, mergeGrants } from "../../src/auth/permission.ts";
import { type Key, prefixEnd, toKey } from "../../src/base/bytes.ts";
import type { Client } from "../../src/client/client.ts";
import { toClientError } from "../../src/client/error.ts";
import { DENIED_PAUSE_MS } from "./api.ts";

const REFRESH_MS = 10_000;
/** Reading the roles needs a quorum, and most pages do not. So after this time, a request uses the earlier roles. */
const WAIT_MS = 2_000;

/** The user may not read what the page has asked for. */
export class DeniedError extends Error {}

export class Rights {
  readonly #client: Client;
  readonly #user: string | null;
  /** The keys that the user may read: "all" for root and without authentication, and "unknown" if its roles cannot be read. */
  #readable: Coverage | "all" | "unknown";
  #refresh: Promise<unknown> = Promise.resolve();
  #refreshAtMs = 0;

  /** `user` is null for a client without credentials, or with a token. */
  constructor(client: Client, user: string | null) {
    this.#client = client;
    this.#user = user;
    this.#readable = user === null ? "all" : "unknown";
  }

  get isUnknown(): boolean {
    return this.#readable === "unknown";
  }

  /** Whether the members may leave something out of their answers to this user. */
  async isLimited(): Promise<boolean> {
    return (await this.#current()) !== "all";
  }

  /** Returns the ranges with the prefix that the user may read, or null for all of them. Rejects if there are none. */
  async within(prefix: Uint8Array): Promise<readonly Interval[] | null> {
    const readable = await this.#current();
    const whole = { from: (toKey(prefix) || "\0") as Key, end: prefixEnd(toKey(prefix)) };
    if (typeof readable === "string" || readable.covers(whole)) return null;
    const parts = readable.within(whole);
    if (parts.length === 0) throw new DeniedError("this user may not read keys with this prefix");
    return parts;
  }

  async requirePrefix(prefix: Uint8Array): Promise<void> {
    if ((await this.within(prefix)) !== null)
      throw new DeniedError(
        "this needs a prefix whose keys this user may all read. Search for one",
      );
  }

  async requireKey(key: Uint8Array): Promise<void> {
    const readable = await this.#current();
    if (typeof readable !== "string" && !readable.has(toKey(key)))
      throw new DeniedError("this user may not read this key");
  }

  async #current(): Promise<Coverage | "all" | "unknown"> {
    if (performance.now() >= this.#refreshAtMs) {
      const isFirst = this.#refreshAtMs === 0 && this.#user !== null;
      this.#refreshAtMs = performance.now() + REFRESH_MS;
      const reading = this.#read(this.#user);
      this.#refresh = isFirst
        ? reading
        : Promise.race([reading, sleep(WAIT_MS, null, { ref: false })]);
    }
    await this.#refresh;
    return this.#readable;
  }

  async #read(user: string | null): Promise<void> {
    const { auth } = this.#client;
    try {
      // etcd tells the status only to root.
      const isEnabled = await auth.status().then(
        ({ enabled }) => enabled,
        (thrown: unknown) => toClientError(thrown).is("permissionDenied") || Promise.reject(thrown),
      );
      const roles = isEnabled && user !== null ? await auth.rolesOf(user) : null;
      if (!isEnabled || roles?.includes("root")) this.#readable = "all";
      else if (roles === null) this.#readable = "unknown";
      else {
        const granted = await Promise.all(roles.map(async (role) => auth.permissionsOf(role)));
        this.#readable = mergeGrants(false, granted.flat()).read;
      }
    } catch (thrown) {
      const { code } = toClientError(thrown);
      if (code !== "unavailable" && code !== "deadlineExceeded")
        this.#refreshAtMs = performance.now() + DENIED_PAUSE_MS;
    }
  }
}
