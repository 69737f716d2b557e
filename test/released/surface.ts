/** The names that users rely on, read from the code and from a running member. */
import { readFileSync, readdirSync } from "node:fs";
import { Writable, Readable } from "node:stream";
import { parse } from "yaml";
import { flagLines } from "../../src/process/command.ts";
import { runCommand } from "../../node/cli/dispatch.ts";
import { FLAG_NAMES } from "../../node/base/config/flags.ts";
import { metricsOf } from "../../node/cli/archive/serve.ts";
import { SUBCOMMANDS as ARCHIVE_COMMANDS } from "../../node/cli/archive/commands.ts";
import { ArchiveState } from "../../src/backup/archiver/state.ts";
import { systemTime } from "../../src/process/time.ts";
import { helpText as operatorHelp } from "../../operator/runtime/config.ts";
import { Metrics } from "../../operator/metrics.ts";
import { helpText as pluginHelp } from "../../operator/plugin/arguments.ts";
import { labelNames, type Metric, scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { readTree } from "../support/scan.ts";
import { withMembers } from "../support/members.ts";

const ROOT = new URL("../../", import.meta.url);

/** Each name with its default, its type, or the flags of the command. */
export type Names = Readonly<Record<string, string>>;

export interface Surface {
  /** Flags of a member, which are also its environment variables and the keys of its configuration file. */
  readonly flags: Names;
  /** Commands of `quorate`, with their flags. */
  readonly commands: Names;
  readonly operatorFlags: Names;
  readonly pluginCommands: Names;
  readonly metrics: Names;
  readonly operatorMetrics: Names;
  /** HTTP routes of a member, with the status code of the response. */
  readonly routes: Names;
  readonly chartValues: Names;
  /** Fields of the custom resources, with their types. */
  readonly resources: Names;
  /** Condition reasons, operation types, steps and annotations, which occur in status, events and journals. */
  readonly operatorWords: Names;
  /** Flags and metrics of the archiver. */
  readonly archiver: Names;
  readonly alerts: Names;
  /** Fields of protobuf messages and values of enums by their numbers, and methods. */
  readonly wire: Names;
}

const SUBCOMMANDS = [
  "snapshot save",
  "snapshot status",
  "snapshot restore",
  "snapshot extract",
  "completion",
  "hashkv",
  "wal verify",
  "version",
];

const ROUTES = [
  "GET /health",
  "GET /health?serializable=true",
  "GET /livez",
  "GET /readyz",
  "GET /readyz?verbose",
  "GET /ready",
  "GET /boot",
  "GET /version",
  "GET /metrics",
  "GET /debug/vars",
  "POST /v3/kv/range",
  "POST /v3/kv/put",
  "POST /v3/kv/deleterange",
  "POST /v3/kv/txn",
  "POST /v3/kv/compaction",
  "POST /v3/lease/grant",
  "POST /v3/lease/leases",
  "POST /v3/kv/lease/leases",
  "POST /v3/cluster/member/list",
  "POST /v3/maintenance/status",
  "POST /v3/maintenance/alarm",
  "POST /v3/maintenance/hashkv",
  "POST /v3/auth/status",
  "POST /v3/auth/user/list",
  "POST /v3/election/leader",
  "POST /v3beta/kv/range",
];

/** Strings in the code that consist of capitalized words without blanks, and annotations. */
const WORD = /"([A-Z][a-z]+(?:[A-Z][a-zA-Z]*)*|quorate\.io\/[a-z-]+)"/g;

export async function surface(): Promise<Surface> {
  return {
    flags: sorted(Array.from(FLAG_NAMES, ([name, flag]) => [name, flag.default ?? ""])),
    commands: await commands(),
    operatorFlags: sorted(flagsIn(operatorHelp()).map((flag) => [flag, ""])),
    pluginCommands: pluginCommands(),
    ...(await ofMember()),
    operatorMetrics: await operatorMetrics(),
    chartValues: sorted(chartValues(readYaml("charts/quorate-operator/values.yaml"), "")),
    resources: sorted([...schemas()].flatMap(([kind, schema]) => fields(schema, kind))),
    operatorWords: operatorWords(),
    archiver: archiver(),
    alerts: alerts(),
    wire: wire(),
  };
}

function sorted(entries: readonly (readonly [string, string])[]): Names {
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function flagsIn(help: string): string[] {
  return [...new Set(help.match(/--[a-z][a-z0-9-]*/g) ?? [])].toSorted();
}

async function commands(): Promise<Names> {
  const overall = await helpOf(["ctl"]);
  const ctl = [...overall.matchAll(/^ {2}([a-z][a-z-]*(?: [a-z][a-z-]*)?) {2,}/gm)];
  const names = [...SUBCOMMANDS, ...ctl.map(([, name = ""]) => `ctl ${name}`)];
  const entries: [string, string][] = [["ctl", flagsIn(overall).join(" ")]];
  for (const name of names) entries.push([name, flagsIn(await helpOf(name.split(" "))).join(" ")]);
  return sorted(entries);
}

async function helpOf(command: readonly string[]): Promise<string> {
  let text = "";
  const output = new Writable({
    write: (chunk: Buffer, _encoding, done): void => {
      text += chunk.toString();
      done();
    },
  });
  await runCommand([...command, "--help"], {
    stdin: Readable.from([]),
    stdout: output,
    stderr: output,
    isTerminal: false,
    environment: {},
    signal: new AbortController().signal,
  });
  return text;
}

function pluginCommands(): Names {
  const lines = [...pluginHelp().matchAll(/^ {2}kubectl quorate ([a-z-]+)(.*)$/gm)];
  return sorted(lines.map(([, name = "", rest = ""]) => [name, flagsIn(rest).join(" ")]));
}

async function ofMember(): Promise<Pick<Surface, "metrics" | "routes">> {
  let metrics: Names = {};
  const routes: [string, string][] = [];
  await withMembers(1, ["--metrics=extensive"], async ({ members: [member] }) => {
    if (member === undefined) return;
    await member.awaitHealthy();
    for (const route of ROUTES) {
      const [method = "", path = ""] = route.split(" ");
      const body = method === "POST" ? "{}" : null;
      const answer = await fetch(`${member.clientUrl}${path}`, { method, body });
      await answer.arrayBuffer();
      routes.push([route, String(answer.status)]);
    }
    // Labels are read from samples, and that histogram has none before a collection. Scrapes make the garbage for one.
    await until(
      "the member has collected garbage",
      60_000,
      async () => {
        metrics = describeMetrics([...(await scrape(member.clientUrl)).values()]);
        return metrics["nodejs_gc_duration_seconds"] !== "histogram";
      },
      200,
    );
  });
  return { metrics, routes: sorted(routes) };
}

function describeMetrics(metrics: readonly Metric[]): Names {
  return sorted(
    metrics.map((metric) => [metric.name, `${metric.type} ${labelNames(metric).join(" ")}`.trim()]),
  );
}

async function operatorMetrics(): Promise<Names> {
  const all = await new Metrics("0.0.0").registry.getMetricsAsJSON();
  return sorted(all.map(({ name, type }) => [name, String(type)]));
}

function archiver(): Names {
  const metrics = metricsOf(new ArchiveState(systemTime)).getMetricsAsArray();
  const own = metrics.map(({ name }) => name).filter((name) => name.startsWith("quorate_"));
  const flags = ARCHIVE_COMMANDS.flatMap((each) => flagsIn(flagLines(each.flags)));
  return sorted([...flags, ...own].map((name) => [name, ""]));
}

function alerts(): Names {
  const files = readTree(["charts/quorate-operator/files/monitoring"], /\.yaml$/);
  const found = files.flatMap(({ text }) => [...text.matchAll(/\balert: (\w+)/g)]);
  return sorted(found.map(([, name = ""]) => [name, ""]));
}

function wire(): Names {
  const entries: [string, string][] = [];
  for (const { text } of readTree(["src/api/proto"], /\.proto$/)) {
    let owner = "";
    for (const line of text.split("\n")) {
      owner = /^(?:message|enum|service) (\w+)/.exec(line)?.[1] ?? owner;
      const [, declared, number] = /^\s+([\w.<>, ]+) = (\d+)\b/.exec(line) ?? [];
      if (declared !== undefined) entries.push([`${owner} ${number} ${declared}`, ""]);
      const method = /^\s+rpc (\w+)/.exec(line)?.[1];
      if (method !== undefined) entries.push([`${owner}/${method}`, ""]);
    }
  }
  return sorted(entries);
}

function readYaml(path: string): unknown {
  return parse(readFileSync(new URL(path, ROOT), "utf8"));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function chartValues(value: unknown, path: string): (readonly [string, string])[] {
  if (!isObject(value) || Object.keys(value).length === 0) return [[path, JSON.stringify(value)]];
  return Object.entries(value).flatMap(([name, part]) =>
    chartValues(part, path === "" ? name : `${path}.${name}`),
  );
}

/** The schema of each custom resource, by `Kind/version`. */
export function schemas(): ReadonlyMap<string, unknown> {
  const entries = readdirSync(new URL("manifests/crd", ROOT)).flatMap((file) => {
    const { spec } = readYaml(`manifests/crd/${file}`) as {
      spec: {
        names: { kind: string };
        versions: { name: string; schema: { openAPIV3Schema: unknown } }[];
      };
    };
    return spec.versions.map(
      ({ name, schema }) => [`${spec.names.kind}/${name}`, schema.openAPIV3Schema] as const,
    );
  });
  return new Map(entries);
}

function fields(schema: unknown, path: string): (readonly [string, string])[] {
  if (!isObject(schema)) return [];
  const { type, enum: values, required, properties, items, additionalProperties } = schema;
  const own = [path, [type, ...(Array.isArray(values) ? values : [])].join(" ").trim()] as const;
  const needed = Array.isArray(required)
    ? required.map((name) => [`${path}.${name}!`, ""] as const)
    : [];
  const below = isObject(properties)
    ? Object.entries(properties).flatMap(([name, field]) => fields(field, `${path}.${name}`))
    : [];
  return [
    own,
    ...needed,
    ...below,
    ...fields(items, `${path}[]`),
    ...fields(additionalProperties, `${path}{}`),
  ];
}

function operatorWords(): Names {
  const code = readTree(
    ["operator", "src/backup", "node/cli/archive", "node/tooling"],
    /\.ts$/,
  ).filter(({ path }) => !path.startsWith("operator/api/"));
  code.push(...readTree(["src/base"], /^columns\.ts$/));
  code.push(...readTree(["src/api"], /^impairments\.ts$/));
  const words = code.flatMap(({ text }) => [...text.matchAll(WORD)].map(([, word = ""]) => word));
  const observable = [...new Set(words)].filter((word) => !word.endsWith("Error"));
  return sorted(observable.map((word) => [word, ""]));
}
