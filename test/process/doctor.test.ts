/** `quorate ctl doctor` with one member, and with none. test/conformance/doctor-incidents.test.ts stages the incidents. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:http2";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { EventRecord, type NewEvent } from "../../node/recorder/event-record.ts";
import { Lease } from "../../src/api/gen/methods.ts";
import { silentLogger } from "../../src/base/ports.ts";
import { Client } from "../../src/client/client.ts";
import type { DiskDiagnosis } from "../../src/reports/doctor/disk.ts";
import type { EventsReport } from "../../src/reports/events-report.ts";
import { readLocks } from "../../src/reports/locks.ts";
import { GROUPS, UNSTAGED_ALERTS } from "../support/incidents/table.ts";
import { readRules } from "../support/monitoring.ts";
import { Cluster, refusingEndpoint } from "../support/cluster.ts";
import { assertUnchecked, awaitFinding, doctor } from "../support/doctor.ts";
import { issue, newAuthority, Pki } from "../support/tls.ts";
import { run, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";
import { mountSmall } from "../support/small-disk.ts";
import { putMany, withClient, withMembers } from "../support/members.ts";

/** Events that a healthy member does not record. */
const RARE_EVENTS: readonly NewEvent[] = [
  { kind: "following", cause: "unreadable" },
  { kind: "secondWriter", cause: "writes" },
  { kind: "backlog", cause: "watcher", count: 2_000 },
  { kind: "invalidTlsFiles", cause: "peer" },
  { kind: "damageFound", cause: "" },
  { kind: "failingClient", cause: "turnedAway", count: 1, reason: "HTTP status 404 for /v2" },
  { kind: "rejectedConnections", cause: "clientTls", count: 1, reason: "it has expired" },
];

describe("quorate ctl doctor", () => {
  it("names a client whose watches keep failing, and an advertised URL at which nothing listens", async () => {
    using nobody = await refusingEndpoint();
    await withMembers(
      1,
      [`--advertise-client-urls=http://${nobody.endpoint}`],
      async ({ endpoints }) => {
        await using client = new Client({ endpoints: [endpoints], timeoutMs: 60_000 });
        for (const value of ["1", "2", "3"]) await client.kv.put("k", value);
        await client.kv.compact(4);
        for (let at = 0; at < 22; at++, await sleep(1_000))
          await assert.rejects(
            Array.fromAsync(client.watch("k", { fromRevision: 2 })),
            /compacted/,
          );
        const args = [`--endpoints=${endpoints}`];
        const { cause } = await awaitFinding(args, "failingClient", null);
        assert.match(
          cause,
          /127\.0\.0\.1 .* has been compacted": \d+ calls, such as Watch\/Watch, to m0/,
        );
        await awaitFinding(args, "unreachable", "m0", (one) => one.cause.includes(nobody.endpoint));
      },
    );
  });

  it("mentions leases that pile up without keys", () =>
    withMembers(1, [], async ({ endpoints }) => {
      await using client = new Client({ endpoints: [endpoints], timeoutMs: 60_000 });
      const grant = (id: bigint) => client.call(Lease.leaseGrant, { id, ttl: 3_600 }, "write");
      for (let from = 1; from <= 10_000; from += 500)
        await Promise.all(Array.from({ length: 500 }, (_, at) => grant(BigInt(from + at))));
      await grant(10_001n);
      await client.kv.put("k", "", { lease: 1n });
      const { cause } = await awaitFinding([`--endpoints=${endpoints}`], "emptyLeases", null);
      assert.equal(cause, "10,000 leases have no keys.");
    }));

  it("names clients that wait without an error", () =>
    withMembers(1, ["--max-concurrent-streams=8"], async ({ endpoints }) => {
      const options = { endpoints: [endpoints], timeoutMs: 60_000 };
      const args = [`--endpoints=${endpoints}`];
      const stuck = (text) =>
        awaitFinding(args, "stuckClient", "m0", ({ cause }) => text.test(cause));
      await using client = new Client(options);
      const queue = async (name, value) => {
        for (const id of [1n, 2n].map((at) => at + BigInt(name.length) * 16n)) {
          await client.call(Lease.leaseGrant, { id, ttl: 600 }, "write");
          await client.kv.put(`${name}/${id.toString(16)}`, value, { lease: id });
        }
      };
      await queue("election", "candidate");
      await queue("lock", "");
      const watches = new AbortController();
      const watch = Array.fromAsync(
        client.watch("k", { fromRevision: 506, signal: watches.signal }),
      );
      const leaky = connect(`http://${endpoints}`).on("error", () => {});
      const headers = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch" };
      for (let at = 0; at < 8; at++)
        leaky.request({ ...headers, "content-type": "application/grpc" }).on("error", () => {});
      try {
        await stuck(/\(127\.0\.0\.1\) whose watch begins 500 revisions in the future/);
        await stuck(/\(127\.0\.0\.1\) whose connection is at its limit of 8 open calls/);
        await until("the wait for the lock is reported", 180_000, async () => {
          // A member that is starting or stalled does not know when a key was written. The waiter then asks again.
          const [{ waiters }] = (await readLocks(client, { prefix: Buffer.from("lock") })).locks;
          if (waiters[0].queuedUnixMs === null) {
            await client.kv.delete("lock/42");
            await client.kv.put("lock/42", "", { lease: 0x42n });
          }
          await sleep(2_000);
          const summary = (await doctor(args)).findings.at(-1)?.cause ?? "";
          return /\nNote: Clients are waiting for 1 lock: lock \(/.test(summary);
        });
      } finally {
        leaky.destroy();
        watches.abort();
        await watch.catch(() => {});
      }
      await until("nobody is stuck, although clients still wait in queues", 30_000, async () =>
        (await doctor(args)).findings.every((one) => one.kind !== "stuckClient" || !one.isOngoing),
      );
    }));

  it("waits for as long as its timeout allows if every member is slow to answer", () =>
    withMembers(1, [], async (cluster) => {
      cluster.member(0).signal("SIGSTOP");
      const timeouts = ["--command-timeout=60s", "--dial-timeout=60s"];
      const verdict = doctor([`--endpoints=${cluster.endpoints}`, ...timeouts]);
      await sleep(3_000);
      cluster.member(0).signal("SIGCONT");
      assert.match((await verdict).findings.at(-1).cause, /m0 leads/);
    }));

  it("names the prefix at the quota, but not to a user who may not read it, nor in the report", () =>
    withMembers(1, ["--quota-backend-bytes=1000000", "--bcrypt-cost=4"], async (cluster) => {
      using folder = scratch();
      const anonymous = [`--endpoints=${cluster.endpoints}`];
      const root = [...anonymous, "--user=root:pass-word"];
      const ctl = (line: string) => command(["ctl", ...root, ...line.split(" ")]);
      for (const line of ["user add root:pass-word", "user add guest:other", "auth enable"])
        assert.equal((await ctl(line)).code, 0, line);
      assert.match((await ctl("doctor")).stdout, /^OK {7}m0 leads, and 1 of 1 member answered\./m);

      let count = 0;
      await until("the quota is reached", 30_000, async () => {
        const { stderr } = await ctl(`put payroll/${count++} ${"confidential".repeat(20_000)}`);
        return stderr.includes("space exceeded");
      });
      const file = join(folder.path, "report.json");
      const found = await awaitFinding([...root, `--report=${file}`], "quota", "m0", (one) =>
        one.cause.includes("NOSPACE"),
      );
      assert.deepEqual([found.severity, found.verdict.code], ["problem", 1]);
      assert.match(found.cause, /The largest part is payroll\//);

      const report = readFileSync(file, "utf8");
      assert.match(report, /NOSPACE[^]*"evidence"[^]*"noSpace"/);
      for (const secret of ["payroll", "confidential", "pass-word"])
        for (const form of [secret, btoa(secret.slice(0, 6))])
          assert.ok(!report.includes(form), form);
      assert.equal(statSync(file).mode & 0o077, 0);

      const guest = await doctor([...anonymous, "--user=guest:other"]);
      assert.match(JSON.stringify(guest.findings), /NOSPACE/);
      assert.doesNotMatch(JSON.stringify(guest), /payroll/);
      assertUnchecked(guest, ["growth"], /recent writes of m0 could not be read/);
      const nobody = await command(["ctl", "doctor", ...anonymous]);
      assert.deepEqual(
        [nobody.stdout, nobody.stderr],
        ["", "Error: etcdserver: user name is empty\n"],
      );
    }));

  it("has a staged incident for each alert about members, or a reason why not", () => {
    const staged = Object.values(GROUPS)
      .flat()
      .flatMap(({ incidents }) => incidents)
      .flatMap(({ alerts = [] }) => alerts);
    const covered = [...new Set(staged), ...Object.keys(UNSTAGED_ALERTS)].map(
      (name) => `Quorate${name}`,
    );
    const shipped = new Set(readRules().map(({ alert }) => alert));
    assert.deepEqual(covered.toSorted(), [...shipped].toSorted());
  });

  it("causes no warnings with its own calls, however long they take", () =>
    withMembers(
      2,
      ["--warning-unary-request-duration=1ms", "--election-timeout=5000"],
      async (cluster) => {
        const flags = [`--endpoints=${cluster.endpoints}`];
        await withClient(cluster.member(0), (client) => putMany(client, "k", 64, 256 * 1024));
        assert.match((await doctor(flags)).findings.at(-1)?.cause ?? "", /have the same data/);
        const { stdout } = await command(["ctl", "events", ...flags]);
        const logs = cluster.members.map(({ logFile }) => readFileSync(logFile, "utf8")).join("");
        assert.match(stdout, /slow calls? .*KV\/Put/);
        assert.doesNotMatch(stdout + logs, /HashKV|Events\/List|Usage\//);
      },
    ));

  it("does not call endpoints of two clusters healthy, and examines the larger one", async () => {
    await using single = await Cluster.start({ product: "quorate", members: 1 });
    await using pair = await Cluster.start({ product: "quorate", members: 2 });
    const endpoints = `--endpoints=${single.endpoints},${pair.endpoints}`;
    const { cause } = await awaitFinding([endpoints], "differs", null, (one) =>
      one.cause.includes("the one with m0 and m1"),
    );
    assert.ok(cause.endsWith(`${single.endpoints}.`), cause);
  });

  it("shows the name in a rejected certificate only to root, and ignores a single attempt", async () => {
    using folder = scratch();
    const pki = new Pki(folder.path);
    const options = { members: 1, tls: pki, flags: ["--bcrypt-cost=4"] };
    await using cluster = await Cluster.start({ product: "quorate", ...options });
    const flags = [`--endpoints=${cluster.endpoints}`, ...pki.clientFlags];
    const root = [...flags, "--user=root:pass-word"];
    for (const line of ["user add root:pass-word", "user add guest:other", "auth enable"])
      assert.equal((await command(["ctl", ...root, ...line.split(" ")])).code, 0, line);
    pki.client = issue(newAuthority("other"), { commonName: "billing", uses: ["client"] });
    const attempt = () => assert.rejects(pki.get(`${cluster.member(0).clientUrl}/version`));
    await attempt();
    await until("the attempt is recorded", 30_000, async () =>
      (await command(["ctl", "events", ...root])).stdout.includes("CN=billing"),
    );
    assert.doesNotMatch(JSON.stringify(await doctor(root)), /locked out/);
    for (let at = 0; at < 8; at++, await sleep(3_000)) await attempt();
    const found = await awaitFinding(root, "rejectedConnections", null);
    assert.match(found.cause, /127\.0\.0\.1 .*'CN=billing' is from 'CN=other'/);
    assert.doesNotMatch(found.verdict.findings.at(-1)?.cause ?? "", /found in: [^.]*certificates/);
    const guest = await awaitFinding([...flags, "--user=guest:other"], "rejectedConnections", null);
    assert.doesNotMatch(JSON.stringify(guest), /billing|127\.0\.0\.1/);
  });

  it(
    "shares its events with the last release, as a command and after a rollback",
    { skip: NO_RELEASED_BUILD },
    async () => {
      using released = unpackReleasedBuild(PREVIOUS_RELEASE);
      await using cluster = await Cluster.start({ product: "quorate", members: 1 });
      const member = cluster.member(0);
      await member.stop("SIGTERM");
      const record = new EventRecord(join(member.dataDir, "member", "events"), silentLogger);
      await record.load();
      for (const event of RARE_EVENTS) record.add(event);
      await record.close();

      const endpoints = `--endpoints=${cluster.endpoints}`;
      const kindsOf = (json: string): string[] =>
        (JSON.parse(json) as EventsReport).events.map(({ kind }) => kind);
      for (const build of [member.command, released.command]) {
        member.command = build;
        cluster.restart(member);
        await member.awaitHealthy();
        const old = (...words: string[]) => run([...released.command, "ctl", endpoints, ...words]);
        const [events, diagnosis] = await Promise.all([old("events", "-w", "json"), old("doctor")]);
        const own = await command(["ctl", endpoints, "events", "-w", "json"]);
        for (const { kind } of RARE_EVENTS)
          for (const { stdout } of [events, own]) assert.ok(kindsOf(stdout).includes(kind), kind);
        assert.equal(diagnosis.stderr, "");
        assert.match(diagnosis.stdout, /^OK {7}m0 leads/m);
        await member.stop("SIGTERM");
      }
    },
  );

  it("finds a problem if no member answers, and says if it cannot write the report", async () => {
    using folder = scratch();
    using closed = await refusingEndpoint();
    const flags = [`--endpoints=${closed.endpoint}`, "--command-timeout=200ms"];
    const report = `--report=${folder.path}/no/file`;
    const { code, stdout, stderr } = await command(["ctl", "doctor", ...flags, report]);
    assert.equal(code, 1);
    assert.match(
      stdout,
      /^PROBLEM {2}now: No member answers: .*\n {9}Effect: .*\n {9}Remedy: .*\n$/,
    );
    assert.match(stderr, /^Error: the report was not written: .*no such file/);
  });

  it("measures a disk without a cluster, and leaves nothing behind, even if it is interrupted", async () => {
    using folder = scratch();
    const words = ["ctl", "doctor", `--disk=${folder.path}`, "-w", "json"];
    const { disk, findings } = JSON.parse((await command(words)).stdout) as DiskDiagnosis;
    assert.ok(disk.writes > 0 && disk.medianMs > 0 && disk.medianMs <= disk.worstMs);
    assert.match(findings.map(({ cause }) => cause).join(), /A durable write takes/);
    await command(words, { signal: AbortSignal.timeout(20) });
    await until("the file is gone", 30_000, () => readdirSync(folder.path).length === 0);
    const { code, stderr } = await command(["ctl", "doctor", `--disk=${folder.path}/absent`]);
    assert.equal(code, 1);
    assert.match(stderr, /absent cannot be written \(ENOENT\)/);
  });

  it("does not write to a disk that it could fill", async (context) => {
    const small = mountSmall(40);
    if (typeof small === "string") return context.skip(small);
    using mounted = small;
    const { code, stderr } = await command(["ctl", "doctor", `--disk=${mounted.path}`]);
    assert.equal(code, 1);
    assert.match(stderr, /has only 40.0 MiB free/);
  });
});
