/** Metrics of authentication that etcd does not have. */
import type { Registry } from "prom-client";
import { expose } from "../../../src/process/metrics.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

export function exposeAuth(registry: Registry, replica: Replica): void {
  expose(
    registry,
    "gauge",
    "quorate_auth_tokens",
    "Simple tokens that this member keeps in memory. Each login adds one, until it is unused for --auth-token-ttl.",
    () => replica.machine.auth.tokens.size,
  );
}
