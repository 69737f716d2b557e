/**
 * Builds a member in three layers, and starts and stops it:
 * 1. The replica keeps the log and the store in step with its peers.
 * 2. The services are built on the replica, and serve clients.
 * 3. The observers subscribe to the events of both, and nothing below knows of them.
 *
 * A layer only connects parts, and gives each one the few others that it uses. The decisions are made in the parts.
 */
import type { GrpcServer } from "../../../src/grpc/server.ts";
import type { Replica, ReplicaOptions } from "../../replica/consensus/replica.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { Opened } from "../boot/open-member.ts";
import type { ServiceContexts } from "../rpc/rpcs.ts";
import { HeartbeatClock } from "./heartbeat-clock.ts";
import { ObserverLayer } from "./observer-layer.ts";
import type { Part } from "./part.ts";
import { ReplicaLayer } from "./replica-layer.ts";
import { ServiceLayer } from "./service-layer.ts";

const SECOND_MS = 1_000;

export interface MemberOptions extends ReplicaOptions {
  readonly opened: Opened;
  readonly authenticator: Authenticator;
  /** The member was removed from the cluster, or cannot continue. The process should end. */
  readonly onEnd: (reason: string) => void;
}

export class Member {
  readonly replica: Replica;
  /** The parts that keep the replica sound. */
  readonly upkeep: ReplicaLayer;
  readonly services: ServiceLayer;
  readonly observers: ObserverLayer;
  /** What the handlers of each gRPC service get. */
  readonly contexts: ServiceContexts;
  readonly heartbeats: HeartbeatClock;
  readonly #parts: readonly Part[];

  constructor(options: MemberOptions) {
    const { opened } = options;
    this.upkeep = new ReplicaLayer(options, opened, () => this.services.states);
    this.replica = this.upkeep.replica;
    this.services = new ServiceLayer(this.upkeep, options.authenticator, options.onFatal);
    this.observers = new ObserverLayer(this.upkeep, this.services, opened);
    this.contexts = { ...this.services.contexts, reports: this.observers.reportContext };
    this.heartbeats = new HeartbeatClock(options.config.heartbeatMs);
    // The observers come before what they observe, so that they miss neither its start nor its end.
    this.#parts = [
      { close: () => this.#closeData(opened) },
      ...this.observers.parts,
      ...this.upkeep.parts,
      ...this.services.parts,
      { start: () => this.#startClock(), stop: () => this.heartbeats.stop() },
    ];
  }

  /** `clients`, the gRPC server for clients, is flushed after each cycle of the Raft loop, so that replies leave at once. */
  start(clients: Pick<GrpcServer, "flush">): void {
    this.services.clients = clients;
    for (const part of this.#parts) part.start?.();
  }

  /** Fails all pending requests, and closes the log and the store. */
  async stop(): Promise<void> {
    const parts = this.#parts.toReversed();
    for (const part of parts) part.stop?.();
    for (const part of parts) if (part.close !== undefined) await part.close();
  }

  #startClock(): void {
    this.heartbeats.start((heartbeat) => {
      for (const part of this.#parts) part.onHeartbeat?.(heartbeat);
    });
    this.heartbeats.every(SECOND_MS, () => {
      for (const part of this.#parts) part.onSecond?.(performance.now());
    });
  }

  async #closeData({ lastRun, unlock }: Opened): Promise<void> {
    await this.replica.wal.close();
    await this.replica.machine.close();
    lastRun.onShutdown();
    await unlock();
  }
}
