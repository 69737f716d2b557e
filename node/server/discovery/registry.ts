/**
 * Implements discovery by a service, the registry, which takes the place of --initial-cluster. Each member of a new cluster
 * registers itself, and waits until all members have. The cluster's keys in the registry are below its discovery token. The user
 * writes the number of members there beforehand.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Backoff, backoffMs } from "../../../src/base/backoff.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { Client, toText } from "../../../src/client/client.ts";
import type { Discovery } from "../../base/config/discovery.ts";
import { withMachineAuthorities } from "../../../src/client/machine-authorities.ts";

export interface Registered {
  /** Member id in hexadecimal. */
  readonly id: string;
  /** `name=peer-url`, as in --initial-cluster. */
  readonly value: string;
}

export interface Registry {
  /** Number of members in the new cluster, as text; null if it is not set. */
  size(): Promise<string | null>;
  /** Returns the registered members, in the order of their registration. */
  members(): Promise<readonly Registered[]>;
  register(own: Registered): Promise<void>;
  close(): Promise<void>;
}

const POLL_MS = 500;
const BACKOFF: Backoff = { firstMs: POLL_MS, longestMs: 30_000 };

/** Registers this member (`own`), and resolves with the `name=peer-url` values of all members once the cluster is complete. */
export async function joinRegistry(
  registry: Registry,
  own: Registered,
  logger: Logger,
): Promise<string[]> {
  const sizeText = await retry(() => registry.size(), logger);
  const size = Number(sizeText ?? Number.NaN);
  if (!Number.isSafeInteger(size) || size <= 0) {
    const found = sizeText === null ? "is not set" : `is '${sizeText}'`;
    reject(`the size of the cluster ${found}: write it to _config/size below the token`);
  }
  const earlierMembers = await retry(() => registry.members(), logger);
  const isRegistered = earlierMembers.some(({ id }) => id === own.id);
  const hasRoom = earlierMembers.length < size;
  if (!isRegistered && hasRoom) await retry(() => registry.register(own), logger);
  let loggedCount = -1;
  for (;;) {
    // More members than `size` may register at the same time. The first ones form the cluster.
    const members = (await retry(() => registry.members(), logger)).slice(0, size);
    if (members.length === size && !members.some(({ id }) => id === own.id)) {
      reject(`${size} other members have registered: the cluster is full`);
    }
    if (members.length === size) return members.map(({ value }) => value);
    if (members.length !== loggedCount) {
      logger.info({ size, registered: members.length }, "waiting for members to register");
    }
    loggedCount = members.length;
    await sleep(POLL_MS);
  }
}

function reject(reason: string): never {
  throw new QuorateError("configuration", `--discovery: ${reason}`);
}

/** Retries until the service answers, since members may start before it does. */
async function retry<T>(ask: () => Promise<T>, logger: Logger): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await ask();
    } catch (error) {
      const { code, message: reason } = QuorateError.from(error);
      if (code === "configuration") throw error;
      logger.warn({ reason }, "discovery service does not answer, will retry");
      await sleep(backoffMs(BACKOFF, failures));
    }
  }
}

/** Uses keys below `/_etcd/registry/TOKEN` in another cluster, which may be etcd's. */
export class ClusterRegistry implements Registry {
  readonly #client: Client;
  readonly #prefix: string;

  constructor({ client, token }: Extract<Discovery, { kind: "cluster" }>) {
    this.#client = new Client(withMachineAuthorities(client));
    this.#prefix = `/_etcd/registry/${token}`;
  }

  async size(): Promise<string | null> {
    const row = await this.#client.kv.get(`${this.#prefix}/_config/size`);
    return row === null ? null : toText(row.value).trim();
  }

  async members(): Promise<readonly Registered[]> {
    const prefix = `${this.#prefix}/members/`;
    const { rows } = await this.#client.kv.range({ prefix }, { sort: { by: "create" } });
    return rows.map(({ key, value }) => ({
      id: toText(key).slice(prefix.length),
      value: toText(value).trim(),
    }));
  }

  async register({ id, value }: Registered): Promise<void> {
    await this.#client.kv.put(`${this.#prefix}/members/${id}`, value);
  }

  async close(): Promise<void> {
    await this.#client[Symbol.asyncDispose]();
  }
}

/** The fields of a node in etcd's v2 API that are needed here. */
interface Node {
  readonly key?: string;
  readonly value?: string;
  readonly createdIndex?: number;
  readonly nodes?: readonly Node[];
}

const REQUEST_TIMEOUT_MS = 5_000;

/** Uses the discovery service of etcd 3.5 and older, which has the v2 API. */
export class UrlRegistry implements Registry {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  async size(): Promise<string | null> {
    return (await this.#request("/_config/size"))?.value ?? null;
  }

  async members(): Promise<readonly Registered[]> {
    const { nodes = [] } = (await this.#request("")) ?? {};
    return nodes
      .toSorted((a, b) => (a.createdIndex ?? 0) - (b.createdIndex ?? 0))
      .map(({ key = "", value = "" }) => ({ id: key.slice(key.lastIndexOf("/") + 1), value }))
      .filter(({ id }) => id !== "_config");
  }

  async register({ id, value }: Registered): Promise<void> {
    await this.#request(`/${id}`, { method: "PUT", body: new URLSearchParams({ value }) });
  }

  async close(): Promise<void> {
    // There is no open connection to close.
  }

  /** Sends a request to the service. Returns the node in the answer, or null if the key does not exist. */
  async #request(path: string, init: RequestInit = {}): Promise<Node | null> {
    const url = `${this.#url}${path}`;
    const answer = await fetch(url, { ...init, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
    if (answer.status === 404) return null;
    if (!answer.ok) throw new QuorateError("unavailable", `${url} answers ${answer.status}`);
    const body = (await answer.json()) as { readonly node?: Node };
    return body.node ?? null;
  }
}
