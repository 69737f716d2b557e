/**
 * Reads `/metrics` for the doctor, which falls back on them if a member reports no vitals (Quorate's figures about its present
 * state). Such a member is etcd, or a member at which no user can log in.
 */
import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getSecure, type RequestOptions } from "node:https";
import { TLSSocket } from "node:tls";
import { dialHost } from "../../base/urls.ts";
import { hostAndPort, routeTo } from "../../client/route.ts";
import { checkHost, indicatedName, readPem, type TlsOptions } from "../../client/tls.ts";
import { printable } from "../report.ts";
import type { Link, Readings, Status } from "./evidence.ts";
import type { Position } from "./progress.ts";

const TIMEOUT_MS = 3_000;
/** etcd's metrics stay below 1 MiB even with `--metrics=extensive`. */
const TEXT_BYTES_MAX = 16 * 1024 * 1024;
/** The fewest WAL writes for a 99th percentile. With fewer, the slow writes during startup dominate it. */
const TAIL_WRITES_MIN = 200;
/** The fewest round trips for a median, for the same reason. */
const TRIPS_MIN = 30;

export interface Scrape {
  readonly text: string;
  readonly clock: Readings["clock"];
  /** The expiry of the certificate that the member has shown; null without TLS. */
  readonly notAfterUnixMs: number | null;
}

interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Fetches the metrics of an endpoint. Rejects with the reason why they cannot be read, in which "they" means the metrics. */
export async function scrape(
  endpoint: string,
  tls: TlsOptions | undefined,
  signal: AbortSignal | undefined,
): Promise<Scrape> {
  const { secure, proxy } = routeTo(endpoint, /* useHttpsProxy */ true);
  if (proxy !== null) throw new Error("they are not read through a proxy");
  const isSecure = secure ?? tls !== undefined;
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const options: RequestOptions = {
    ...addressOf(endpoint),
    ...(isSecure ? secureOptions(tls ?? {}) : {}),
    path: "/metrics",
    agent: false,
    signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
  };
  const askedMs = Date.now();
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (isSecure ? getSecure : getPlain)(options, resolve).on("error", reject);
    });
    const { socket, headers } = response;
    const leaf = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    const clock = clockOf(Date.parse(headers.date ?? ""), askedMs, Date.now());
    const notAfterUnixMs = leaf === undefined ? null : Date.parse(leaf.validTo);
    return { text: await textOf(response), clock, notAfterUnixMs };
  } catch (thrown) {
    throw timeout.aborted ? new Error("no answer in time") : thrown;
  }
}

function addressOf(endpoint: string): RequestOptions {
  const socketPath = /^unixs?:(?:\/\/)?(.+)$/.exec(endpoint)?.[1];
  if (socketPath !== undefined) return { socketPath };
  const found = hostAndPort(endpoint);
  if (found === null) throw new Error("its address is not a URL");
  return { host: dialHost(found.host), port: found.port };
}

function secureOptions(tls: TlsOptions): RequestOptions {
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((pem) => readPem(pem) ?? undefined);
  const rejectUnauthorized = tls.insecureSkipVerify !== true;
  const options = { ca, cert, key, rejectUnauthorized, allowPartialTrustChain: true };
  const [name] = [tls.serverName ?? []].flat();
  if (name === undefined) return { ...options, checkServerIdentity: checkHost };
  return {
    ...options,
    servername: indicatedName(name),
    checkServerIdentity: (_host, shown) => checkHost(name, shown),
  };
}

/** Estimates the member's clock from the header `Date`, which is rounded down to a second. */
function clockOf(dateMs: number, askedMs: number, answeredMs: number): Readings["clock"] {
  if (Number.isNaN(dateMs)) return null;
  const halfSecondMs = 500;
  return {
    aheadMs: dateMs + halfSecondMs - (askedMs + answeredMs) / 2,
    errorMs: halfSecondMs + (answeredMs - askedMs) / 2,
  };
}

async function textOf(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const part of response.setEncoding("utf8")) {
    text += String(part);
    if (text.length > TEXT_BYTES_MAX) throw new Error("they are too large");
  }
  if (response.statusCode !== 200) throw new Error(`HTTP status ${response.statusCode}`);
  if (samplesOf(text, "etcd_server_has_leader").length === 0)
    throw new Error("they are not those of a member");
  return text;
}

/** The member's ID in hexadecimal. */
export function memberIdOf({ text }: Scrape): string {
  return samplesOf(text, "etcd_server_id")[0]?.labels["server_id"] ?? "";
}

export function statusOf({ text }: Scrape): Status {
  return {
    version: samplesOf(text, "etcd_server_version")[0]?.labels["server_version"] ?? "",
    hasLeader: valueOf(text, "etcd_server_has_leader") === 1,
    isLeader: valueOf(text, "etcd_server_is_leader") === 1,
    appliedIndex: valueOf(text, "etcd_server_proposals_applied_total"),
    storeBytes: valueOf(text, "etcd_mvcc_db_total_size_in_bytes"),
    usedBytes: valueOf(text, "etcd_mvcc_db_total_size_in_use_in_bytes"),
    quotaBytes: Math.max(0, valueOf(text, "etcd_server_quota_backend_bytes")),
  };
}

export function positionOf({ text }: Scrape): Position {
  return {
    committedIndex: valueOf(text, "etcd_server_proposals_committed_total"),
    appliedIndex: valueOf(text, "etcd_server_proposals_applied_total"),
    revision: valueOf(text, "etcd_debugging_mvcc_current_revision"),
  };
}

/**
 * Extracts the readings. `names` maps the current members' hexadecimal IDs to their names. It selects the peers, because metrics
 * go on naming members that were removed.
 */
export function readingsOf(scraped: Scrape, names: ReadonlyMap<string, string>): Readings {
  const { text, clock, notAfterUnixMs } = scraped;
  const trips = samplesOf(text, "etcd_network_peer_round_trip_time_seconds_bucket");
  const active = samplesOf(text, "etcd_network_active_peers");
  const peers = [...names].filter(([id]) => id !== memberIdOf(scraped));
  const links = peers.map(([id, peer]): Link => {
    const tripsToPeer = trips.filter(({ labels }) => labels["To"] === id);
    const isConnected = active.some(({ labels, value }) => labels["Remote"] === id && value > 0);
    return {
      peer,
      isConnected,
      stateMs: null,
      roundTripMs: quantileMs(tripsToPeer, 0.5, TRIPS_MIN),
    };
  });
  const writes = samplesOf(text, "etcd_disk_wal_fsync_duration_seconds_bucket");
  return {
    clock,
    links,
    certificates: notAfterUnixMs === null ? [] : [{ use: "cert-file", notAfterUnixMs }],
    isDiskFull: valueOf(text, "quorate_log_full") === 1,
    usualWrite: { ms: quantileMs(writes, 0.5, 1) ?? 0, samples: writes.at(-1)?.value ?? 0 },
    totals: {
      startedUnixMs: Math.round(1000 * valueOf(text, "process_start_time_seconds")),
      // The first leader counts too.
      leaderChanges: Math.max(0, valueOf(text, "etcd_server_leader_changes_seen_total") - 1),
      walWriteMs: quantileMs(writes, 0.99, TAIL_WRITES_MIN) ?? 0,
    },
  };
}

/**
 * Returns the lower bound of the bucket that contains the quantile; null with fewer than `countMin` observations. The buckets are
 * cumulative, so the last one has the number of all observations.
 */
function quantileMs(buckets: readonly Sample[], quantile: number, countMin: number): number | null {
  const count = buckets.at(-1)?.value ?? 0;
  const below = buckets.findLast(({ value }) => value < quantile * count);
  return count < countMin ? null : 1000 * (Number(below?.labels["le"]) || 0);
}

/** 0 if the metric is missing. */
function valueOf(text: string, name: string): number {
  return samplesOf(text, name)[0]?.value ?? 0;
}

function samplesOf(text: string, name: string): Sample[] {
  const lines = text.matchAll(new RegExp(String.raw`^${name}(?:\{(.{0,500})\})? (\S+)$`, "gm"));
  return [...lines].map(([, labels = "", value]) => {
    const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)];
    return {
      labels: Object.fromEntries(pairs.map(([, key = "", label = ""]) => [key, printable(label)])),
      value: Number.isFinite(Number(value)) ? Number(value) : 0,
    };
  });
}
