/** Valid and invalid values of `spec.server`. */
import { OWNED_FLAGS } from "../../../../operator/api/owned-flags.ts";
import type { Table } from "./bases.ts";

export function server(table: Table): void {
  const limits = (prefix: string, size: string | number = "1Gi") => ({
    "server.prefixLimits": [{ prefix, size }],
  });
  const limit = "spec.server.prefixLimits[0]";
  table.accept("a prefix limit is accepted", limits("/registry/example.com/my-widgets_v=1/"));
  table.accept("a prefix limit in bytes is accepted", limits("/a/", 2048));
  table.refuse(
    "a prefix limit of 0 is refused",
    limits("/a/", 0),
    `${limit}.size`,
    "or equal to 1024",
  );
  table.refuse(
    "a prefix limit of 1GB is refused",
    limits("/a/", "1GB"),
    `${limit}.size`,
    "should match",
  );
  for (const prefix of ["/a,b/", "/$(POD_NAME)/", "/a b/"])
    table.refuse(`a limit for ${prefix} is refused`, limits(prefix), `${limit}.prefix`, "commas");
  for (const [heartbeat, election] of [
    ["100ms", "500ms"],
    ["10ms", "50s"],
    ["1s", "5s"],
    ["1.5s", "1m"],
  ] as const) {
    const edits = { "server.heartbeatInterval": heartbeat, "server.electionTimeout": election };
    if (election === "1m")
      table.refuse(
        "an election timeout of 1m is refused",
        edits,
        "spec.server.electionTimeout",
        "at most 50s",
      );
    else table.accept(`heartbeats of ${heartbeat} and elections of ${election}`, edits);
  }
  table.refuse(
    "an election timeout below five heartbeats is refused",
    { "server.heartbeatInterval": "100ms", "server.electionTimeout": "499ms" },
    "spec.server.electionTimeout",
    "at least five times heartbeatInterval: raise it",
  );
  table.refuse(
    "heartbeats of 9ms are refused",
    { "server.heartbeatInterval": "9ms" },
    "spec.server.heartbeatInterval",
    "at least 10ms",
  );
  for (const name of ["heartbeatInterval", "electionTimeout"])
    for (const text of ["100", "0.1", "100 ms", "-1s", "1d", "ms", ""])
      table.refuse(
        `${name} "${text}" is refused`,
        { [`server.${name}`]: text },
        `spec.server.${name}`,
        "must be a duration with its units",
      );
  const compaction = (mode: string, retention?: string): Record<string, string | undefined> => ({
    "server.autoCompaction.mode": mode,
    "server.autoCompaction.retention": retention,
  });
  for (const text of ["0", "5m", "1h30m", "500ms"])
    table.accept(`periodic compaction of ${text}`, compaction("Periodic", text));
  for (const text of ["5", "1d", "", "m"])
    table.refuse(
      `periodic compaction of "${text}" is refused`,
      compaction("Periodic", text),
      "spec.server.autoCompaction.retention",
      text === "" ? "at least 1 char" : "give it a unit, or set mode to Revision",
    );
  for (const text of ["0", "10000"])
    table.accept(`compaction after ${text} revisions`, compaction("Revision", text));
  for (const text of ["5m", "-1", "1e3", undefined])
    table.refuse(
      `compaction after ${text ?? "the default of"} revisions is refused`,
      compaction("Revision", text),
      "spec.server.autoCompaction.retention",
      "must be a number of revisions",
    );
}

export function flags(table: Table): void {
  const field = "spec.server.extraArgs";
  for (const flag of ["snapshot-catchup-entries", "max-txn-ops", "log-level", "auth-token", "cors"])
    table.accept(`the flag ${flag} is free`, { "server.extraArgs": { [flag]: "1" } });
  table.accept("the flags for traces and profiles are free", {
    "server.extraArgs": {
      "enable-distributed-tracing": "true",
      "distributed-tracing-address": "otel-collector.monitoring:4317",
      "enable-pprof": "true",
    },
  });
  for (const flag of OWNED_FLAGS)
    table.refuse(
      `the flag ${flag} is the operator's`,
      { "server.extraArgs": { "max-txn-ops": "1", [flag]: "1" } },
      field,
      "remove these flags and use the fields of the spec",
    );
  for (const flag of ["--log-level", "-v", "Log-Level", "log level", "log=level", "a".repeat(65)])
    table.refuse(
      `"${flag}" is no flag`,
      { "server.extraArgs": { [flag]: "1" } },
      field,
      "without leading hyphens",
    );
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`flag-${at}`, "1"]));
  table.refuse("33 flags are refused", { "server.extraArgs": many }, field, "at most 32");
}

/** What a Certificate of cert-manager asks for. */
