/**
 * The acknowledged writes of one history of a cluster. `History` checks much more, but only where there is a single history, and
 * members on older disks begin a second one.
 */
import { putRequest, rangeRequest } from "../../../../src/api/gen/kv.ts";
import { KV } from "../../../../src/api/gen/methods.ts";
import type { Client, Endpoint } from "../../../support/history/client.ts";
import { bytes, prefixRange } from "../../../support/history/requests.ts";
import { toRow } from "../../../support/history/state.ts";
import { check } from "../../../support/history/violation.ts";

const PREFIX = "ledger/";
const TIMEOUT_MS = 1_000;

export class Ledger {
  readonly #client: Client;
  readonly #name: string;
  readonly #keys: string[];
  #writes = 0;

  constructor(client: Client, name: string, keys: readonly string[] = []) {
    this.#client = client;
    this.#name = name;
    this.#keys = [...keys];
  }

  /** A history that continues from this moment. */
  fork(name: string): Ledger {
    return new Ledger(this.#client, name, this.#keys);
  }

  /** Puts a new key. Resolves with whether that was acknowledged. */
  async write(member: Endpoint): Promise<boolean> {
    const key = `${PREFIX}${this.#name}/${this.#writes++}`;
    const request = putRequest({ key: bytes(key) });
    const { kind } = await this.#client.call(member, KV.put, request, TIMEOUT_MS);
    if (kind === "ok") this.#keys.push(key);
    return kind === "ok";
  }

  /** Resolves with whether the member answers. An answer that lacks an acknowledged write breaks `claim`. */
  async read(member: Endpoint, claim: string, serializable = false): Promise<boolean> {
    const expected = [...this.#keys];
    const request = rangeRequest({ ...prefixRange(PREFIX), serializable });
    const answer = await this.#client.call(member, KV.range, request, TIMEOUT_MS);
    if (answer.kind === "error") return false;
    const found = new Set(answer.response.kvs.map((kv) => toRow(kv).key));
    const missing = expected.filter((key) => !found.has(key));
    check(missing.length === 0, claim, () => {
      return `${member.name} lacks ${missing.length} of ${expected.length} keys, such as ${missing[0]}`;
    });
    return true;
  }
}
