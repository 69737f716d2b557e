/** Uses a running cluster as the source of a restore. Its newest state is read like a stored snapshot. */
import { existsSync } from "node:fs";
import type { FlagValues } from "../../process/flag.ts";
import { Client } from "../../client/client.ts";
import { openWithPasswordFile } from "../../client/passwords.ts";
import type { ObjectStore } from "../store.ts";
import type { FOLLOW } from "../flags.ts";
import { required } from "./options.ts";
import { TransferError } from "./result.ts";
import { snapshotPieces, toTransferError } from "./source.ts";

const CALL_MS = 20_000;

type FollowOptions = FlagValues<typeof FOLLOW>;

interface Found {
  readonly endpoint: string;
  readonly isLeader: boolean;
  readonly revision: number;
  readonly clusterId: string;
  readonly sizeBytes: number;
}

export class RunningCluster implements Pick<ObjectStore, "uri" | "get"> {
  readonly #endpoints: readonly string[];
  /** Hexadecimal; null: any cluster. */
  readonly #clusterId: string | null;
  readonly #client: Client;

  static async open(options: FollowOptions, signal: AbortSignal): Promise<RunningCluster> {
    const endpoints = required(options, "endpoints").split(",");
    const common = { endpoints, timeoutMs: CALL_MS, ...tlsOf(options) };
    const [name, path] = [options.user, options["password-file"]];
    if (name === null || path === null) return new RunningCluster(options, new Client(common));
    const build = (password: string): Client => new Client({ ...common, user: { name, password } });
    try {
      const client = await openWithPasswordFile(path, `--password-file=${path}`, build, signal);
      return new RunningCluster(options, client);
    } catch (thrown) {
      throw toTransferError(thrown);
    }
  }

  private constructor(options: FollowOptions, client: Client) {
    this.#endpoints = required(options, "endpoints").split(",");
    this.#clusterId = options["cluster-id"];
    this.#client = client;
  }

  uri(): string {
    return `the snapshot of ${this.#endpoints.join(",")}`;
  }

  /** Size of the snapshot, in bytes. */
  async size(signal: AbortSignal): Promise<number> {
    return (await this.#choose(signal)).sizeBytes;
  }

  async *get(_key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const member = await this.#choose(signal);
    try {
      for await (const { bytes } of snapshotPieces(this.#client, member, signal)) yield bytes;
    } catch (thrown) {
      throw toTransferError(thrown);
    }
  }

  close(): void {
    this.#client.close();
  }

  /** The member with the newest data, if possible not the leader. */
  async #choose(signal: AbortSignal): Promise<Found> {
    const asked = await Promise.allSettled(
      this.#endpoints.map(async (endpoint) => await this.#ask(endpoint, signal)),
    );
    signal.throwIfAborted();
    const found = asked.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
    const [best] = found.toSorted(
      (a, b) => b.revision - a.revision || Number(a.isLeader) - Number(b.isLeader),
    );
    if (best === undefined) {
      const failed = asked.find((each) => each.status === "rejected");
      throw toTransferError(failed?.reason);
    }
    const expectedId = this.#clusterId ?? best.clusterId;
    const other = found.find(({ clusterId }) => clusterId !== expectedId);
    if (other !== undefined)
      throw new TransferError(
        "Misconfigured",
        `${other.endpoint} belongs to the cluster ${other.clusterId}, and not to ${expectedId}`,
      );
    return best;
  }

  async #ask(endpoint: string, signal: AbortSignal): Promise<Found> {
    const status = await this.#client.maintenance.status({ endpoint, signal });
    const { memberId = 0n, clusterId = 0n, revision = 0 } = status.header ?? {};
    return {
      endpoint,
      isLeader: status.leader === memberId,
      revision,
      clusterId: clusterId.toString(16),
      sizeBytes: status.dbSize,
    };
  }
}

function tlsOf(options: FollowOptions) {
  const folder = options["tls-dir"];
  if (folder === null) return {};
  const file = (name: string): { file: string } => ({ file: `${folder}/${name}` });
  const serverName = options["server-names"];
  return {
    tls: {
      ca: file("ca.crt"),
      ...(existsSync(`${folder}/tls.crt`) ? { cert: file("tls.crt"), key: file("tls.key") } : {}),
      ...(serverName.length === 0 ? {} : { serverName }),
    },
  };
}
