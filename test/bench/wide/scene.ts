/** One side of the comparison with one store: a member that holds the data, and what a row needs around it. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as library from "../../../src/client/client.ts";
import { Cluster, USUAL } from "../../support/cluster.ts";
import { tool, until } from "../../support/tools.ts";
import { commandOf, folderOf } from "../comparison.ts";

export interface Store {
  readonly keys: number;
  readonly valueBytes: number;
  /** The store with a tenth of the data. */
  readonly tenth?: Store;
}

/** All keys of the data. The other two prefixes select a tenth and a hundredth of them. */
export const ALL = "/data/";
export const TENTH = "/data/0";
export const HUNDREDTH = "/data/00/";
export const KEY = keyAt(1);
/** A key with a version for each 40 keys of the store, and its last value. */
export const VERSIONED = { key: "/versioned", last: "the-last-version" };

const PUTS_PER_TXN = 100;
const WRITERS = 16;

/** `keys` is the size of the largest store. */
export function storesOf(keys: number): Store[] {
  return [
    { keys, valueBytes: 100 },
    { keys: keys / 25, valueBytes: 8192 },
  ].flatMap((store) => {
    const tenth = { ...store, keys: store.keys / 10 };
    return [tenth, { ...store, tenth }];
  });
}

function keyAt(at: number): string {
  return `${ALL}${String(at % 100).padStart(2, "0")}/${String(at).padStart(8, "0")}`;
}

async function inParallel(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const workers = Array.from({ length: WRITERS }, async () => {
    while (next < count) await work(next++);
  });
  await Promise.all(workers);
}

export class Scene implements AsyncDisposable {
  /** `etcd`, `quorate`, or the folder of a checkout. */
  readonly side: string;
  readonly store: Store;
  /** The side's own client library. etcd gets that of the first side. */
  readonly library: typeof library;
  /** The cluster that rows use, and its client. */
  cluster: Cluster;
  client: library.Client;
  /** Undoes what one repetition of a row has set up. */
  repetition = new AsyncDisposableStack();
  readonly lifetime = new AsyncDisposableStack();
  readonly #kept = new Map<string, Promise<unknown>>();
  #paths = 0;

  static async open(side: string, store: Store, firstSide: string): Promise<Scene> {
    const entries = ["dist/src/client/entry.js", "src/client/entry.ts"];
    const folder = folderOf(side === "etcd" ? firstSide : side);
    const entry = entries.map((path) => join(folder, path)).find(existsSync);
    const scene = new Scene(side, store, await import(entry));
    scene.enter(await scene.start(await scene.prepare(1, scene.lifetime)), scene.lifetime);
    await scene.#fill();
    return scene;
  }

  private constructor(side: string, store: Store, ownLibrary: typeof library) {
    this.side = side;
    this.store = store;
    this.library = ownLibrary;
  }

  get isEtcd(): boolean {
    return this.side === "etcd";
  }

  /** Replaces the first word of a command line by the program that it names. */
  commandFor([first = "", ...rest]: readonly string[]): string[] {
    if (first === "node") return [process.execPath, ...rest];
    if (this.isEtcd) return [tool(first === "ctl" ? "etcdctl" : first), ...rest];
    return [...commandOf(this.side), first, ...rest];
  }

  /** Random text, which compresses little, and does not begin like a flag. */
  newValue(): string {
    const { valueBytes } = this.store;
    return `v${randomBytes(valueBytes).toString("base64url")}`.slice(0, valueBytes);
  }

  newPath(): string {
    return join(this.cluster.folder, `file-${this.#paths++}`);
  }

  /** Makes a thing only once for all rows. */
  keep<T>(name: string, make: () => Promise<T>): Promise<T> {
    return this.#kept.getOrInsertComputed(name, make) as Promise<T>;
  }

  /** A further cluster of this side, which is not started yet. */
  async prepare(members = 1, owner = this.repetition): Promise<Cluster> {
    const product = this.isEtcd ? "etcd" : "quorate";
    const flags = [...USUAL, "--log-level=error"];
    return owner.use(
      await Cluster.prepare({ product, command: commandOf(this.side), members, flags }),
    );
  }

  /** Polls more often than `awaitHealthy`, because some rows time the start. */
  async start(cluster: Cluster, ...flags: readonly string[]): Promise<Cluster> {
    for (const member of cluster.members) cluster.restart(member, ...flags);
    for (const member of cluster.members) {
      const isHealthy = (): Promise<boolean> => {
        if (!member.running) throw new Error(`the member has ended:\n${member.logTail()}`);
        return member.healthy();
      };
      await until("the member is healthy", 120_000, isHealthy, 15);
    }
    return cluster;
  }

  /** Rows use `cluster` until `owner` is disposed of. */
  enter(cluster: Cluster, owner = this.repetition): void {
    const before = { cluster: this.cluster, client: this.client };
    owner.defer(() => void Object.assign(this, before));
    this.cluster = cluster;
    this.client = this.connect({}, owner);
  }

  connect(options: Partial<library.ClientOptions> = {}, owner = this.repetition): library.Client {
    const endpoints = this.cluster.members.map(({ clientUrl }) => clientUrl);
    const limits = { timeoutMs: 120_000, attemptTimeoutMs: 60_000, useHttpsProxy: false };
    return owner.use(new this.library.Client({ endpoints, ...limits, ...options }));
  }

  /** Writes the keys of the data that have this prefix. Returns the last revision. */
  async write(prefix: string, options: library.PutOptions = {}): Promise<number> {
    const all = Array.from({ length: this.store.keys }, (_, at) => keyAt(at));
    const keys = all.filter((key) => key.startsWith(prefix));
    await inParallel(keys.length / PUTS_PER_TXN, (at) => {
      const some = keys.slice(at * PUTS_PER_TXN, (at + 1) * PUTS_PER_TXN);
      const puts = some.map((key) => this.library.op.put(key, this.newValue(), options));
      const txn = this.client.kv.txn().do(...puts);
      return txn.commit();
    });
    return await this.revision();
  }

  async revision(): Promise<number> {
    return (await this.client.kv.range(KEY)).revision;
  }

  async #fill(): Promise<void> {
    const { kv, leases } = this.client;
    await this.write(ALL);
    await inParallel(this.store.keys / 40 - 1, () => kv.put(VERSIONED.key, this.newValue()));
    await kv.put(VERSIONED.key, VERSIONED.last);
    await inParallel(this.store.keys / 200, () => leases.grant(3600));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.repetition.disposeAsync();
    await this.lifetime.disposeAsync();
  }
}
