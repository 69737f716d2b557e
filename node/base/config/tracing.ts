/**
 * Reads the flags that say where a member sends the spans of its distributed traces. Earlier releases ignored these flags, so an
 * invalid value causes only a warning.
 */
import type { MemberFlags } from "./flags.ts";

export interface TracingConfig {
  /** `host:port`, or `unix://` and an absolute path. */
  readonly target: string;
  readonly usesTls: boolean;
  readonly serviceName: string;
  readonly instanceId: string;
  /** The share of the calls without a `traceparent` that are traced, 0 to 1. */
  readonly share: number;
}

const MILLION = 1_000_000;
const ADDRESS =
  /^(?<scheme>https?:\/\/|dns:\/\/\/)?(?<host>[\w.-]*|\[[\da-f:.]+\]):(?<port>\d+)\/?$/i;

/** Returns the settings for tracing, or null if tracing is off. */
export function readTracing(flags: MemberFlags, warnings: string[]): TracingConfig | null {
  if (flags["enable-distributed-tracing"] !== true) return null;
  const address = flags["distributed-tracing-address"] || "localhost:4317";
  const target = toGrpcTarget(address);
  if (target === null) {
    warnings.push(`tracing is off: --distributed-tracing-address=${address} must be host:port`);
    return null;
  }
  // The sampling rate counts the traced calls per million.
  const givenRate = flags["distributed-tracing-sampling-rate"] ?? 0;
  const rate = Math.min(Math.max(givenRate, 0), MILLION);
  if (rate !== givenRate) {
    warnings.push(
      `--distributed-tracing-sampling-rate=${givenRate} is not between 0 and ${MILLION}: using ${rate}`,
    );
  }
  return {
    target,
    usesTls: /^https:\/\//i.test(address),
    serviceName: flags["distributed-tracing-service-name"] || "etcd",
    instanceId: flags["distributed-tracing-instance-id"] || flags.name,
    share: rate / MILLION,
  };
}

/** Converts an address to a gRPC target, or returns null if it is invalid. Accepts gRPC's usual forms, as etcd does, and URLs. */
function toGrpcTarget(address: string): string | null {
  if (address.startsWith("unix:///")) return address;
  const { host, port } = ADDRESS.exec(address)?.groups ?? {};
  const target = `${host || "localhost"}:${port}`;
  return port !== undefined && URL.canParse(`http://${target}`) ? target : null;
}
