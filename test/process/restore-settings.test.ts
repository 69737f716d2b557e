/** A restore and the member that starts from it agree on the cluster, and clients of the old cluster notice the restore. */
import assert from "node:assert/strict";
import { existsSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, commandOf, MAIN } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { databaseOf, scratch, withDigest } from "../support/fixtures/offline.ts";
import { MachineFixture } from "../support/fixtures/state-machine.ts";
import { run, succeed } from "../support/tools.ts";

const PEER_URL = "http://127.0.0.1:1";
const PAIR = `a=${PEER_URL},b=http://127.0.0.1:2`;
const SETTINGS = {
  name: "a",
  "initial-advertise-peer-urls": PEER_URL,
  "initial-cluster": PAIR,
  "initial-cluster-token": "ours",
};
const variablesOf = (prefix: string): Record<string, string> =>
  Object.fromEntries(
    Object.entries(SETTINGS).map(([name, value]) => [
      prefix + name.toUpperCase().replaceAll("-", "_"),
      value,
    ]),
  );

describe("a restore", () => {
  const folder = scratch();
  const [file, configFile] = [join(folder.path, "revision-2.db"), join(folder.path, "member.yaml")];

  before(async () => {
    const source = await MachineFixture.open();
    source.put("k", "v");
    writeFileSync(file, withDigest(await databaseOf(source)));
    writeFileSync(configFile, JSON.stringify({ ...SETTINGS, "cert-file": "absent.pem" }));
  });
  after(() => folder[Symbol.dispose]());

  async function restore(environment: Record<string, string>, ...flags: readonly string[]) {
    using target = scratch();
    const args = ["snapshot", "restore", file, `--data-dir=${target.path}`, ...flags];
    const { code, stdout, stderr } = await command(args, { environment });
    return { code, stderr, ids: stdout.split(", ").slice(1, 3) };
  }

  it("creates the same member from flags, variables, and a configuration file", async () => {
    const flags = Object.entries(SETTINGS).map(([name, value]) => `--${name}=${value}`);
    const { ids } = await restore({}, "--keep-revision", ...flags);
    assert.equal(ids.length, 2);
    for (const [environment, ...more] of [
      [variablesOf("QUORATE_")],
      [variablesOf("ETCD_")],
      [{ ...variablesOf("QUORATE_"), QUORATE_NAME: "b" }, "--name=a"],
      [{ QUORATE_CONFIG_FILE: configFile, QUORATE_NAME: "b" }],
      [{}, `--config-file=${configFile}`],
    ] as const) {
      const found = await restore(environment, "--keep-revision", ...more);
      assert.deepEqual(found.ids, ids, found.stderr);
      assert.doesNotMatch(found.stderr, /\(default\)/);
    }
  });

  it("asks for the minimum revision or the members if the member's settings need them", async () => {
    for (const [environment, missing] of [
      [variablesOf("QUORATE_"), /pass --min-revision=/],
      [{ QUORATE_DISCOVERY_SRV: "example.test" }, /list them in --initial-cluster/],
    ] as const) {
      const { code, stderr } = await restore(environment);
      assert.equal(code, 2);
      assert.match(stderr, missing);
    }
  });

  it("keeps the revision and ignores the member's variables under etcd's names", async () => {
    for (const name of ["etcdutl", "etcdctl"]) {
      using place = scratch();
      const [program, wal] = [join(place.path, name), join(place.path, "wal")];
      symlinkSync(MAIN, program);
      const { stderr } = await run([process.execPath, program, "snapshot", "restore", file], {
        cwd: place.path,
        env: { ...variablesOf("ETCD_"), QUORATE_WAL_DIR: wal },
      });
      assert.match(stderr, /^Restored revision 2 [^]*name +default \(default\)/);
      assert.equal(existsSync(wal), false);
    }
  });

  it("without the member's settings gives data that one of several members does not serve", async () => {
    using target = scratch();
    const dataDir = `--data-dir=${target.path}`;
    await succeed([...commandOf("quorate"), "snapshot", "restore", file, dataDir]);
    const urls = ["listen-peer-urls", "listen-client-urls", "advertise-client-urls"].map(
      (flag) => `--${flag}=http://127.0.0.1:0`,
    );
    const { code, stdout, stderr } = await run([...commandOf("quorate"), dataDir, ...urls], {
      env: variablesOf("QUORATE_"),
    });
    assert.match(
      stdout + stderr,
      /a new cluster of one member, but --initial-cluster also lists b/,
    );
    assert.equal(code, 2);
  });

  it("ends the watches of the old cluster, and lets its fencing tokens grow", async () => {
    await using cluster = await Cluster.start({ product: "quorate", members: 1 });
    const member = cluster.member(0);
    await using client = new Client({ endpoints: [member.endpoint] });
    const token = async (): Promise<number> => {
      await using lock = await client.lock("job");
      return lock.revision;
    };
    for (let count = 0; count < 10; count++) await client.kv.put("k", `${count}`);
    const earlier = await token();
    const watch = client.watch("k", { fromRevision: 11 })[Symbol.asyncIterator]();
    await watch.next();

    await member.stop("SIGKILL");
    rmSync(member.dataDir, { recursive: true });
    const self = [`--name=${member.name}`, `--initial-advertise-peer-urls=${member.peerUrl}`];
    await command(["snapshot", "restore", file, `--data-dir=${member.dataDir}`, ...self]);
    cluster.restart(member);
    await cluster.awaitHealthy();
    assert.ok((await token()) > earlier);
    await assert.rejects(watch.next(), /compacted/);
  });
});
