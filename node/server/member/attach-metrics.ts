/** Builds all metrics of a member: those of etcd, so that its dashboards and alerts work unchanged, and those of Quorate. */
import type { Registry } from "prom-client";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import type { CallStats } from "../../base/stats/grpc-calls.ts";
import type { Member } from "./member.ts";
import { exposeAbsent } from "../metrics/absent.ts";
import { exposeCalls } from "../metrics/grpc-calls.ts";
import { exposeAuth } from "../metrics/auth.ts";
import { exposeDisk } from "../metrics/disk.ts";
import { exposeFollow } from "../metrics/follow.ts";
import { exposeIntegrity } from "../metrics/integrity.ts";
import { exposeLeases } from "../metrics/leases.ts";
import { exposeNetwork } from "../metrics/network.ts";
import { exposeQuorate } from "../metrics/quorate.ts";
import { exposeProcess } from "../metrics/process.ts";
import { MemberRegistry } from "../metrics/scrapes.ts";
import { exposeServer } from "../metrics/server.ts";
import { exposeStore } from "../metrics/store.ts";
import type { SlowRequests } from "../../base/stats/slow-requests.ts";
import { exposeTls } from "../metrics/tls.ts";
import { exposeUsage } from "../metrics/usage.ts";
import type { MemberTls } from "../../base/tls/credentials.ts";

/** What the listeners count. */
export interface ListenerCounts {
  readonly calls: CallStats;
  /** The server that clients connect to. */
  readonly clients: GrpcServer;
  readonly slow: SlowRequests;
  readonly tls: MemberTls;
}

/** Attaches the metrics to a member. Each group gets the parts whose counters it reads when it is scraped. */
export function buildMetrics(
  { replica, upkeep, services, observers }: Member,
  { calls, clients, slow, tls }: ListenerCounts,
): Registry {
  const { diskIdentity, health, integrity, logReaders } = upkeep;
  const { forwarder, freshness, leases, memory, prefixLimits, routing, states, watch } = services;
  const { sourceReader, successor } = services;
  const registry = new MemberRegistry();
  exposeServer(registry, replica);
  exposeStore(registry, { replica, leases, watch });
  exposeDisk(registry, replica);
  exposeCalls(registry, { calls, clients });
  exposeNetwork(registry, replica);
  exposeQuorate(registry, {
    replica,
    clients,
    forwarder,
    health,
    logReaders,
    memory,
    routing,
    slow,
    states,
    watch,
  });
  exposeIntegrity(registry, integrity, diskIdentity);
  exposeLeases(registry, observers.holders);
  exposeAuth(registry, replica);
  exposeUsage(registry, { replica, prefixLimits, usage: observers.usage });
  exposeFollow(registry, { replica, freshness, sourceReader, successor });
  exposeTls(registry, tls);
  exposeProcess(registry);
  exposeAbsent(registry); // constant zeros, for the parts of etcd that Quorate does not have
  return registry;
}
