/** Wraps `node/server/serve.ts`: the services of a simulated member also answer the calls of `calls.ts`. */
import { machine } from "simulated:machine";
import type { Config } from "../../../../../node/base/config/config.ts";
import { HealthService } from "../../../../../node/server/rpc/handlers/health.ts";
import { LocalCalls } from "../../../../../node/server/rpc/local-call.ts";
import { buildPeerRouter } from "../../../../../node/server/rpc/peers/peer-service.ts";
import { buildRouter } from "../../../../../node/server/rpc/router.ts";
import { StreamWatchdog } from "../../../../../node/server/rpc/routing/stream-watchdog.ts";
import {
  type Running,
  serve as serveMember,
  type ServeOptions,
} from "../../../../../node/server/serve.ts";
import type { Router } from "../../../../../src/grpc/service.ts";
import { serveCalls } from "../calls.ts";

/** Small, since each member of each run creates some. */
const SEGMENT_BYTES = 256 * 1024;
/** Short, so that the members compare their data in every run. */
const COMPARE_MS = 3_000;

export async function serve(options: ServeOptions): Promise<Running> {
  const { integrity } = options.config;
  const config: Config = {
    ...options.config,
    walSegmentBytes: SEGMENT_BYTES,
    integrity: { ...integrity, compareMs: Math.min(integrity.compareMs, COMPARE_MS) },
  };
  const running = await serveMember({ ...options, config });
  const { contexts, replica, services, upkeep } = running.member;
  machine.log(`runs as member ${replica.identity.memberId}`);
  // `Status` tells a client the same, but not for every moment.
  const knowsLeader = (): boolean => replica.leader() !== 0n;
  machine.process.onServing?.(replica.identity.memberId, knowsLeader);
  const onError = (error: unknown): void => options.onFatal(error);
  const answer = (urls: Config["listenClientUrls"], router: Router): void => {
    const calls = new LocalCalls({ router, observer: null, onError });
    for (const { port } of urls) serveCalls(machine, Number(port), calls);
  };
  const clients = buildRouter(
    contexts,
    services.routing,
    new StreamWatchdog(),
    onError,
    new HealthService(),
  );
  answer(config.listenClientUrls, clients);
  answer(config.listenPeerUrls, buildPeerRouter(contexts, upkeep.snapshots.inbox, clients));
  return running;
}
