// @long 1
/**
 * Starts a member once for each configuration that results from a setting at zero, empty or negative that etcd accepts. The long
 * form starts the real etcd instead, to check the recorded results. With RECORD=1, it writes them.
 * `test/unit/node/base/config/edge-settings.test.ts` relies on them too.
 */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inspect } from "node:util";

import { buildConfig } from "../../node/base/config/config.ts";
import { readSettings } from "../../node/base/config/sources.ts";
import { commandOf } from "../support/cluster.ts";
import {
  EDGE_SETTINGS,
  type EdgeSetting,
  etcdServesWith,
  type Recording,
} from "../support/edge-settings.ts";
import { IS_LONG } from "../support/parts.ts";
import { firstStart } from "./support/first-start.ts";

const IS_RECORDING = process.env["RECORD"] === "1";
/** With a negative retention, etcd compacts at once, and panics if its server has not started by then. */
const LOST_RACE = /^panic: [^]*v3compactor/m;
const STARTS_MAX = 30;

async function doesEtcdServe(setting: EdgeSetting): Promise<boolean> {
  for (let count = 0; count < STARTS_MAX; count++) {
    const { serves, output } = await firstStart(commandOf("etcd"), setting);
    if (!LOST_RACE.test(output)) return serves;
  }
  return false;
}

describe("a setting at zero, empty or negative", () => {
  if (IS_LONG || IS_RECORDING) {
    it("lets etcd serve as recorded", async () => {
      const recording: Recording = {};
      const differing: string[] = [];
      for (const setting of EDGE_SETTINGS) {
        const serves = await doesEtcdServe(setting);
        if (serves) ((recording[setting.name] ??= {})[setting.source] ??= []).push(setting.value);
        if (serves !== etcdServesWith(setting)) differing.push(setting.title);
      }
      if (IS_RECORDING) {
        const file = new URL("../support/fixtures/etcd/edge-settings.json", import.meta.url);
        writeFileSync(file, JSON.stringify(recording));
      }
      assert.deepEqual(differing, []);
    });
    return;
  }

  const tried = new Set<string>();
  // Once they are read, variables and keys do not differ from flags.
  for (const setting of EDGE_SETTINGS.filter((each) => each.source === "flag")) {
    if (!etcdServesWith(setting)) continue;
    // Many settings stand for the default, or have no effect on Quorate besides a warning.
    const { args, environment } = setting;
    const settings = readSettings({ args, environment, readFile: () => "" });
    const config = { ...buildConfig(settings, null, "etcd"), warnings: [] };
    const text = inspect(config, { depth: null, maxArrayLength: null, sorted: true });
    if (tried.has(text)) continue;
    tried.add(text);
    it(`lets a member serve, as it does etcd: ${setting.title}`, async () => {
      using folder = mkdtempDisposableSync(join(tmpdir(), "edge-setting-"));
      const link = join(folder.path, "etcd");
      const command = commandOf("quorate");
      symlinkSync(command.at(-1), link);
      const keepsNoHistory = config.autoCompaction.periodMs === 1;
      const server = keepsNoHistory ? command.with(-1, link) : command;
      const { serves, output } = await firstStart(server, setting);
      assert.ok(serves, output);
    });
  }
});
