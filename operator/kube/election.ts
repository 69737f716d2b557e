/**
 * Elects a leader with a Lease: only its holder reconciles. A lease has expired when this process has seen no change for its
 * duration. The times written into the lease are ignored, since clocks differ. A stalled process may keep working for a moment
 * after it has lost the lease, so every action of the operator has to be safe even if two operators perform it.
 */
import type { Logger, Random } from "../../src/base/ports.ts";
import { LEASE, apiVersion } from "./resources.ts";
import { type Time, sleep } from "../../src/process/time.ts";
import type { KubeApi, KubeObject } from "./api.ts";

/** `leaseMs` > `renewDeadlineMs` > `retryMs`. */
export interface LeaseTimes {
  /** How long other replicas wait after the last change of the lease. */
  readonly leaseMs: number;
  /** The leader stops when it could not renew the lease for this long. */
  readonly renewDeadlineMs: number;
  /** The pause between two attempts to acquire or renew the lease. */
  readonly retryMs: number;
}

export interface ElectorOptions {
  readonly api: KubeApi;
  readonly time: Time;
  readonly random: Random;
  readonly logger: Logger;
  readonly namespace: string;
  readonly name: string;
  /** Unique for each process, also after a restart. */
  readonly identity: string;
  readonly times: LeaseTimes;
  /** Called once, when this process becomes the leader. */
  readonly onLeading: () => void;
  /**
   * Called at most once, after `onLeading`, but not after `stop`. Another process may be leading by then, so work must end at
   * once.
   */
  readonly onLost: (reason: string) => void;
}

/** How long a shutdown tries to release the lease. If that fails, the lease expires by itself. */
const RELEASE_MS_MAX = 3_000;

export type Lease = KubeObject & {
  spec?: {
    holderIdentity?: string | null;
    leaseDurationSeconds?: number | null;
    acquireTime?: string | null;
    renewTime?: string | null;
    leaseTransitions?: number | null;
  };
};

/** The format of Kubernetes' MicroTime, which requires six decimals: 12:00:00.123Z becomes 12:00:00.123000Z. */
export function microTime(milliseconds: number): string {
  return new Date(milliseconds).toISOString().replace(/\.(\d{3})Z$/, ".$1000Z");
}

export class Elector {
  readonly #options: ElectorOptions;
  readonly #abort = new AbortController();
  #isLeader = false;
  #holder: string | null = null;
  /** The last seen version of the lease, and when this process first saw it. */
  #lastSeen: { readonly version: string; readonly firstSeenAt: number } | null = null;
  #loop: Promise<void> = Promise.resolve();

  constructor(options: ElectorOptions) {
    this.#options = options;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  /** The holder when the lease was last read: empty if the lease was released, and null before the first read. */
  get holder(): string | null {
    return this.#holder;
  }

  start(): void {
    this.#loop = this.#run();
  }

  /** Releases the lease, so that another replica need not wait for its expiry. Reconciles must have ended before. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#loop;
    if (!this.#isLeader) return;
    this.#isLeader = false;
    const timer = new AbortController();
    await Promise.race([this.#release(), sleep(this.#options.time, RELEASE_MS_MAX, timer.signal)]);
    timer.abort();
  }

  async #run(): Promise<void> {
    const { times, onLeading, onLost, logger, identity } = this.#options;
    const { signal } = this.#abort;
    while (!signal.aborted && !(await this.#attempt(times.renewDeadlineMs))) {
      await this.#pause();
    }
    if (signal.aborted) return;
    this.#isLeader = true;
    logger.info({ identity }, "became the leader");
    onLeading();
    const reason = await this.#renewUntilLost();
    if (reason === null) return;
    this.#isLeader = false;
    logger.error({ identity, reason }, "lost the leader election lease");
    onLost(reason);
  }

  /** Renews the lease. Resolves with null after `stop`, or with the reason why the lease is lost. */
  async #renewUntilLost(): Promise<string | null> {
    const { time, times } = this.#options;
    const { signal } = this.#abort;
    let renewedAt = time.now();
    for (;;) {
      await sleep(time, times.retryMs, signal);
      if (signal.aborted) return null;
      const leftMs = renewedAt + times.renewDeadlineMs - time.now();
      if (leftMs <= 0) return `could not renew it within ${times.renewDeadlineMs} ms`;
      const began = time.now();
      if (await this.#attempt(leftMs)) renewedAt = began;
      else if (this.#holder !== this.#options.identity)
        return `it belongs to ${this.#holder || "no process"} now`;
    }
  }

  /** Tries to acquire or renew the lease. Resolves with false if that fails or takes longer than `timeoutMs`. */
  async #attempt(timeoutMs: number): Promise<boolean> {
    const { time, logger } = this.#options;
    const timer = new AbortController();
    const doneOrStopped = AbortSignal.any([timer.signal, this.#abort.signal]);
    const deadline = sleep(time, timeoutMs, doneOrStopped).then(() => false);
    const attempt = this.#acquireOrRenew().catch((thrown: unknown) => {
      const reason = thrown instanceof Error ? thrown.message : String(thrown);
      logger.warn({ reason }, "could not acquire the lease, will retry");
      return false;
    });
    try {
      return await Promise.race([attempt, deadline]);
    } finally {
      timer.abort();
    }
  }

  async #acquireOrRenew(): Promise<boolean> {
    const { api, time, times, identity, namespace, name } = this.#options;
    const now = microTime(time.wall());
    const found = await api.get<Lease>(LEASE, { namespace, name });
    if (found === null) {
      const lease = this.#newLease({ acquireTime: now, renewTime: now, leaseTransitions: 0 });
      this.#observe(await api.create(LEASE, lease));
      return true;
    }
    this.#observe(found);
    const { spec = {} } = found;
    const isOurs = spec.holderIdentity === identity;
    if (!isOurs && !this.#canTakeOver(spec.holderIdentity ?? "")) return false;
    const next = {
      ...found,
      spec: {
        ...spec,
        holderIdentity: identity,
        leaseDurationSeconds: Math.ceil(times.leaseMs / 1000),
        renewTime: now,
        acquireTime: isOurs ? (spec.acquireTime ?? now) : now,
        leaseTransitions: (spec.leaseTransitions ?? 0) + (isOurs ? 0 : 1),
      },
    };
    // If another process was faster, this fails with a conflict, and the next attempt reads the new holder.
    this.#observe(await api.update<Lease>(LEASE, next));
    return true;
  }

  #observe({ metadata, spec }: Lease): void {
    const version = metadata.resourceVersion ?? "";
    if (this.#lastSeen?.version !== version)
      this.#lastSeen = { version, firstSeenAt: this.#options.time.now() };
    this.#holder = spec?.holderIdentity ?? "";
  }

  /** Whether this process may take the lease from `holder`. A lease without a holder was released, and can be taken at once. */
  #canTakeOver(holder: string): boolean {
    const { time, times } = this.#options;
    return (
      holder === "" ||
      (this.#lastSeen !== null && time.now() - this.#lastSeen.firstSeenAt >= times.leaseMs)
    );
  }

  #newLease(spec: NonNullable<Lease["spec"]>): Lease {
    const { identity, namespace, name, times } = this.#options;
    return {
      apiVersion: apiVersion(LEASE),
      kind: LEASE.kind,
      metadata: { name, namespace },
      spec: {
        holderIdentity: identity,
        leaseDurationSeconds: Math.ceil(times.leaseMs / 1000),
        ...spec,
      },
    };
  }

  async #release(): Promise<void> {
    const { api, namespace, name, identity, time, logger } = this.#options;
    try {
      const found = await api.get<Lease>(LEASE, { namespace, name });
      if (found?.spec?.holderIdentity !== identity) return;
      const spec = {
        ...found.spec,
        holderIdentity: "",
        leaseDurationSeconds: 1,
        renewTime: microTime(time.wall()),
      };
      await api.update<Lease>(LEASE, { ...found, spec });
    } catch (thrown) {
      logger.warn({ reason: String(thrown) }, "could not release the lease");
    }
  }

  /** Waits for `retryMs` plus up to 20%, so that waiting replicas do not all try at the same moment. */
  #pause(): Promise<void> {
    const { time, random, times } = this.#options;
    return sleep(time, times.retryMs * (1 + random.next() / 5), this.#abort.signal);
  }
}
