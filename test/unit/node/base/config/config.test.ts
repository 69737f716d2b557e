// @slow
/** Flags, environment variables and files: their order, their values, and one-line errors. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { buildConfig, loadConfig, type Config } from "../../../../../node/base/config/config.ts";
import { FLAG_NAMES, FLAGS, nearestFlag } from "../../../../../node/base/config/flags.ts";
import { readSettings, type Settings } from "../../../../../node/base/config/sources.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";

function settings(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  files: Readonly<Record<string, string>> = {},
): Settings {
  return readSettings({
    args,
    environment,
    readFile: (path) => {
      const text = files[path];
      if (text === undefined) throw new QuorateError("configuration", `no ${path}`);
      return text;
    },
  });
}

function config(...args: readonly string[]): Config {
  return loadConfig(args, {});
}

/** The error message for these arguments. */
function refusal(...args: readonly string[]): string {
  try {
    config(...args);
  } catch (error) {
    assert.ok(error instanceof QuorateError, String(error));
    assert.equal(error.code, "configuration");
    assert.ok(!error.message.includes("\n"), error.message);
    return error.message;
  }
  throw new Error(`${args.join(" ")} was accepted`);
}

describe("settings", () => {
  it("come from the command line, else from QUORATE_, else from ETCD_", () => {
    const environment = { ETCD_NAME: "c", QUORATE_NAME: "b" };
    assert.equal(settings(["--name=a"], environment).values.get("name"), "a");
    assert.equal(settings([], environment).values.get("name"), "b");
    assert.equal(settings([], { ETCD_NAME: "c" }).values.get("name"), "c");
    assert.equal(settings([]).values.get("name"), undefined);
  });

  it("accept one dash or two, a space or an equals sign, and booleans without a value", () => {
    const { values } = settings(["-name", "a=b", "--data-dir=", "--pre-vote", "--wal-dir", "w"]);
    assert.deepEqual(Object.fromEntries(values), {
      name: "a=b",
      "data-dir": "",
      "pre-vote": "true",
      "wal-dir": "w",
    });
    assert.throws(() => settings(["--pre-vote", "false"]), /'false' is not a flag/);
    assert.throws(() => settings(["--name"]), /--name needs a value/);
    assert.throws(() => settings(["name=x"]), /'name=x' is not a flag/);
  });

  it("come only from --config-file if the command line or the environment has it", () => {
    const files = {
      "/c.yml": "name: f\ninitial-cluster: null\nlog-outputs: [stdout, /x]\npre-vote: false\n",
    };
    for (const [args, environment] of [
      [["--config-file=/c.yml", "--name=a"], { ETCD_NAME: "b" }],
      [["--name=a"], { ETCD_CONFIG_FILE: "/c.yml" }],
    ] as const) {
      const { values } = settings(args, environment, files);
      assert.deepEqual(Object.fromEntries(values), {
        name: "f",
        "log-outputs": "stdout,/x",
        "pre-vote": "false",
      });
    }
    assert.equal(settings(["--config-file=/e"], {}, { "/e": "" }).values.size, 0);
  });

  it("suggest the nearest flag for an unknown one, also in a file", () => {
    assert.throws(
      () => settings(["--dta-dir=x"]),
      /unknown flag --dta-dir: did you mean --data-dir\?/,
    );
    const file = { "/c": "hartbeat-interval: 5" };
    assert.equal(
      settings(["--config-file=/c"], {}, file).warnings[0],
      "line 1 of /c: ignoring unknown key hartbeat-interval: did you mean heartbeat-interval?",
    );
    assert.throws(() => settings(["--config-file=/c"], {}, { "/c": "a: [" }), /\/c is not YAML/);
    assert.throws(() => settings(["--config-file=/c"], {}, { "/c": "- a" }), /must be a mapping/);
    for (const name of FLAG_NAMES.keys()) assert.equal(nearestFlag(name), name);
  });

  it("ignore empty variables", () => {
    const environment = { ETCD_NAME: "", QUORATE_DATA_DIR: "", ETCD_DATA_DIR: "d" };
    assert.deepEqual([...settings([], environment).values], [["data-dir", "d"]]);
  });

  it("warn about ETCD_ and QUORATE_ variables that name no flag", () => {
    const { warnings } = settings([], {
      ETCD_NMAE: "x",
      QUORATE_FOO: "y",
      PATH: "/bin",
      ETCD_NAME: "z",
    });
    assert.equal(warnings.length, 2);
    assert.match(warnings.join(), /ETCD_NMAE.*QUORATE_FOO/);
    assert.deepEqual(
      settings([], { QUORATE_RUNTIME: "1" }).warnings,
      [],
      "set by the process itself",
    );
  });
});

describe("the configuration", () => {
  it("has etcd's defaults", () => {
    const of = config();
    assert.equal(of.name, "default");
    assert.equal(of.dataDir, "default.quorate");
    assert.equal(of.heartbeatMs, 100);
    assert.equal(of.electionMs, 1000);
    assert.equal(of.quotaBytes, 2 * 1024 ** 3);
    assert.equal(of.maxTxnOps, 128);
    assert.equal(of.maxRequestBytes, 1_572_864);
    assert.equal(of.initialClusterToken, "etcd-cluster");
    assert.deepEqual(of.autoCompaction, { mode: "off" });
    assert.deepEqual([...of.initialCluster], [["default", ["http://localhost:2380"]]]);
    assert.deepEqual(of.warnings, []);
  });

  it("has a default for every flag that it serves", () => {
    const values = new Map(Object.entries(FLAGS).map(([name, flag]) => [name, flag.default ?? ""]));
    assert.deepEqual(buildConfig({ values, warnings: [] }), config());
  });

  it("reads members with several URLs, quotas and retentions as etcd does", () => {
    const of = config("--initial-cluster=a=http://x:1,b=http://y:1,a=http://x:2/", "--name=a");
    assert.deepEqual(
      [...of.initialCluster],
      [
        ["a", ["http://x:1", "http://x:2"]],
        ["b", ["http://y:1"]],
      ],
    );
    assert.equal(config("--quota-backend-bytes=-1").quotaBytes, Number.POSITIVE_INFINITY);
    assert.equal(config("--quota-backend-bytes=9000000000").warnings.length, 1);
    const kept = (...args: string[]): Config["autoCompaction"] => config(...args).autoCompaction;
    assert.deepEqual(kept("--auto-compaction-retention=2"), {
      mode: "periodic",
      periodMs: 7_200_000,
    });
    assert.deepEqual(kept("--auto-compaction-retention=30m"), {
      mode: "periodic",
      periodMs: 1_800_000,
    });
    const byCount = "--auto-compaction-mode=revision";
    assert.deepEqual(kept(byCount, "--auto-compaction-retention=5"), {
      mode: "revision",
      revisions: 5,
    });
    assert.deepEqual(kept(byCount), { mode: "off" });
    assert.deepEqual(kept("--auto-compaction-retention=0s"), { mode: "off" });
  });

  it("accepts the spellings of etcd", () => {
    for (const yes of ["t", "T", "1", "TRUE", "True"])
      assert.equal(config(`--unsafe-no-fsync=${yes}`).fsync, false);
    for (const no of ["f", "0", "FALSE"])
      assert.equal(config(`--unsafe-no-fsync=${no}`).fsync, true);
    for (const number of ["256", "0x100", "0b1_0000_0000", "0400", "0o400", "2_56"])
      assert.equal(config(`--max-txn-ops=${number}`).maxTxnOps, 256, number);
    assert.equal(config("--quota-backend-bytes=9223372036854775807").quotaBytes, 2 ** 63);
    for (const [text, level] of [
      ["INFO", "info"],
      ["warning", "warn"],
      ["", "info"],
    ] as const)
      assert.equal(config(`--log-level=${text}`).logLevel, level);
    assert.deepEqual(config("--log-outputs=").logOutputs, ["default"]);
    assert.deepEqual(config("--log-outputs=systemd/journal,/l").logOutputs, ["stderr", "/l"]);
    const blanks = config("--initial-cluster=default=http://a:1, default=http://b:2 ,");
    assert.deepEqual([...blanks.initialCluster], [["default", ["http://a:1", "http://b:2"]]]);
  });

  it("uses gRPC's default keepalive times if one of the two is 0, as etcd does", () => {
    for (const off of ["--grpc-keepalive-interval=0", "--grpc-keepalive-timeout=0s"]) {
      const { keepaliveIntervalMs, keepaliveTimeoutMs } = config(
        off,
        "--grpc-keepalive-min-time=9s",
      );
      assert.deepEqual([keepaliveIntervalMs, keepaliveTimeoutMs], [7_200_000, 20_000]);
    }
    assert.equal(config("--grpc-keepalive-interval=1ms").keepaliveIntervalMs, 1_000);
  });

  it("accepts flags without effect, with a warning", () => {
    assert.deepEqual(config("--max-wals=5").warnings, [
      "--max-wals is accepted, but has no effect",
    ]);
    for (const value of ["auto", "0", "2"])
      assert.deepEqual(config(`--network-threads=${value}`).warnings, [
        "--network-threads is accepted, but has no effect",
      ]);
    assert.match(config("--config=q.yaml").warnings.join(), /did you mean --config-file\?/);
    assert.match(config("-v").warnings.join(), /did you mean --version/);
    assert.throws(() => config("--config", "q.yaml"), /write --config-file=q\.yaml/);
  });

  const contradictions: readonly [readonly string[], RegExp][] = [
    [["--boot-dir=/b", "--initial-cluster=a=http://x:1"], /--boot-dir .*remove --initial-cluster$/],
    [["--boot-dir=/b", "--force-new-cluster"], /a boot ticket replaces it: remove it$/],
    [["--boot-dir=/b", "--initial-cluster-state=new"], /remove --initial-cluster-state$/],
    [["--boot-dir=/b", "--initial-cluster-token=t"], /remove --initial-cluster-token$/],
    [["--discovery-srv=d", "--initial-cluster=a=http://x:1"], /both determine the members/],
    [["--discovery-srv=d", "--boot-dir=/b"], /--boot-dir and --discovery-srv both determine/],
    [["--discovery-token=t"], /--discovery-token and --discovery-endpoints must be used together/],
    [["--discovery-endpoints=h:1"], /must be used together/],
    [["--discovery=token"], /must be a URL with a token/],
    [["--discovery=http://h/t", "--initial-cluster-state=existing"], /is only for new clusters/],
    [["--election-timeout=400", "--heartbeat-interval=100"], /at least 5 times.*raise it to 500/],
    [["--election-timeout=50001"], /must be at most 50000/],
    [["--heartbeat-interval=0"], /must be at least 1/],
    [["--heartbeat-interval=1.5"], /must be a whole number/],
    [["--name="], /--name must not be empty/],
    [["--listen-client-urls=http://h:1"], /--advertise-client-urls is required/],
    [["--listen-peer-urls=ftp://h:1"], /must start with http/],
    [["--listen-peer-urls=http://h"], /must name a port/],
    [["--listen-peer-urls=http://h:1/x"], /must not have a path/],
    [["--listen-peer-urls=h"], /is not a URL/],
    [["--initial-cluster=a"], /must be written name=peer-url/],
    [["--initial-cluster=a=http://h:1,b=http://h:1"], /lists the same peer URL twice/],
    [["--initial-cluster-state=old"], /must be one of: new, existing/],
    [["--auto-compaction-mode=x"], /must be one of: periodic, revision/],
    [["--auto-compaction-retention=x"], /must be hours or a duration/],
    [["--auto-compaction-mode=revision", "--auto-compaction-retention=x"], /number of revisions/],
    [["--pre-vote=maybe"], /must be true or false/],
    [["--log-level=loud"], /is not one of/],
    [["--max-wals=many"], /--max-wals=many must be a whole number/],
    [["--snapshot-count=-1"], /must be at least 0/],
    [["--backend-batch-interval=100"], /must be a duration/],
    [["--grpc-keepalive-timeout=20"], /must be a duration/],
    [["--corrupt-check-time=-1s"], /must be a duration/],
    [["--max-request-bytes=0"], /must be at least 1/],
    [["--wal-segment-bytes=1000"], /must be at least 4194304/],
    [["--config-file=/nowhere/at/all"], /cannot be read/],
  ];
  for (const [args, expected] of contradictions) {
    it(`rejects ${args.join(" ")} in one line that names the flag`, () => {
      const line = refusal(...args);
      assert.match(line, expected);
      assert.match(line, /--[a-z-]+/);
    });
  }
});
