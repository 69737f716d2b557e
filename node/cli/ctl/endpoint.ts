/** `quorate ctl endpoint health`, `status`, and `hashkv`, which ask each endpoint separately and print as etcdctl does. */
import {
  AlarmType,
  type HashKVResponse,
  type StatusResponse,
} from "../../../src/api/gen/maintenance.ts";
import { KV, Maintenance } from "../../../src/api/gen/methods.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import { durationText } from "../../../src/base/time-text.ts";
import { type Client, ClientError } from "../../../src/client/client.ts";
import { toRangeRequest } from "../../../src/client/op.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command, headerFields } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import type { Format } from "./globals.ts";
import { messageJson, stringJson } from "./go-json.ts";
import { sizeText } from "../base/size-text.ts";
import { quote } from "./go-text.ts";

const ENDPOINT_FORMATS: readonly Format[] = ["simple", "fields", "json", "table"];

export const CLUSTER_FLAG = {
  cluster: flag.boolean(
    false,
    "use the client URLs that the members advertise instead of --endpoints",
  ),
};

/** Returns the endpoints to call: those of --endpoints, or with --cluster, the client URLs of all members. */
export async function endpointsOf(ctl: Context<typeof CLUSTER_FLAG>): Promise<string[]> {
  if (!ctl.flags.cluster) return await ctl.endpoints();
  try {
    const client = await ctl.client();
    // If the endpoints use TLS, a login must not be sent to a URL without TLS. Without a login there is nothing to disclose, so
    // every URL is used, as in etcdctl.
    const hasLogin = ctl.flags.user !== "" || ctl.flags["auth-jwt-token"] !== "";
    return (await client.cluster.list()).flatMap(({ name, clientUrls }) => {
      const urls = hasLogin ? client.usableUrls(clientUrls) : clientUrls;
      if (urls.length === 0 && clientUrls.length > 0)
        throw new Error(
          `${quote(name)} advertises no URL with TLS, which the login needs: use --endpoints instead of --cluster`,
        );
      return urls;
    });
  } catch (thrown) {
    const why = `failed to fetch endpoints from etcd cluster member list: ${messageOf(thrown)}`;
    throw new CtlError(Exit.error, why);
  }
}

interface Health {
  readonly endpoint: string;
  readonly took: string;
  /** Empty if the member is healthy. */
  readonly error: string;
}

async function healthOf(ctl: Context, endpoint: string): Promise<Health> {
  const beganMs = performance.now();
  let error = "";
  let took = "";
  try {
    const client = await ctl.clientOf([endpoint]);
    try {
      await client.call(KV.range, toRangeRequest("health"), "read");
    } catch (thrown) {
      error = messageOf(thrown);
      // As in etcdctl, a member that denies the read is healthy, because it has processed the request.
      if (thrown instanceof ClientError && thrown.is("permissionDenied")) error = "";
    }
    took = durationText(performance.now() - beganMs);
    if (error === "") error = await alarmErrorText(client);
  } catch (thrown) {
    error = messageOf(thrown);
  }
  return { endpoint, took, error };
}

/** Returns an error text if an alarm is raised or the alarms cannot be listed, and otherwise an empty string. */
async function alarmErrorText(client: Client): Promise<string> {
  try {
    const alarms = await client.maintenance.alarms();
    if (alarms.length === 0) return "";
    return `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmName(alarm)} `).join("")}`;
  } catch {
    return "Unable to fetch the alarm list";
  }
}

function alarmName(alarm: number): string {
  if (alarm === AlarmType.nospace) return "NOSPACE";
  return alarm === AlarmType.corrupt ? "CORRUPT" : "UNKNOWN";
}

function healthFields({ endpoint, took, error }: Health): string {
  return `"Endpoint" : ${quote(endpoint)}\n"Health" : ${error === ""}\n"Took" : ${took}\n"Error" : ${error}\n\n`;
}

function healthJson({ endpoint, took, error }: Health): string {
  const why = error === "" ? "" : `,"error":${stringJson(error)}`;
  return `{"endpoint":${stringJson(endpoint)},"health":${error === ""},"took":${stringJson(took)}${why}}`;
}

/** Calls each endpoint separately, and prints a warning for each that fails. `error` is the last failure's message, or null. */
async function callEach<T>(
  ctl: Context<typeof CLUSTER_FLAG>,
  what: string,
  call: (client: Client) => Promise<T>,
): Promise<{ readonly results: [string, T][]; readonly error: string | null }> {
  const results: [string, T][] = [];
  let error: string | null = null;
  for (const endpoint of await endpointsOf(ctl)) {
    try {
      results.push([endpoint, await call(await ctl.clientOf([endpoint]))]);
    } catch (thrown) {
      error = messageOf(thrown);
      ctl.warn(`Failed to get the ${what} of endpoint ${endpoint} (${error})`);
    }
  }
  return { results, error };
}

const STATUS_HEADER = [
  "endpoint",
  "ID",
  "version",
  "storage version",
  "db size",
  "in use",
  "percentage not in use",
  "quota",
  "is leader",
  "is learner",
  "raft term",
  "raft index",
  "raft applied index",
  "errors",
  "downgrade target version",
  "downgrade enabled",
];

/** Formats the answers as `[{"Endpoint":…,"FIELD":…}]`. `messageType` is the name of their protobuf message. */
function listJson(
  results: readonly [string, object][],
  field: string,
  messageType: string,
): string {
  if (results.length === 0) return "null";
  const each = results.map(
    ([endpoint, answer]) =>
      `{"Endpoint":${stringJson(endpoint)},"${field}":${messageJson(messageType, answer)}}`,
  );
  return `[${each.join(",")}]`;
}

function statusRow(endpoint: string, answer: StatusResponse): string[] {
  const { memberId } = assertDefined(answer.header, "a status has a header");
  const { dbSize, dbSizeInUse } = answer;
  return [
    endpoint,
    memberId.toString(16),
    answer.version,
    answer.storageVersion,
    sizeText(dbSize),
    sizeText(dbSizeInUse),
    `${dbSize === 0 ? 0 : 100 - Math.trunc((dbSizeInUse * 100) / dbSize)}%`,
    sizeText(answer.dbSizeQuota),
    String(answer.leader === memberId),
    String(answer.isLearner),
    String(answer.raftTerm),
    String(answer.raftIndex),
    String(answer.raftAppliedIndex),
    answer.errors.join(", "),
    answer.downgradeInfo?.targetVersion ?? "",
    String(answer.downgradeInfo?.enabled ?? false),
  ];
}

function statusFields(endpoint: string, answer: StatusResponse, isHex: boolean): string {
  const lines = [
    `"Version" : ${quote(answer.version)}`,
    `"StorageVersion" : ${quote(answer.storageVersion)}`,
    `"DBSize" : ${answer.dbSize}`,
    `"DBSizeInUse" : ${answer.dbSizeInUse}`,
    `"DBSizeQuota" : ${answer.dbSizeQuota}`,
    `"Leader" : ${answer.leader}`,
    `"IsLearner" : ${answer.isLearner}`,
    `"RaftIndex" : ${answer.raftIndex}`,
    `"RaftAppliedIndex" : ${answer.raftAppliedIndex}`,
    `"Errors" : [${answer.errors.join(" ")}]`,
    `"Endpoint" : ${quote(endpoint)}`,
    `"DowngradeTargetVersion" : ${quote(answer.downgradeInfo?.targetVersion ?? "")}`,
    `"DowngradeEnabled" : ${answer.downgradeInfo?.enabled ?? false}\n\n`,
  ];
  return headerFields(answer.header, isHex) + lines.join("\n");
}

function hashFields(endpoint: string, answer: HashKVResponse, isHex: boolean): string {
  const own = `"Endpoint" : ${quote(endpoint)}\n"Hash" : ${answer.hash}\n"HashRevision" : ${answer.hashRevision}\n\n`;
  return headerFields(answer.header, isHex) + own;
}

export const ENDPOINT_COMMANDS = [
  command({
    words: "endpoint health",
    help: "checks that each endpoint answers reads and that no alarm is raised",
    flags: CLUSTER_FLAG,
    formats: ENDPOINT_FORMATS,
    async run(ctl) {
      const endpoints = await endpointsOf(ctl);
      const results = await Promise.all(endpoints.map((endpoint) => healthOf(ctl, endpoint)));
      const healthyResults = results.filter(({ error }) => error === "");
      ctl.show({
        simple: () => {
          for (const { endpoint, error } of results) {
            if (error !== "")
              ctl.warn(`${endpoint} is unhealthy: failed to commit proposal: ${error}`);
          }
          return healthyResults
            .map(
              ({ endpoint, took }) =>
                `${endpoint} is healthy: successfully committed proposal: took = ${took}\n`,
            )
            .join("");
        },
        fields: () => results.map(healthFields).join(""),
        table: [
          ["endpoint", "health", "took", "error"],
          results.map(({ endpoint, took, error }) => [endpoint, String(error === ""), took, error]),
        ],
        json: () => `[${results.map(healthJson).join(",")}]`,
      });
      if (healthyResults.length < results.length)
        throw new CtlError(Exit.error, "unhealthy cluster");
    },
  }),
  command({
    words: "endpoint status",
    help: "prints version, database size, leader and log position of each endpoint",
    flags: CLUSTER_FLAG,
    formats: ENDPOINT_FORMATS,
    async run(ctl) {
      const { results, error } = await callEach(ctl, "status", (client) =>
        client.call(Maintenance.status, {}, "local"),
      );
      const rows = results.map(([endpoint, answer]) => statusRow(endpoint, answer));
      ctl.show({
        simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
        fields: () => results.map((each) => statusFields(...each, ctl.isHex)).join(""),
        table: [STATUS_HEADER, rows],
        json: () => listJson(results, "Status", "StatusResponse"),
      });
      return error === null ? Exit.success : Exit.error;
    },
  }),
  command({
    words: "endpoint hashkv",
    help: "prints the hash of the key history of each endpoint",
    flags: {
      ...CLUSTER_FLAG,
      rev: flag.integer(0, "hash the history up to this revision; 0 means the latest revision"),
    },
    formats: ENDPOINT_FORMATS,
    async run(ctl) {
      const request = { revision: ctl.flags.rev };
      const { results, error } = await callEach(ctl, "hash", (client) =>
        client.call(Maintenance.hashKv, request, "local"),
      );
      const rows = results.map(([endpoint, { hash, hashRevision }]) => [
        endpoint,
        String(hash),
        String(hashRevision),
      ]);
      ctl.show({
        simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
        fields: () => results.map((each) => hashFields(...each, ctl.isHex)).join(""),
        table: [["endpoint", "hash", "hash_revision"], rows],
        json: () => listJson(results, "HashKV", "HashKVResponse"),
      });
      if (error !== null) throw new CtlError(Exit.error, error);
    },
  }),
];
