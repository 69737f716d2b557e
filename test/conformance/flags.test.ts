/** Quorate accepts etcd's flags and configuration files. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { loadConfig } from "../../node/base/config/config.ts";
import { FLAG_NAMES } from "../../node/base/config/flags.ts";
import { run, tool } from "../support/tools.ts";

/** An invalid value that both products report only after they have read all other flags. So neither starts. */
const STOP = "--election-timeout=0";

const SPELLINGS: readonly (readonly string[])[] = [
  ...["t", "T", "1", "TRUE", "True", "f", "0", "False"].map((text) => [`--pre-vote=${text}`]),
  ...["0x100", "0b11", "0400", "2_56", "9223372036854775807"].map((text) => [
    `--quota-backend-bytes=${text}`,
  ]),
  ...["0", "1h30m", "1.5h", ".5s", "+1s", "100\u00b5s", "100\u03bcs"].map((text) => [
    `--grpc-keepalive-timeout=${text}`,
  ]),
  ...["INFO", "Warn", "warning"].map((text) => [`--log-level=${text}`]),
  ["--listen-metrics-urls= http://127.0.0.1:1 , http://127.0.0.1:2 "],
  ["--initial-advertise-peer-urls", "http://a:1,http://b:2"],
  ["-name", "x", "-data-dir=y", "--force", "--config=z"],
  ["--feature-gates=AllAlpha=false, InitialCorruptCheck = T,"],
  ["--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256"],
  ["--auto-compaction-mode=revision", "--auto-compaction-retention=1000"],
];

const FILES: readonly string[] = [
  "pre-vote: yes\nmax-txn-ops: 1e2\nwatch-progress-notify-interval: 600000000000",
  "client-transport-security:\npeer-transport-security:\n  client-cert-auth: off",
  "Name: x\nlog-outputs: [stderr]\nsocket-options: {reuse-port: false}",
  "name: &n x\ninitial-cluster-token: *n\nlisten-client-urls: http://127.0.0.1:1",
];

const folder = mkdtempSync(join(tmpdir(), "conformance-flags-"));
after(() => rmSync(folder, { recursive: true, force: true }));

async function assertTakenByEtcd(...args: readonly string[]): Promise<void> {
  const { stdout, stderr } = await run([tool("etcd"), ...args]);
  assert.match(stdout + stderr, /--election-timeout must be >0/, "etcd reads it to the end");
}

describe("etcd's flags and configuration file", () => {
  it("have no flag that Quorate does not know", async () => {
    const { stdout, stderr } = await run([tool("etcd"), "--help"]);
    const names = Array.from(
      (stdout + stderr).matchAll(/^ {2}--([a-z0-9-]+)/gm),
      ([, name = ""]) => name,
    );
    assert.ok(names.length > 100, "etcd lists its flags");
    const unknown = names.filter((name) => name !== "version" && !FLAG_NAMES.has(name));
    assert.deepEqual(unknown, []);
  });

  for (const args of SPELLINGS) {
    it(`are accepted with ${args.join(" ")}`, async () => {
      await assertTakenByEtcd(...args, STOP);
      loadConfig(args, {});
    });
  }

  for (const [at, text] of FILES.entries()) {
    it(`are accepted with ${JSON.stringify(text)}`, async () => {
      const file = join(folder, `${at}.yml`);
      writeFileSync(file, `${text}\nelection-timeout: 0\n`);
      await assertTakenByEtcd(`--config-file=${file}`);
      writeFileSync(file, text);
      loadConfig([`--config-file=${file}`], {});
    });
  }
});
