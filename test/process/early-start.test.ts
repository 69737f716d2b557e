/** A start that fails for a reason that may pass by itself does not exit with 2, after which a supervisor gives up. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, it } from "node:test";
import { indicatesDamagedData } from "../../operator/cluster/plan/pod-diagnosis.ts";
import { commandOf, freePorts } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { type Finished, run } from "../support/tools.ts";

const home = mkdtempSync(join(tmpdir(), "quorate-early-start-"));
after(() => rmSync(home, { recursive: true, force: true }));

const pki = new Pki(join(home, "pki"));
pki.replace("half.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
const [client, peer] = await freePorts(2);

function peerTls(certificate: string): string[] {
  return [`--peer-cert-file=${pki.path(certificate)}`, `--peer-key-file=${pki.path("peer.key")}`];
}

/** `files` are created first. */
async function start(flags: readonly string[], files: readonly string[] = []): Promise<Finished> {
  const cwd = mkdtempSync(join(home, "case-"));
  for (const file of files) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), "");
  }
  const common = [
    "--data-dir=data",
    `--listen-client-urls=http://127.0.0.1:${client}`,
    `--advertise-client-urls=http://127.0.0.1:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
  ];
  return await run([...commandOf("quorate"), ...common, ...flags], { cwd, timeoutMs: 180_000 });
}

const ETCD_WAL = "wal/0000000000000000-0000000000000000.wal";
const cases: readonly (readonly [what: string, says: RegExp, flags: string[], files?: string[]])[] =
  [
    ["its configuration file", /cannot be read \(ENOENT/, ["--config-file=disk/a.yaml"]],
    ["the directory of its log", /--log-outputs/, ["--log-outputs=disk/a.log"]],
    ["its certificate", /cannot be read \(ENOENT/, peerTls("absent.pem")],
    ["the rest of its certificate", /damaged certificate/, peerTls("half.pem")],
    [
      "the key for tokens",
      /--auth-token/,
      ["--auth-token=jwt,sign-method=HS256,priv-key=disk/key"],
    ],
    ["the disk with etcd's WAL", /has no WAL/, ["--wal-dir=wal"], ["data/member/snap/db"]],
    ["the disk with etcd's database", /db is missing/, ["--wal-dir=wal"], [ETCD_WAL]],
  ];
for (const [what, says, flags, files] of cases)
  it(`a member exits with 1 if it lacks ${what}`, async () => {
    const { code, stderr } = await start(flags, files);
    assert.match(stderr, says);
    assert.equal(code, 1, stderr);
  });

it("a member exits with 2 if its directory has files that it rejects", async () => {
  const { code, stderr } = await start([], ["data/member/letter"]);
  assert.match(stderr, /was not created by Quorate/);
  assert.equal(code, 2, stderr);
});

it("the operator does not take a damaged certificate for a damaged disk", async () => {
  const { code, stderr } = await start([...peerTls("half.pem"), "--boot-dir=boot"]);
  assert.match(stderr, /damaged certificate/);
  assert.equal(indicatesDamagedData({ exitCode: code ?? 1, message: stderr }), false);
});
