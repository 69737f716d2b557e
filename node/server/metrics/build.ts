/** Builds all metrics of a member: those of etcd, so that its dashboards and alerts work unchanged, and those of Quorate. */
import type { Registry } from "prom-client";
import type { GrpcServer } from "../../../src/grpc/server.ts";
import type { CallStats } from "../../base/stats/grpc-calls.ts";
import type { Member } from "../member/member.ts";
import { exposeAbsent } from "./absent.ts";
import { exposeCalls } from "./grpc-calls.ts";
import { exposeAuth } from "./auth.ts";
import { exposeDisk } from "./disk.ts";
import { exposeFollow } from "./follow.ts";
import { exposeIntegrity } from "./integrity.ts";
import { exposeLeases } from "./leases.ts";
import { exposeNetwork } from "./network.ts";
import { exposeQuorate } from "./quorate.ts";
import { exposeProcess } from "./process.ts";
import { MemberRegistry } from "./scrapes.ts";
import { exposeServer } from "./server.ts";
import { exposeStore } from "./store.ts";
import type { SlowRequests } from "../../base/stats/slow-requests.ts";
import { exposeTls } from "./tls.ts";
import { exposeUsage } from "./usage.ts";
import type { MemberTls } from "../../base/tls/credentials.ts";

export interface MetricsParts {
  readonly member: Member;
  readonly calls: CallStats;
  /** The server that clients connect to. */
  readonly clients: GrpcServer;
  readonly slow: SlowRequests;
  readonly tls: MemberTls;
}

export function buildMetrics(parts: MetricsParts): Registry {
  const registry = new MemberRegistry();
  exposeServer(registry, parts.member);
  exposeStore(registry, parts.member);
  exposeDisk(registry, parts.member);
  exposeCalls(registry, parts);
  exposeNetwork(registry, parts.member);
  exposeQuorate(registry, parts);
  exposeIntegrity(registry, parts.member.integrity, parts.member.diskIdentity);
  exposeLeases(registry, parts.member);
  exposeAuth(registry, parts.member);
  exposeUsage(registry, parts.member);
  exposeFollow(registry, parts.member);
  exposeTls(registry, parts.tls);
  exposeProcess(registry);
  exposeAbsent(registry); // constant zeros, for the parts of etcd that Quorate does not have
  return registry;
}
