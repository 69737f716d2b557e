/**
 * Runs one connection to the source. Only the leader has such a connection (source-reader.ts). The connection reads the source's
 * changes, measures how far this cluster is behind, and compares the data of both clusters. It also looks for a freeze.
 *
 * A position in the source is a revision if the source is etcd, and a log index if it is Quorate.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { FollowAction, storedFollow } from "../../../src/api/gen/command.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { Client } from "../../../src/client/client.ts";
import { openWithPasswordFile } from "../../../src/client/passwords.ts";
import type { FollowConfig } from "../../base/config/follow.ts";
import { linearize } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { withMachineAuthorities } from "../../../src/client/machine-authorities.ts";
import { compareHashes, type Comparison, differentRevisions } from "./compare-hashes.ts";
import { clearAbandonedFreeze, findFreeze } from "./freeze.ts";
import { Pipeline } from "./pipeline.ts";
import { proposeChange } from "./propose-change.ts";
import { repeat, runTogether, unlessAborted } from "./run-together.ts";
import { SharedAnswers } from "./shared-answers.ts";
import { OtherHistoryError, type Source } from "./source.ts";
import { EtcdSource } from "./source-etcd.ts";
import { QuorateSource } from "./source-quorate.ts";
import type { Staleness } from "./staleness.ts";

/** The connection fails if no member of the source answers within this time. */
const TIMEOUT_MS = 5_000;
const SAMPLE_EVERY_MS = 1_000;
const LOOK_FOR_FREEZES_EVERY_MS = 10_000;
/** The pause after a comparison, by its result. `unfit` means that the clusters could not be compared. */
const COMPARE_AGAIN_MS = { equal: 600_000, different: 60_000, unfit: 10_000 } as const;

export interface ConnectionOptions {
  readonly context: Replica;
  readonly staleness: Staleness;
  /** Called once the source has begun to send the changes that this cluster needs next. */
  readonly onReading: () => void;
  readonly onCompared: (comparison: Comparison) => void;
  /** `id` is the alarm by which another cluster has frozen the source; null if it is not frozen. */
  readonly onFreeze: (id: bigint | null) => void;
}

export class Connection {
  readonly client: Client;
  readonly source: Source;
  /** Proposes the source's changes to this cluster's log. */
  readonly log: Pipeline;
  readonly #options: ConnectionOptions;
  /** Requests for the source's position. The linearizable reads of all members share these requests. */
  readonly #positionRequests: SharedAnswers<number> = new SharedAnswers(() =>
    this.source.position(AbortSignal.timeout(TIMEOUT_MS)),
  );
  /** Requests for the alarm that has frozen the source, which are shared in the same way. */
  readonly #freezeRequests: SharedAnswers<bigint | null> = new SharedAnswers(() =>
    findFreeze(this.#options.context, this.client, AbortSignal.timeout(TIMEOUT_MS)),
  );

  /** Connects to --follow-endpoints, and checks that the cluster there is the one that this cluster follows. */
  static async open(options: ConnectionOptions, signal: AbortSignal): Promise<Connection> {
    const { context } = options;
    await unlessAborted(signal, linearize(context)); // an earlier leader may have proposed what is not applied here yet
    const client = await connectToOtherCluster(context.config.follow, signal);
    try {
      await verifySource(context, client, signal);
      await clearAbandonedFreeze(context, client, signal);
      return new Connection(options, client);
    } catch (error) {
      client.close();
      throw error;
    }
  }

  private constructor(options: ConnectionOptions, client: Client) {
    this.#options = options;
    this.client = client;
    this.log = new Pipeline(options.context, options.onReading);
    const { context } = options;
    this.source = context.machine.following.followsEtcd
      ? new EtcdSource(context, client)
      : new QuorateSource(context, client);
  }

  /** Resolves once the signal is aborted; rejects if anything fails. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, (stopSignal) => {
        // Closing the pipeline ends everything that waits for commands to be applied.
        stopSignal.addEventListener("abort", () => this.log.close(), { once: true });
        if (stopSignal.aborted) this.log.close();
        return [
          this.source.read(this.log, stopSignal),
          this.log.failed,
          repeat(SAMPLE_EVERY_MS, stopSignal, () => this.#samplePosition(stopSignal)),
          repeat(LOOK_FOR_FREEZES_EVERY_MS, stopSignal, () => this.#lookForFreezes(stopSignal)),
          this.#compareRegularly(stopSignal),
        ];
      });
    } catch (error) {
      if (error instanceof OtherHistoryError) await this.#recordDivergence(error.message, signal);
      throw error;
    } finally {
      this.client.close();
    }
  }

  /**
   * Records in the log that the source has another history: it was emptied or restored, and lacks changes that this cluster has.
   * This must be stored, because once the source has passed this cluster's position again, the source's writes would look like a
   * continuation.
   */
  async #recordDivergence(reason: string, signal: AbortSignal): Promise<void> {
    const { context } = this.#options;
    await verifySource(context, this.client, signal); // the client may have reconnected to an unrelated cluster
    await proposeChange(context, { action: FollowAction.diverge, reason });
  }

  /**
   * Like `awaitSourcePosition`, but also checks whether another cluster has frozen the source. Returns false if so, because that
   * cluster may have newer data.
   */
  async catchUp(signal: AbortSignal): Promise<boolean> {
    const { context, onFreeze } = this.#options;
    // Only etcd must be asked for its alarms. The alarms of a Quorate cluster arrive with its log.
    const { followsEtcd } = context.machine.following;
    const askingEtcd = followsEtcd ? unlessAborted(signal, this.#freezeRequests.get()) : null;
    const [freezeInEtcd] = await Promise.all([askingEtcd, this.awaitSourcePosition(signal)]);
    // The ID of the alarm with which another cluster has frozen the source, or null if there is none.
    const rival = freezeInEtcd ?? context.machine.following.rivalFreezeId;
    onFreeze(rival);
    return rival === null;
  }

  /** Resolves once everything is applied here that the source had acknowledged when this was called. */
  async awaitSourcePosition(signal: AbortSignal): Promise<void> {
    const position = await unlessAborted(signal, this.#positionRequests.get());
    await unlessAborted(
      signal,
      this.log.until(() => this.source.applied >= position),
    );
  }

  /** Returns whether this cluster applies, within `withinMs`, everything that the source had before the call. */
  async isUpToDate(withinMs: number): Promise<boolean> {
    const limit = AbortSignal.timeout(withinMs);
    try {
      const position = await this.#samplePosition(limit);
      await unlessAborted(
        limit,
        this.log.until(() => this.source.applied >= position),
      );
      return true;
    } catch (error) {
      if (limit.aborted) return false;
      throw error;
    }
  }

  /** Compares the data of both clusters now. Rejects only if the signal is aborted. */
  async compare(signal: AbortSignal): Promise<Comparison> {
    let comparison: Comparison;
    try {
      comparison =
        (await this.#findMissingRevisions(signal)) ??
        (await compareHashes(this.#options.context, this.client, signal));
    } catch (error) {
      signal.throwIfAborted();
      comparison = { kind: "unfit", reason: QuorateError.from(error).message };
    }
    this.#options.onCompared(comparison);
    return comparison;
  }

  /**
   * Returns a difference if this cluster has caught up, but has a lower revision than the source; otherwise null. Hashes are
   * compared at this cluster's revision, so they would not reveal that only the newest writes are missing.
   */
  async #findMissingRevisions(signal: AbortSignal): Promise<Comparison | null> {
    const sourceRevision = this.source.revision;
    await this.awaitSourcePosition(signal);
    const ownRevision = this.#options.context.machine.store.revision;
    return ownRevision < sourceRevision ? differentRevisions(ownRevision, sourceRevision) : null;
  }

  /**
   * Returns the source's position, and records it with the time of the request. Once this cluster has applied that position, its
   * data is known to be at least as new as that time.
   */
  async #samplePosition(signal: AbortSignal): Promise<number> {
    const askedAtMs = performance.now();
    const position = await this.source.position(signal);
    this.#options.staleness.add({ position, askedAtMs });
    return position;
  }

  async #lookForFreezes(signal: AbortSignal): Promise<void> {
    this.#options.onFreeze(await findFreeze(this.#options.context, this.client, signal));
  }

  async #compareRegularly(signal: AbortSignal): Promise<void> {
    for (;;) {
      const position = await this.source.position(signal);
      await this.log.until(() => this.source.applied >= position);
      const { kind } = await this.compare(signal);
      await sleep(COMPARE_AGAIN_MS[kind], null, { signal });
    }
  }
}

/** Rejects if the client has reached another cluster than the source. At the first contact, stores the source's cluster ID. */
async function verifySource(replica: Replica, client: Client, signal: AbortSignal): Promise<void> {
  const { header } = await client.maintenance.status({ signal });
  const found = header?.clusterId ?? 0n;
  const { clusterId } = replica.machine.following.record;
  if (clusterId === 0n) {
    const begin = storedFollow({ clusterId: found });
    await proposeChange(replica, { action: FollowAction.identify, begin });
  } else if (clusterId !== found) {
    throw new QuorateError(
      "configuration",
      `--follow-endpoints points to the cluster ${found.toString(16)}, but this one follows ${clusterId.toString(16)}`,
    );
  }
}

/** Returns a client of the cluster at --follow-endpoints. Rejects with "configuration" if that flag is not set. */
export async function connectToOtherCluster(
  { endpoints, tls, user }: FollowConfig,
  signal?: AbortSignal,
): Promise<Client> {
  if (endpoints.length === 0) {
    throw new QuorateError(
      "configuration",
      "the leader of this cluster does not know where the other one is: add --follow-endpoints to all members",
    );
  }
  const options = withMachineAuthorities({
    endpoints,
    tls: tls ?? undefined,
    timeoutMs: TIMEOUT_MS,
  });
  if (user === null) return new Client(options);
  const { name, passwordFile } = user;
  const build = (password: string): Client => new Client({ ...options, user: { name, password } });
  const where = `--follow-password-file=${passwordFile}`;
  return await openWithPasswordFile(passwordFile, where, build, signal);
}
