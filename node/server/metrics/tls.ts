/** Metrics `quorate_tls_…`. */
import type { Registry } from "prom-client";
import { exposeLabeled, type Sample } from "../../../src/process/metrics.ts";
import type { Credentials, MemberTls } from "../../base/tls/credentials.ts";

export function exposeTls(registry: Registry, { client, peer }: MemberTls): void {
  const sides = [client, peer];
  exposeLabeled(
    registry,
    "gauge",
    "quorate_tls_certificate_expiry_seconds",
    "Seconds until a certificate expires; negative after that. The label is the flag that names its file.",
    ["use"],
    () => sides.flatMap((side) => expiries(side, Date.now())),
  );
  exposeLabeled(
    registry,
    "gauge",
    "quorate_tls_plaintext_connections",
    "Open plaintext connections to URLs with TLS, which --client-allow-plaintext and --peer-allow-plaintext permit.",
    ["side"],
    () => sides.map((each): Sample => [{ side: each.settings.side }, each.plaintext.open]),
  );
  const counter = (name: string, help: string, read: (credentials: Credentials) => number): void =>
    exposeLabeled(registry, "counter", name, help, ["side"], () =>
      sides.map((each): Sample => [{ side: each.settings.side }, read(each)]),
    );
  counter(
    "quorate_tls_rejected_connections_total",
    "Failed TLS handshakes and rejected certificates.",
    ({ rejectedConnections }) => rejectedConnections,
  );
  counter(
    "quorate_tls_plaintext_accepted_total",
    "Accepted plaintext connections to URLs with TLS.",
    ({ plaintext }) => plaintext.accepted,
  );
  counter(
    "quorate_tls_reloads_total",
    "Reloads of changed certificate files.",
    ({ reloads }) => reloads,
  );
  counter(
    "quorate_tls_reload_failures_total",
    "Failed reloads of changed certificate files. The old ones stay in use.",
    ({ failures }) => failures,
  );
}

function expiries({ material }: Credentials, nowMs: number): Sample[] {
  return material.loaded.map(({ use, notAfter }) => [{ use }, (notAfter.getTime() - nowMs) / 1000]);
}
