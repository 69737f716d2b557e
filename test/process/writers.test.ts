/** The clients that write most, the limits of prefixes, and the forecast, as `quorate ctl usage` shows them of real members. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Usage } from "../../src/api/gen/methods.ts";
import { toKey } from "../../src/base/bytes.ts";
import { Client, compare, op } from "../../src/client/client.ts";
import type { UsageReport } from "../../src/reports/usage-report.ts";
import { readUsage } from "../../src/reports/usage.ts";
import type { WritersReport } from "../../src/reports/writers-report.ts";
import { readWriters } from "../../src/reports/writers.ts";
import { Cluster } from "../support/cluster.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { awaitLeader, STABLE, withMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const WIDGETS = "/registry/example.com/widgets/";

function placesOf({ writers }: Pick<WritersReport, "writers">): string[] {
  return writers.map(({ client, prefix }) => `${client.replace(/ \(.*/, "")} ${prefix.text}`);
}

describe("writers", { concurrency: true }, () => {
  it("are named by certificate and program, across members and the gateway, also if a member is down", async (t) => {
    const pki = new Pki(mkdtempSync(join(tmpdir(), "writers-")));
    t.after(() => rmSync(pki.folder, { recursive: true }));
    const cluster = await Cluster.start({
      product: "quorate",
      members: 3,
      tls: pki,
      flags: STABLE,
    });
    await cluster.use(async () => {
      const pair = issue(pki.authority, { commonName: "apiserver", uses: ["client"] });
      const tls = { ca: pki.trusted, cert: pair.certificate, key: pair.key };
      for (const at of [0, 1]) {
        await using client = new Client({ endpoints: [cluster.member(at).clientUrl], tls });
        await client.kv.put(`${WIDGETS}prod/w${at}`, Buffer.alloc(100_000));
      }
      const options = {
        ...tls,
        method: "POST",
        agent: false,
        headers: { "user-agent": "cron/2 (x)" },
      };
      const post = request(`${cluster.member(1).clientUrl}/v3/kv/put`, options);
      post.end(JSON.stringify({ key: btoa("/jobs/1"), value: btoa("v") }));
      await once(post, "response");
      post.destroy();
      await cluster.member(2).stop("SIGKILL");

      const words = [
        "ctl",
        "usage",
        `--endpoints=${cluster.member(0).clientUrl}`,
        ...pki.clientFlags,
      ];
      const { code, stdout, stderr } = await command(words);
      assert.equal(code, 0, stderr);
      assert.match(stdout, /^CLIENT \(LAST \d+s\) +WRITES TO +WRITES\/s +BYTES\/s +MEMBERS$/m);
      assert.match(
        stdout,
        /^apiserver at 127\.0\.0\.1 \(\S+\) +\/registry\/example\.com\/widgets\/ \(mostly prod\/\) .* m0,m1$/m,
      );
      assert.match(stdout, /^127\.0\.0\.1 \(cron\/2\) +\/jobs\/ .* m1$/m);
      assert.match(stderr, /Could not get the list of writers from m2: it cannot be reached/);
      const under = JSON.parse(
        (await command([...words, "/jobs/", "-w", "json"])).stdout,
      ) as WritersReport;
      assert.deepEqual(placesOf(under), ["127.0.0.1 /jobs/"]);
    });
  });

  it("count what was written or lacked space: not a branch that was not taken, an invalid put, or a delete of nothing", async () => {
    await withMembers(
      1,
      ["--prefix-limits=/full/=1KiB", "--quota-backend-bytes=100000"],
      async (cluster) => {
        await using client = new Client({
          endpoints: [(await awaitLeader(cluster)).endpoint],
          ...PATIENT,
        });
        const { kv } = client;
        await kv.put("/full/1", Buffer.alloc(2_000));
        await assert.rejects(kv.put("/full/2", "v"), /space exceeded/);
        await assert.rejects(kv.put("/rejected/1", "v", { lease: 77n }), /lease not found/);
        await kv.delete("/absent/1");
        await kv
          .txn()
          .if(compare.version("/absent/1", ">", 0))
          .do(op.put("/skipped/1", "v"))
          .else(op.get("/full/1"), op.put("/taken/1", "12"), op.put("/taken/2", "34"))
          .commit();
        await kv.delete({ prefix: "/taken/" });
        await kv.put("/full/1", "", { keepValue: true });
        const large = kv.txn().do(op.put("/large/1", Buffer.alloc(200_000)), op.delete("/full/1"));
        await assert.rejects(large.commit(), /space exceeded/);
        const { writers } = await client.call(Usage.listWriters, { sinceStart: false }, "local");
        const byPrefix = [...Map.groupBy(writers, ({ prefix }) => toKey(prefix))];
        const sums = byPrefix.map(([prefix, counts]) => [
          prefix,
          counts.reduce((sum, { writes }) => sum + writes, 0),
          counts.reduce((sum, { bytes }) => sum + bytes, 0),
          counts.reduce((sum, { rejected }) => sum + rejected, 0),
        ]);
        const copied = (await readUsage(client, { prefix: Buffer.from("/full/") })).total.liveBytes;
        assert.deepEqual(sums, [
          ["/full/", 3, 2_015 + copied, 1],
          ["/taken/", 4, 20, 0],
          ["/large/", 1, 200_008, 1],
        ]);
      },
    );
  });

  it("and limits are shown to a user only as far as it may read, and other users' clients only to root", async () => {
    const flags = ["--bcrypt-cost=4", "--prefix-limits=/own/=1MiB,/secret/deep/=1KiB"];
    await withMembers(1, flags, async (cluster) => {
      const endpoints = [cluster.endpoints];
      const as = (name: string): Client =>
        new Client({ endpoints, user: { name, password: "secret" } });
      await using root = as("root");
      await using own = as("own");
      await using reader = as("reader");
      for (const [role, prefix] of [
        ["own", "/own/"],
        ["reader", ""],
      ] as const) {
        await root.auth.addRole(role);
        await root.auth.grantPermission(role, "readwrite", { prefix });
      }
      for (const name of ["root", "own", "reader"]) {
        await root.auth.addUser(name, "secret", PATIENT);
        await root.auth.grantRole(name, name);
      }
      await root.auth.enable();
      await root.kv.put("/secret/deep/1", Buffer.alloc(5_000));
      await own.kv.put("/own/1", Buffer.alloc(300_000));
      await assert.rejects(own.kv.put("/secret/2", "v"), /permission denied/);

      const seen = async (client: Client): Promise<unknown> => {
        const report = await readWriters(client);
        assert.deepEqual((await readUsage(client)).limits, report.limits);
        return [
          placesOf(report),
          report.limits.map(({ prefix }) => prefix.text),
          report.gaps.length,
        ];
      };
      const limits = ["/secret/deep/", "/own/"];
      const mine = "own at 127.0.0.1 /own/";
      assert.deepEqual(await seen(root), [[mine, "root at 127.0.0.1 /secret/"], limits, 0]);
      assert.deepEqual(await seen(reader), [
        ["other clients /own/", "other clients /secret/"],
        limits,
        1,
      ]);
      assert.deepEqual(await seen(own), [[mine], ["/own/"], 1]);

      const words = ["ctl", "usage", `--endpoints=${cluster.endpoints}`, "--user=root:secret"];
      const { stdout } = await command(words);
      assert.match(stdout, /LARGEST +LIMIT\n\/own\/ .* 1\.0 MiB \(28% used\)\n\/secret\/ .* -\n/);
      assert.match(
        stdout,
        /^LIMITED PREFIX +LIVE +LIMIT\n\/secret\/deep\/ +4\.9 KiB +1\.0 KiB \(reached\)\n\n/m,
      );
      const { rows } = JSON.parse((await command([...words, "-w", "json"])).stdout) as UsageReport;
      assert.deepEqual(
        rows.map(({ limit }) => limit?.limitBytes),
        [1024 * 1024, undefined],
      );
    });
  });

  it("that fill the store cause a warning, which ends with the flood", async () => {
    await withMembers(1, [`--quota-backend-bytes=${64 << 20}`], async (cluster) => {
      await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
      const words = ["ctl", "usage", `--endpoints=${cluster.endpoints}`];
      let keys = 0;
      const isWarned = async (): Promise<boolean> => {
        await client.kv.put(`/flood/${keys++}`, Buffer.alloc(50_000));
        if ((await readWriters(client)).fullInMs === null) return false;
        return /\nWARNING: The database reaches its quota in \d+[sm] .*\n$/.test(
          (await command(words)).stdout,
        );
      };
      await until("usage warns", 120_000, isWarned, 250);
      const isCalm = async (): Promise<boolean> => (await readWriters(client)).fullInMs === null;
      await until("the forecast ends", 120_000, isCalm, 500);
      assert.doesNotMatch((await command(words)).stdout, /reaches/);
    });
  });
});
