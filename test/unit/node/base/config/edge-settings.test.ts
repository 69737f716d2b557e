/** Settings at zero, empty and negative: those with which etcd serves are accepted, and mean what its source says. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { buildConfig, type Config, loadConfig } from "../../../../../node/base/config/config.ts";
import { readSettings } from "../../../../../node/base/config/sources.ts";
import { EDGE_SETTINGS, etcdServesWith } from "../../../../support/edge-settings.ts";

/** Each has the effect of not being given. */
const DEFAULTS: readonly string[] = [
  "auth-token-ttl=0",
  "bcrypt-cost=0",
  "bcrypt-cost=32",
  "quota-backend-bytes=0",
  "compaction-batch-limit=0",
  "compaction-sleep-interval=0",
  "snapshot-catchup-entries=0",
  "watch-progress-notify-interval=0",
  "watch-progress-notify-interval=-1s",
  "warning-unary-request-duration=0",
  "max-concurrent-streams=0",
  "metrics=0",
  "metrics=",
  "grpc-keepalive-interval=-1s",
  "grpc-keepalive-timeout=-1s",
  "auto-compaction-retention=",
  "listen-client-urls=",
  "listen-peer-urls=",
  "initial-advertise-peer-urls=",
  "advertise-client-urls=",
  "auth-token=simple,ttl=1s",
  "version=false",
];

const MEANINGS: Readonly<Record<string, Partial<Config>>> = {
  "auth-token=": { authToken: { kind: "none" } },
  "compaction-batch-limit=-1": { compactionBatchRevisions: 2 ** 31 - 1 },
  "compaction-sleep-interval=-1s": { compactionSleepMs: 0 },
  "grpc-keepalive-min-time=-1s": { keepaliveMinTimeMs: 300_000 },
  "max-learners=0": { maxLearners: 0 },
  "max-txn-ops=0": { maxTxnOps: 0 },
  "warning-apply-duration=0": { warnApplyMs: 0 },
  "warning-unary-request-duration=-1s": { warnRequestMs: -1_000 },
  "initial-cluster-token=": { initialClusterToken: "" },
  "auto-compaction-mode=revision --auto-compaction-retention=1h": {
    autoCompaction: { mode: "revision", revisions: 3.6e12 },
  },
};

function config(settings: string): Config {
  const args = ["--advertise-client-urls=http://localhost:2379", ...`--${settings}`.split(" ")];
  return { ...loadConfig(args, {}), warnings: [] };
}

describe("a setting at zero, empty or negative", () => {
  it("is accepted if etcd serves with it", () => {
    const served = EDGE_SETTINGS.filter(etcdServesWith);
    assert.ok(served.length > 700, `only ${served.length} were recorded`);
    const rejected = served.flatMap(({ title, args, environment, file }) => {
      try {
        buildConfig(readSettings({ args, environment, readFile: () => file }), null, "etcd");
        return [];
      } catch (error) {
        return [`${title}: ${String(error)}`];
      }
    });
    assert.deepEqual(rejected, []);
  });

  it("lets clients ping at any rate with --grpc-keepalive-min-time=0, unlike etcd", () => {
    assert.equal(config("grpc-keepalive-min-time=0").keepaliveMinTimeMs, 0);
  });

  it("keeps no history with a negative retention only under the name etcd", () => {
    const args = ["--auto-compaction-retention=-1s"];
    const settings = readSettings({ args, environment: {}, readFile: () => "" });
    const { autoCompaction } = buildConfig(settings, null, "etcd");
    assert.deepEqual(autoCompaction, { mode: "periodic", periodMs: 1 });
    assert.throws(() => loadConfig(args, {}), /is negative.*0 keeps all/);
  });

  const usual = loadConfig([], {});
  for (const setting of DEFAULTS) {
    it(`stands for the default: --${setting}`, () => assert.deepEqual(config(setting), usual));
  }
  for (const [setting, fields] of Object.entries(MEANINGS)) {
    it(`means what it means to etcd: --${setting}`, () => {
      assert.deepEqual(config(setting), { ...usual, ...fields });
    });
  }
});
