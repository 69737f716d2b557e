/**
 * Uses a running cluster as the source of a restore, for a new cluster that then follows it. `RunningCluster` poses as an object
 * store with a single object, a fresh snapshot, so that the restore can read it like a stored backup.
 */
import { existsSync } from "node:fs";
import type { FlagValues } from "../../process/flag.ts";
import { Client } from "../../client/client.ts";
import { openWithPasswordFile } from "../../client/passwords.ts";
import type { ObjectStore } from "../store.ts";
import type { FOLLOW } from "../flags.ts";
import { required } from "./options.ts";
import { TransferError } from "./result.ts";
import { snapshotPieces, toTransferError } from "./source.ts";

const SOURCE_CALL_TIMEOUT_MS = 20_000;

type FollowOptions = FlagValues<typeof FOLLOW>;

interface MemberStatus {
  readonly endpoint: string;
  readonly isLeader: boolean;
  readonly revision: number;
  readonly clusterId: string;
  readonly sizeBytes: number;
}

export class RunningCluster implements Pick<ObjectStore, "uri" | "get"> {
  readonly #endpoints: readonly string[];
  /** The ID that the cluster must have, in hexadecimal. Null if any cluster is accepted. */
  readonly #clusterId: string | null;
  readonly #client: Client;

  static async open(options: FollowOptions, signal: AbortSignal): Promise<RunningCluster> {
    const endpoints = required(options, "endpoints").split(",");
    const common = { endpoints, timeoutMs: SOURCE_CALL_TIMEOUT_MS, ...tlsOf(options) };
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
    return (await this.#chooseMember(signal)).sizeBytes;
  }

  async *get(_key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const member = await this.#chooseMember(signal);
    try {
      for await (const { bytes } of snapshotPieces(this.#client, member, signal)) yield bytes;
    } catch (thrown) {
      throw toTransferError(thrown);
    }
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Returns the member with the highest revision, and prefers a follower if several have it. Throws if no member answers, or if
   * one belongs to another cluster.
   */
  async #chooseMember(signal: AbortSignal): Promise<MemberStatus> {
    const results = await Promise.allSettled(
      this.#endpoints.map(async (endpoint) => await this.#readStatus(endpoint, signal)),
    );
    signal.throwIfAborted();
    const statuses = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
    const [best] = statuses.toSorted(
      (a, b) => b.revision - a.revision || Number(a.isLeader) - Number(b.isLeader),
    );
    if (best === undefined) {
      const failed = results.find((each) => each.status === "rejected");
      throw toTransferError(failed?.reason);
    }
    const expectedId = this.#clusterId ?? best.clusterId;
    const outsider = statuses.find(({ clusterId }) => clusterId !== expectedId);
    if (outsider !== undefined)
      throw new TransferError(
        "Misconfigured",
        `${outsider.endpoint} belongs to the cluster ${outsider.clusterId}, and not to ${expectedId}`,
      );
    return best;
  }

  async #readStatus(endpoint: string, signal: AbortSignal): Promise<MemberStatus> {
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
