/**
 * Implements `follow check`, which tests whether a new Quorate cluster can follow the cluster at --endpoints, as a standby or for
 * a live migration. The new cluster would start from a snapshot, and then copy all later changes. The check changes nothing.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { durationText } from "../../../src/base/time-text.ts";
import { AlarmType, type Client, CompactedError } from "../../../src/client/client.ts";
import { nullIfUnimplemented } from "../../../src/client/error.ts";
import { isFreeze } from "../../../src/api/freeze-alarm.ts";
import type { StatusResponse } from "../../../src/api/gen/maintenance.ts";
import { sizeText } from "../base/size-text.ts";
import type { Context } from "./context.ts";
import { Exit } from "./exit.ts";
import { checkCertificates } from "./follow-certificates.ts";
import { tlsOf } from "./globals.ts";

/** The oldest etcd version that can be followed. */
const OLDEST_VERSION = { major: 3, minor: 4 } as const;
/** The database size up to which a member takes writes by default. */
const QUOTA_DEFAULT_BYTES = 2 * 1024 ** 3;
/** To estimate the duration of a snapshot, it is read until either this size or this time is reached. */
const SAMPLE_BYTES = 256 * 1024 * 1024;
const SAMPLE_MS = 3_000;
/**
 * Starting members from a snapshot passes over it this many times: to copy it, to verify it, and to write each member's store.
 */
const SNAPSHOT_PASSES = 3;
/** The estimated time for the user to run the commands of the restore, and for the members to start. */
const RESTORE_OVERHEAD_MS = 30_000;
/** The cluster's rate of writes is measured for at least this long. */
const RATE_SAMPLE_MS = 2_000;
/** A kube-apiserver records its compactions under this key. */
const KUBERNETES_COMPACTION_KEY = "compact_rev_key";
/** By default, a kube-apiserver compacts everything older than this. */
const KUBERNETES_HISTORY_MS = 300_000;

/** One line of the output. */
interface Finding {
  readonly name: string;
  readonly text: string;
  /** Null if nothing is wrong. */
  readonly problem: string | null;
}

export async function check(ctl: Context): Promise<number> {
  const client = await ctl.client();
  const endpoints = await ctl.endpoints();
  const statuses = await Promise.all(
    endpoints.map((endpoint) => client.maintenance.status({ endpoint })),
  );
  const findings = [
    checkVersions(statuses),
    describeSize(statuses),
    await checkAlarms(client),
    await describeContent(client),
    await describeUsers(client),
    ...(await checkTls(ctl, client, endpoints)),
    await checkHistory(client, endpoints[0] ?? ""),
  ];
  const problems = findings.flatMap(({ problem }) => problem ?? []);
  ctl.show({
    simple: () =>
      [
        ...findings.map(({ name, text }) => `${name.padEnd(10)}${text}\n`),
        ...problems.map((problem) => `Problem: ${problem}\n`),
        problems.length === 0 ? "This cluster can be followed.\n" : "",
      ].join(""),
    json: () =>
      JSON.stringify({
        ...Object.fromEntries(findings.map(({ name, text }) => [name, text])),
        problems,
      }),
  });
  return problems.length === 0 ? Exit.success : Exit.error;
}

function checkVersions(statuses: readonly StatusResponse[]): Finding {
  const versions = [...new Set(statuses.map(({ version }) => version))];
  const tooOld = versions.find((version) => {
    const [major = 0, minor = 0] = version.split(".").map(Number);
    return (
      major < OLDEST_VERSION.major ||
      (major === OLDEST_VERSION.major && minor < OLDEST_VERSION.minor)
    );
  });
  const clusters = new Set(statuses.map(({ header }) => header?.clusterId));
  let problem: string | null = null;
  if (clusters.size > 1)
    problem = "the endpoints belong to different clusters: name the members of one";
  else if (tooOld !== undefined)
    problem = `version ${tooOld} is older than ${OLDEST_VERSION.major}.${OLDEST_VERSION.minor}: upgrade that cluster first`;
  return { name: "version", text: versions.join(", "), problem };
}

/** Notes the quota that the new members need: that of this cluster, and room for twice its data. */
function describeSize(statuses: readonly StatusResponse[]): Finding {
  const bytes = Math.max(...statuses.map(({ dbSizeInUse, dbSize }) => dbSizeInUse || dbSize));
  // etcd reports its quota only from 3.6 on.
  const quotaBytes = Math.max(2 * bytes, ...statuses.map(({ dbSizeQuota }) => dbSizeQuota));
  const note =
    quotaBytes > QUOTA_DEFAULT_BYTES
      ? `; start the new members with --quota-backend-bytes=${quotaBytes}`
      : "";
  return { name: "size", text: sizeText(bytes) + note, problem: null };
}

async function checkAlarms(client: Client): Promise<Finding> {
  const alarms = await client.maintenance.alarms();
  const names = alarms.map(({ alarm }) => (alarm === AlarmType.nospace ? "NOSPACE" : "CORRUPT"));
  let problem: string | null = null;
  if (alarms.some(isFreeze))
    problem = "that cluster was frozen, because another one has taken over from it";
  else if (names.length > 0) problem = "an alarm is raised: repair that cluster first";
  return { name: "alarms", text: names.length === 0 ? "none" : names.join(", "), problem };
}

async function describeContent(client: Client): Promise<Finding> {
  const { count, revision } = await client.kv.range({ prefix: "" }, { countOnly: true });
  const leases = await client.leases.list();
  const text = `${count} keys and ${leases.length} leases at revision ${revision}`;
  return { name: "content", text, problem: null };
}

async function describeUsers(client: Client): Promise<Finding> {
  const status = await client.auth.status().catch(nullIfUnimplemented);
  const text =
    status === null
      ? "etcd 3.4 does not report changes of users: do not change any until the switch"
      : `authentication is ${status.enabled ? "enabled" : "off"}`;
  return { name: "users", text, problem: null };
}

/** Checks the cluster's certificates. Returns one finding, or none for a cluster without TLS. */
async function checkTls(
  ctl: Context,
  client: Client,
  endpoints: readonly string[],
): Promise<Finding[]> {
  const members = await client.cluster.list();
  // A single member never uses its peer certificate.
  const peerUrls = members.length > 1 ? members.flatMap((each) => each.peerUrls.slice(0, 1)) : [];
  const checks = await checkCertificates(tlsOf(ctl.flags, endpoints) ?? {}, peerUrls);
  if (checks.length === 0) return [];
  const texts = checks.map(({ source, result, reason }) =>
    result === "not checked" ? `${source} ${result} (${reason})` : `${source} ${result}`,
  );
  const problems = checks.flatMap(({ source, result, reason }) =>
    result === "rejected" ? [`${source}: ${reason}`] : [],
  );
  const problem = problems.length === 0 ? null : problems.join("; ");
  return [{ name: "tls", text: texts.join(", "), problem }];
}

/**
 * Checks that the cluster keeps its history for long enough. The new cluster starts from a snapshot, and then follows from the
 * snapshot's revision, so that revision must not be compacted in the meantime.
 */
async function checkHistory(client: Client, endpoint: string): Promise<Finding> {
  // Two reads give the rate of writes. Any key would do, but this one also shows whether a kube-apiserver compacts the cluster.
  const firstRead = await client.kv.range(KUBERNETES_COMPACTION_KEY);
  const began = performance.now();
  const downloadMs = await estimateDownloadMs(client, endpoint);
  await sleep(Math.max(0, began + RATE_SAMPLE_MS - performance.now()));
  const { revision } = await client.kv.range(KUBERNETES_COMPACTION_KEY, { countOnly: true });
  const oldest = await oldestRevision(client, revision);
  const revisionsPerMs = (revision - firstRead.revision) / (performance.now() - began);
  // Estimates how far back the history reaches, from its length and the current rate of writes. No limit is known if the cluster
  // has never compacted, or if nothing is written.
  const historyMs =
    oldest === 1 || revisionsPerMs === 0 ? Infinity : (revision - oldest) / revisionsPerMs;
  const isKubernetes = firstRead.count > 0;
  const keptMs = isKubernetes ? Math.min(historyMs, KUBERNETES_HISTORY_MS) : historyMs;
  const keptText = Number.isFinite(keptMs)
    ? `the last ${wholeSecondsText(keptMs)}`
    : "everything so far";
  const neededMs = RESTORE_OVERHEAD_MS + downloadMs * SNAPSHOT_PASSES;
  const kubernetesAdvice = isKubernetes
    ? ", with a larger --etcd-compaction-interval of the kube-apiservers"
    : "";
  return {
    name: "history",
    text: `has ${keptText}; a snapshot takes about ${wholeSecondsText(downloadMs)}`,
    problem:
      neededMs < keptMs
        ? null
        : `starting members from a snapshot takes about ${wholeSecondsText(neededMs)}, and revisions are compacted sooner than that: compact less often${kubernetesAdvice}`,
  };
}

function wholeSecondsText(ms: number): string {
  return durationText(Math.ceil(ms / 1000) * 1000);
}

/** Estimates how many milliseconds the download of a snapshot takes, by reading its beginning. */
async function estimateDownloadMs(client: Client, endpoint: string): Promise<number> {
  const began = performance.now();
  let bytes = 0;
  for await (const piece of client.maintenance.snapshot({ endpoint })) {
    bytes += piece.bytes.length;
    const ms = performance.now() - began;
    if (bytes >= SAMPLE_BYTES || ms >= SAMPLE_MS)
      return (ms * (bytes + piece.remainingBytes)) / bytes;
  }
  return performance.now() - began;
}

/**
 * Returns the oldest revision that can be read, which is 1 before the first compaction. No call reports that revision, so a
 * binary search with reads finds it.
 */
async function oldestRevision(client: Client, newest: number): Promise<number> {
  let [compacted, readable] = [0, newest];
  while (readable - compacted > 1) {
    const revision = Math.floor((compacted + readable) / 2);
    try {
      await client.kv.range(KUBERNETES_COMPACTION_KEY, { revision, countOnly: true });
      readable = revision;
    } catch (thrown) {
      if (!(thrown instanceof CompactedError)) throw thrown;
      compacted = revision;
    }
  }
  return readable;
}
