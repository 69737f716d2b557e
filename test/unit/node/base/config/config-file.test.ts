/** `--config-file`: etcd's sections and spellings, files as editors save them, and errors that name line and cause. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import { loadConfig, type Config } from "../../../../../node/base/config/config.ts";
import { readSettings } from "../../../../../node/base/config/sources.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-config-file-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const FILE = join(folder, "member.yml");

function load(content: string | Uint8Array, ...args: readonly string[]): Config {
  writeFileSync(FILE, content);
  return loadConfig([`--config-file=${FILE}`, ...args], {});
}

function values(text: string): Record<string, string> {
  return Object.fromEntries(
    readSettings({ args: ["--config-file=f"], environment: {}, readFile: () => text }).values,
  );
}

function refusal(content: string | Uint8Array): string {
  try {
    load(content);
  } catch (error) {
    assert.ok(error instanceof QuorateError && error.code === "configuration", String(error));
    assert.ok(!error.message.includes("\n"), error.message);
    return error.message.replaceAll(FILE, "FILE");
  }
  throw new Error("the file was accepted");
}

/** Every section that etcd's own file has, with keys that are left empty and keys that are commented out. */
const SECTIONS = `
name: 'solo' # quoted
data-dir:
wal-dir: ~
discovery-fallback: 'proxy'
client-transport-security:
  cert-file: client.pem
  key-file: client.key
  client-cert-auth: false
  trusted-ca-file: ca.pem
  allowed-hostname: [ui.example, cli.example]
  auto-tls: no
peer-transport-security: &peer
  cert-file: peer.pem
  key-file: peer.key
  allowed-cn:
    - member
  skip-client-san-verification: on
socket-options:
  # reuse-port: true
log-outputs: [stderr, /var/log/member.log]
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
`;

describe("a configuration file", () => {
  it("accepts the sections of etcd's file", () => {
    assert.deepEqual(values(SECTIONS), {
      name: "solo",
      "discovery-fallback": "proxy",
      "cert-file": "client.pem",
      "key-file": "client.key",
      "client-cert-auth": "false",
      "trusted-ca-file": "ca.pem",
      "client-cert-allowed-hostname": "ui.example,cli.example",
      "auto-tls": "false",
      "peer-cert-file": "peer.pem",
      "peer-key-file": "peer.key",
      "peer-cert-allowed-cn": "member",
      "peer-skip-client-san-verification": "true",
      "log-outputs": "stderr,/var/log/member.log",
      "cipher-suites":
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    });
    const discovery =
      "discovery-config: {token: t, client: {request-timeout: 2000000000, secure: {cacert: c}}}";
    assert.deepEqual(values(discovery), {
      "discovery-token": "t",
      "discovery-request-timeout": "2000000000ns",
      "discovery-cacert": "c",
    });
  });

  it("may reuse a section by its YAML anchor", () => {
    const text =
      "client-transport-security: &tls {cert-file: c, key-file: k}\npeer-transport-security:\n  <<: *tls\n  key-file: p\n";
    assert.deepEqual(values(text), {
      "cert-file": "c",
      "key-file": "k",
      "peer-cert-file": "c",
      "peer-key-file": "p",
    });
  });

  it("has numbers and booleans as in YAML, and durations without a unit in nanoseconds", () => {
    const of = load(
      "quota-backend-bytes: 1e9\nmax-txn-ops: 0x10\nunsafe-no-fsync: Yes\nwatch-progress-notify-interval: 5_000_000_000\ncompaction-sleep-interval: 20ms\nname: 007\n",
    );
    assert.equal(of.quotaBytes, 1e9);
    assert.equal(of.maxTxnOps, 16);
    assert.equal(of.fsync, false);
    assert.equal(of.watchProgressMs, 5_000);
    assert.equal(of.compactionSleepMs, 20);
    assert.equal(of.name, "007");
    assert.deepEqual(of.warnings, []);
    const [warning = ""] = load("grpc-keepalive-timeout: 20").warnings;
    assert.match(warning, /^line 1 of .*: 20 is in nanoseconds, as with etcd: write 20s/);
  });

  it("is accepted in the encodings and with the line ends that editors write", () => {
    const text = "# f\u00fcr eins\nname: eins\nmax-txn-ops: 7\n";
    const files: Readonly<Record<string, string | Uint8Array>> = {
      "a byte-order mark": `\ufeff${text}`,
      "UTF-16, little-endian": Buffer.from(`\ufeff${text}`, "utf16le"),
      "UTF-16, big-endian": Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
      "CR and LF": text.replaceAll("\n", "\r\n"),
      "CR alone": text.replaceAll("\n", "\r"),
    };
    for (const [way, content] of Object.entries(files)) {
      const { name, maxTxnOps } = load(content);
      assert.deepEqual([name, maxTxnOps], ["eins", 7], way);
    }
  });

  it("is the only source of flags, with a warning for each ignored one", () => {
    const { warnings } = load("name: f", "--data-dir=d");
    assert.deepEqual(warnings, [`--data-dir is ignored: ${FILE} is the only source of flags`]);
    assert.match(
      load("# nothing").warnings.join(),
      /sets no flags: all flags have their defaults$/,
    );
    const listening = load("listen-client-urls: http://127.0.0.1:1");
    assert.deepEqual(listening.advertiseClientUrls, ["http://localhost:2379"], "as in etcd");
    assert.match(listening.warnings.join(), /has no advertise-client-urls/);
  });

  it("may have empty documents after the first", () => {
    const { name, warnings } = load("---\nname: a\n---\n# end\n---\n");
    assert.deepEqual([name, warnings], ["a", []]);
  });

  it("may reuse sections that etcd does not know", () => {
    const text =
      "a: &a {cert-file: c}\nb: &b {cert-file: d, key-file: k}\nclient-transport-security:\n  <<: [*a, *b]";
    assert.deepEqual(values(text), { "cert-file": "c", "key-file": "k" });
  });

  it("may spell out etcd's default for initial-cluster, and still change the name", () => {
    const { initialCluster } = load("name: a\ninitial-cluster: default=http://localhost:2380");
    assert.deepEqual([...initialCluster.keys()], ["a"]);
  });

  const ignored: readonly (readonly [string, RegExp])[] = [
    ["debug: false", /debug is a key of an older etcd, and is ignored: write log-level$/],
    ["log-package-levels:", /older etcd/],
    ["log-output: default", /write log-outputs$/],
    ["experimental-max-learners: 1", /write max-learners$/],
    ["experimental-corrupt-check-time: 1h", /older etcd: write corrupt-check-time$/],
    ["client-transport-security: {ca-file: a, trusted-ca-file: a}", /write trusted-ca-file/],
    ["peer-transport-security: {peer-client-cert-auth: false}", /did you mean client-cert-auth/],
    ["peer-transport-security: {peer-client-cert-auth: true, trusted-ca-file: a}", /unknown key/],
    ["client-transport-security: {cert-fiel: ''}", /did you mean cert-file\?$/],
    ["data_dir: b", /ignoring unknown key data_dir: did you mean data-dir\?$/],
    ["managed-by: [{tool: ansible}]", /ignoring unknown key managed-by/],
    ["max-txn-ops: 1\nmax-txn-ops: 128", /which is replaced by a later max-txn-ops$/],
    ["cors: http://a:1\ncors: http://b:1", /which is replaced by a later cors$/],
  ];
  for (const [content, expected] of ignored) {
    it(`is accepted with a warning that names the line: ${JSON.stringify(content)}`, () => {
      const { warnings, maxTxnOps } = load(`name: a\n${content}`);
      assert.equal(warnings.length, 1, warnings.join());
      assert.match(warnings.join(), /^line 2 of /);
      assert.match(warnings.join(), expected);
      assert.equal(maxTxnOps, 128);
    });
  }

  it("counts only with its first document, as in etcd", () => {
    const { name, warnings } = load("name: a\n---\nname: b");
    assert.equal(name, "a");
    assert.match(warnings.join(), /^line 3 of .*: ignoring name, which is in a second YAML/);
  });

  const refusals: readonly (readonly [string | Uint8Array, RegExp])[] = [
    ["name: a\n\thash: 1", /^FILE is not YAML: .*line 2/],
    ["# x\nname:\u00a0a\ndata-dir: b", /line 2 has the character U\+00A0/],
    ["# x\nname = a", /must be a mapping .* in line 2$/],
    [
      Buffer.from("name: a\ndata-dir: /f\xfcr", "latin1"),
      /line 2 is not UTF-8 text: save it as UTF-8/,
    ],
    [Buffer.from("name: a\n", "utf16le"), /line 1 is not UTF-8 text/],
    ["peer-transport-security:\n  cert-fiel: a", /^line 2 .*cert-fiel: did you mean cert-file\?$/],
    ["client-transport-security: {client-cert-auht: true}", /did you mean client-cert-auth\?$/],
    ["peer-transport-security: {peer-client-cert-auth: true}", /did you mean client-cert-auth\?$/],
    ["peer-transport-security: {alowed-cn: [a]}", /^line 1 of FILE: unknown key/],
    ["client-transport-securty: {cert-file: c}", /mean client-transport-security.cert-file\?$/],
    ["client-transport-securty: &a {cert-file: c}", /^line 1 of FILE: unknown key/],
    ["client-transport-securty: &a {cert-file: c}\npeer-transport-security: *a", /unknown key/],
    ["client-transport-secuirty:\n  - trusted-ca-file: a", /^line 1 of FILE: unknown key/],
    ["client-transport-security: {client-cert-auth:true}", /did you mean client-cert-auth\?$/],
    ["client-transport-security: {trusted-ca-file=a}", /did you mean trusted-ca-file\?$/],
    ["caFile: a", /^line 1 of FILE: unknown key caFile/],
    ["tls-min-version: TLS1.2\n---\ntls-min-version: TLS1.3", /^line 3 .* in a second YAML/],
    ["tls_min_version: TLS1.3", /did you mean tls-min-version\?$/],
    ["host-whitlist: a", /did you mean host-whitelist\?$/],
    ["cros: http://a:1", /^line 1 of FILE: unknown key cros/],
    ["enable-grpc-gatway: false", /did you mean enable-grpc-gateway\?$/],
    ["name: a\n---\ncipher-suites: [a]", /^line 3 of FILE: cipher-suites is in a second YAML/],
    [
      "client-transport-security: {trusted-ca-file: a}\nclient-transport-security: {auto-tls: no}",
      /^line 1 of FILE: .*trusted-ca-file is replaced by a later client-transport-security/,
    ],
    ["client-transport-security: a", /^line 1 of FILE: .* is a section/],
    ["name: *other", /^line 1 of FILE: name has no such anchor: \*other$/],
    ["name: a\nmetrics: [{a: 1}]", /^line 2 of FILE: metrics must be a value/],
    ["name: a\n\npre-vote: maybe", /^line 3 of FILE: --pre-vote=maybe must be true or false$/],
    ["heartbeat-interval: 100\nelection-timeout: 100", /^line 2 of FILE: --election-timeout/],
    ["socket-options: &a\n  b: *a", /line 2 of FILE: .* remove it$/],
  ];
  for (const [content, expected] of refusals) {
    it(`is rejected with line and cause: ${JSON.stringify(content.toString())}`, () => {
      assert.match(refusal(content), expected);
    });
  }
});
