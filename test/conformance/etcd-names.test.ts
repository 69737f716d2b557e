/** Under the names etcd, etcdctl and etcdutl, Quorate prints what those programs print, and exits as they do. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { QUORATE_VERSION } from "../../node/base/runtime/version.ts";
import { Client } from "../../src/client/client.ts";
import { Machine } from "./support/machine.ts";

const MEMBER =
  "etcd --listen-client-urls=http://$C1 --advertise-client-urls=http://$C1 --listen-peer-urls=http://$P1";
const READY = "curl -sf --noproxy '*' http://$C1/health";

describe("Quorate under etcd's names", () => {
  let etcd: Machine;
  let quorate: Machine;

  before(async () => {
    [etcd, quorate] = [await Machine.open("etcd"), await Machine.open("quorate")];
    const member = await etcd.start(MEMBER, READY);
    await etcd.sh(`export ETCDCTL_ENDPOINTS=$C1
      for key in a b a c; do etcdctl put $key $RANDOM; done; etcdctl compact 3 --physical
      etcdctl snapshot save s.db; cp s.db ${quorate.folder}`);
    await etcd.stop(member);
  });

  after(async () => {
    for (const machine of [etcd, quorate]) await machine[Symbol.asyncDispose]();
  });

  async function same(line: string, code: number, isErrorSame = false): Promise<void> {
    const [expected, actual] = await Promise.all([etcd.run(line), quorate.run(line)]);
    assert.equal(expected.code, code, `etcd: ${line}: ${expected.stderr}`);
    assert.deepEqual(
      [actual.code, actual.stdout],
      [code, expected.stdout],
      `${line}: ${actual.stderr}`,
    );
    if (code !== 0) assert.match(actual.stderr, /\S/, line);
    const errorOf = (text: string): string | undefined => /^Error: .*/m.exec(text)?.[0];
    if (isErrorSame) assert.equal(errorOf(actual.stderr), errorOf(expected.stderr), line);
  }

  it("prints etcd's versions, and says that it is Quorate", async () => {
    await same("etcd --version | sed '2,3s/:.*//'", 0);
    for (const line of ["etcdctl version", "etcdutl version"]) await same(line, 0);
    for (const line of ["etcd -version", "etcdctl version", "etcdutl version"])
      assert.ok((await quorate.sh(`${line} 2>&1`)).includes(`Quorate ${QUORATE_VERSION}`), line);
  });

  it("reads a snapshot as etcdutl does, in every format and in any order", async () => {
    for (const format of ["simple", "fields", "json", "table"]) {
      await same(`etcdutl --write-out=${format} snapshot status s.db`, 0);
      await same(`etcdutl hashkv s.db -w ${format}`, 0);
    }
    await same("ETCDCTL_WRITE_OUT=json etcdutl snap --timeout 1s stat s.db", 0);
    await same("etcdutl --rev 4 hashkv s.db", 0);
    const table = await etcd.sh("etcdutl snapshot status s.db -w table");
    assert.equal(
      await quorate.sh("ETCDCTL_API=3 etcdctl --endpoints $C1 -w table snapshot status s.db"),
      table,
    );
  });

  it("fails as etcdutl does", async () => {
    for (const [line, code, isErrorSame] of [
      ["snapshot status", 128, true],
      ["snapshot restore s.db s.db", 128, true],
      ["snapshot status s.db -w xml", 4, true],
      ["snapshot status s.db --frobnicate", 1, true],
      ["hashkv", 1, true],
      ["defrag", 1, true],
      ["snapshot status missing.db", 1, false],
      ["snapshot restore s.db --bump-revision 5", 128, false],
      ["snapshot restore s.db --mark-compacted", 128, false],
      ["snapshot restore s.db --data-dir bin", 1, false],
      ["snapshot restore s.db --name a --initial-cluster b=http://$P1", 1, false],
      ["hashkv s.db --rev 100", 1, false],
      ["defrag --data-dir missing", 1, false],
      ["frobnicate", 1, false],
    ] as const)
      await same(`etcdutl ${line}`, code, isErrorSame);
    await same("etcd --frobnicate >/dev/null", 2);
  });

  it("restores with all flags of etcdutl", async () => {
    await same(
      `etcdutl snapshot --name r restore s.db --wal-dir log --initial-cluster r=http://$P1 --initial-cluster-token t \\
        --initial-advertise-peer-urls http://$P1 --initial-memory-map-size 10737418240 --skip-hash-check \\
        --bump-revision 1000000000 --mark-compacted; ls -d r.*`,
      0,
    );
    await Promise.all(
      [etcd, quorate].map((each) => each.start(`${MEMBER} --name r --wal-dir log`, READY)),
    );
    await same(
      "etcdctl --endpoints $C1 get --prefix '' -w fields | grep -E 'Revision|Key|Value'",
      0,
    );
    await same("etcdctl --endpoints $C1 get a --rev 5", 1, true);
    assert.match(
      await quorate.sh("etcdutl defrag --data-dir r.etcd --wal-dir log 2>&1", 1),
      /is in use/,
    );
  });

  it("defragments a stopped member", async () => {
    const line =
      "etcd --listen-client-urls=http://$C2 --advertise-client-urls=http://$C2 --listen-peer-urls=http://$P2 --data-dir full";
    const ready = READY.replace("C1", "C2");
    const member = await quorate.start(line, ready);
    await using client = new Client({ endpoints: [quorate.env["C2"] ?? ""], timeoutMs: 30_000 });
    for (let at = 0; at < 200; at++) await client.kv.put("a", randomBytes(2_000));
    await client.kv.put("a", "kept");
    await quorate.sh("etcdctl --endpoints $C2 compact 202 --physical");
    await quorate.stop(member);
    assert.equal(await quorate.sh("etcdctl defrag --data-dir=full"), "");
    const bytes = Number.parseInt(await quorate.sh("du -bs full/member/store.*"));
    assert.ok(bytes < 100_000, `${bytes} bytes are left of 400,000`);
    await quorate.start(line, ready);
    assert.equal(await quorate.sh("etcdctl --endpoints $C2 get a"), "a\nkept\n");
  });

  it("does not stop a script that defragments etcd's directory before the start", async () => {
    await quorate.sh(`cp -a ${etcd.folder}/default.etcd old; etcdutl defrag --data-dir old`);
    await quorate.sh(`diff -r ${etcd.folder}/default.etcd old`);
  });

  it("names the program that was called, and says what it does not have", async () => {
    for (const [line, code, message] of [
      ["etcd --help", 0, /^Usage: etcd \[flags\]/],
      ["etcdctl get --help", 0, /^usage: etcdctl get /],
      ["etcdutl help snapshot restore", 0, /^usage: etcdutl snapshot restore /],
      ["etcdctl ls", 1, /for "etcdctl": did you mean 'etcdctl get /],
      ["etcdutl snapshot save a", 1, /did you mean 'etcdctl snapshot save'/],
      [
        "etcdutl migrate --data-dir a --target-version 3.6",
        1,
        /"migrate" .*Quorate does not have it/,
      ],
      ["etcd grpc-proxy start", 2, /^etcd: .*Quorate does not have it/],
      [
        "ETCD_ROOT_PASSWORD=a etcd --listen-peer-urls=none",
        2,
        /^etcd: ETCD_ROOT_PASSWORD asks for auth/,
      ],
    ] as const)
      assert.match(await quorate.sh(`${line} 2>&1`, code), message);
  });
});
