/**
 * Uses a running cluster as the source of a restore, for a new cluster that then follows it. `RunningCluster` poses as an object
 * store with a single object, a fresh snapshot, so that the restore can read it like a stored backup.
 */
import { existsSync } from "node:fs";
import type { FlagValues } from "../../src/process/flag.ts";
import { Client } from "../../src/client/client.ts";
import { openWithPasswordFile } from "../../src/client/passwords.ts";
import type { TransferIo } from "../../src/backup/program.ts";
import type { ObjectStore } from "../../src/backup/store.ts";
import type { FOLLOW } from "../../src/backup/flags.ts";
import { LogKeeper } from "../../src/backup/transfer/log-keeper.ts";
import { required } from "../../src/backup/transfer/options.ts";
import {
  type DetailedCandidate,
  chooseSource,
  snapshotPieces,
  toTransferError,
} from "../../src/backup/transfer/source.ts";

const SOURCE_CALL_TIMEOUT_MS = 20_000;
const START_MS_MAX = 600_000;

type FollowOptions = FlagValues<typeof FOLLOW>;

export class RunningCluster implements Pick<ObjectStore, "uri" | "get"> {
  readonly #endpoints: readonly string[];
  /** The ID that the cluster must have, in hexadecimal. Null if any cluster is accepted. */
  readonly #clusterId: string | null;
  readonly #client: Client;
  readonly #keeper: LogKeeper;
  readonly #log: (line: string) => void;
  /** The member that `size` has chosen. Only the next `get` uses it, so a second attempt chooses again. */
  #chosen: DetailedCandidate | null = null;
  /** The IDs of the members that have failed to send their snapshot. */
  readonly #failed = new Set<bigint>();
  /** The members that the last comparison allows to copy. */
  #sources: readonly DetailedCandidate[] = [];

  static async open(
    options: FollowOptions,
    { signal, log }: Pick<TransferIo, "signal" | "log">,
  ): Promise<RunningCluster> {
    const endpoints = required(options, "endpoints").split(",");
    const common = { endpoints, timeoutMs: SOURCE_CALL_TIMEOUT_MS, ...tlsOf(options) };
    const [name, path] = [options.user, options["password-file"]];
    if (name === null || path === null) return new RunningCluster(options, new Client(common), log);
    const build = (password: string): Client => new Client({ ...common, user: { name, password } });
    try {
      const client = await openWithPasswordFile(path, `--password-file=${path}`, build, signal);
      return new RunningCluster(options, client, log);
    } catch (thrown) {
      throw toTransferError(thrown);
    }
  }

  private constructor(options: FollowOptions, client: Client, log: (line: string) => void) {
    this.#endpoints = required(options, "endpoints").split(",");
    this.#clusterId = options["cluster-id"];
    this.#client = client;
    this.#keeper = new LogKeeper(client);
    this.#log = log;
  }

  uri(): string {
    return `the snapshot of ${this.#endpoints.join(",")}`;
  }

  /** Size of the snapshot, in bytes. */
  async size(signal: AbortSignal): Promise<number> {
    this.#chosen = await this.#chooseMember(signal);
    return this.#chosen.sizeBytes;
  }

  async *get(_key: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, undefined> {
    const member = this.#chosen ?? (await this.#chooseMember(signal));
    this.#chosen = null;
    try {
      for await (const piece of snapshotPieces(this.#client, member, signal)) {
        this.#keeper.onPiece(piece);
        yield piece.bytes;
      }
    } catch (thrown) {
      if (!signal.aborted) this.#failed.add(member.id);
      throw toTransferError(thrown);
    }
  }

  /** Runs `restore` again whenever a member fails to send its snapshot, as long as another one has the same data. */
  async tryMembers<Result>(restore: () => Promise<Result>): Promise<Result> {
    for (;;) {
      const failedBefore = this.#failed.size;
      try {
        return await restore();
      } catch (thrown) {
        if (this.#failed.size === failedBefore || this.#untried() === undefined) throw thrown;
        this.#log(`${toTransferError(thrown).message}; trying another member`);
      }
    }
  }

  #untried(): DetailedCandidate | undefined {
    return this.#sources.find(({ id }) => !this.#failed.has(id));
  }

  /** Has the cluster keep the log after the snapshot until the standby can have started. */
  async handOver(): Promise<void> {
    await this.#keeper.handOver(START_MS_MAX);
  }

  close(): void {
    this.#keeper[Symbol.dispose]();
    this.#client.close();
  }

  async #chooseMember(signal: AbortSignal): Promise<DetailedCandidate> {
    const wanted = { endpoints: this.#endpoints, clusterId: this.#clusterId, signal };
    // A second comparison could leave only a member that differs, because the others have failed since.
    const next = this.#failed.size === 0 ? undefined : this.#untried();
    if (next !== undefined) return next;
    const { sources, finding } = await chooseSource(this.#client, { kind: "seed", ...wanted });
    this.#log(finding);
    this.#sources = sources;
    return sources[0];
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
