// @needs quiet, root
/** `quorate ctl doctor` names the member and the cause of real faults. Needs root, for namespaces and a control group. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertDefined } from "../../src/base/assert.ts";
import { Client } from "../../src/client/client.ts";
import type { Finding, FindingKind } from "../../src/reports/doctor-report.ts";
import { createNetwork, Machine } from "../chaos/machines.ts";
import { QUICK } from "../process/support.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { awaitFinding, doctor, named } from "../support/doctor.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { command } from "../unit/node/cli/command-io.ts";
import { CpuLimit } from "./support/cpu-limit.ts";
import { divert } from "../support/damage.ts";

// The members get a network and disks that only this process sees.
if (process.env["HAS_OWN_NETWORK"] === undefined) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const words = ["env", "HAS_OWN_NETWORK=1", "unshare", "--net", "--mount", ...again];
  process.execve?.("/usr/bin/env", words, process.env);
}
assert.ok(process.env["HAS_OWN_NETWORK"]);
createNetwork();

const MIB = 1024 * 1024;

const PRELOADS = ["slow-disk-preload.ts", "wrong-clock-preload.ts"]
  .map((name) => `--import=${new URL(`../support/${name}`, import.meta.url).href}`)
  .join(" ");

/** Repeats a call in `workers` loops, whether it fails or not, until it is disposed of. */
function repeat(workers: number, call: (worker: number) => Promise<unknown>): AsyncDisposable {
  let isOver = false;
  const loop = async (worker: number): Promise<void> => {
    await call(worker).catch(() => sleep(50));
    return isOver ? undefined : loop(worker);
  };
  const loops = Array.from({ length: workers }, (_, worker) => loop(worker));
  return {
    [Symbol.asyncDispose]: async () => {
      isOver = true;
      await Promise.all(loops);
    },
  };
}

describe("doctor on three members with faults", { timeout: 900_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-doctor-"));
  const limits = ["m0", "m1", "m2"].map((name) => new CpuLimit(name));
  const machines = limits.map((limit, number) => {
    const env = ["env", `NODE_OPTIONS=${PRELOADS}`, `CLOCK_FILE=${folder}/m${number}.clock`];
    // `ip netns exec` hides the control groups. The mounts of this process have them.
    const mounts = ["nsenter", `--mount=/proc/${process.pid}/ns/mnt`];
    const member = [...commandOf("quorate"), `--quota-backend-bytes=${48 * MIB}`];
    return new Machine(number, folder, [...mounts, ...limit.prefix, ...env, ...member]);
  });
  const initial = machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  const endpointOf = ({ address, port }: Machine): string => `${address}:${port}`;
  const endpoints = machines.map(endpointOf);
  const client = new Client({ endpoints, timeoutMs: 2_000 });
  const clients = endpoints.map((one) => new Client({ endpoints: [one], timeoutMs: 3_000 }));
  const at = (machine: Machine): Client =>
    assertDefined(clients[machines.indexOf(machine)], "a client");
  let trickle: AsyncDisposable;
  let sinceMs = 0;
  let leader: Machine;
  let follower: Machine;
  let third: Machine;
  /** Its episode of slow writes may still be open. */
  let slowed: Machine | null = null;

  const flags = (): string[] => [
    `--endpoints=${endpoints.join()}`,
    `--since=${new Date(sinceMs).toISOString()}`,
  ];
  const put = (machine: Machine, key: string, bytes: number): Promise<unknown> =>
    at(machine).kv.put(key, randomBytes(bytes));
  const hasElection = ({ effect }: Finding): boolean => effect.includes(`over from ${leader.name}`);

  /** No other member may be blamed for a problem that has begun in this test. */
  async function expect(
    kind: FindingKind,
    culprit: Machine,
    isComplete?: (finding: Finding) => boolean,
    more: readonly string[] = ["--quick"],
  ): ReturnType<typeof awaitFinding> {
    const found = await awaitFinding([...flags(), ...more], kind, culprit.name, isComplete);
    const { findings, code } = found.verdict;
    const problems = findings.filter(({ severity }) => severity === "problem");
    const others = problems.filter(
      ({ member, unixMs }) => member !== culprit.name && (unixMs ?? sinceMs) >= sinceMs,
    );
    assert.deepEqual(others, []);
    assert.equal(code, problems.length > 0 ? 1 : 0);

    return found;
  }

  async function awaitWhole(): Promise<void> {
    for (const machine of machines)
      await until(`${machine.name} serves`, 60_000, () =>
        put(machine, "k", 1).then(Boolean, () => false),
      );
  }

  async function end(machine: Machine, signal: NodeJS.Signals): Promise<void> {
    machine.signal(signal);
    await until(`${machine.name} has ended`, 30_000, () => !machine.isRunning);
  }

  before(async () => {
    for (const machine of machines) machine.start(initial);
    await awaitWhole();
    trickle = repeat(3, async (worker) => {
      await clients[worker]?.kv.put(`trickle/${worker}`, "v");
      await sleep(50);
    });
  });
  beforeEach(async () => {
    await awaitWhole();
    const leading = await client.maintenance.leader();
    const isLeader = (machine: Machine): number => Number(endpointOf(machine) === leading);
    const [first, second, last] = machines.toSorted((a, b) => isLeader(b) - isLeader(a));
    assert.ok(first && second && last);
    [leader, follower, third] = [first, second, last];
    sinceMs = Date.now();
  });
  afterEach(() => {
    for (const machine of machines) machine.start(initial);
  });
  after(async () => {
    await trickle[Symbol.asyncDispose]();
    for (const each of [client, ...clients]) each.close();
    for (const machine of machines) machine.remove();
    await until("the members have ended", 30_000, () => limits.every(({ isEmpty }) => isEmpty));
    for (const limit of limits) limit[Symbol.dispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  it("reports nothing on a healthy cluster under load, since its start", async () => {
    let calls = 0;
    await using _load = repeat(32, async (worker) => {
      await (worker % 4 === 0
        ? client.kv.put(`load/${worker}`, randomBytes(512))
        : client.kv.get("load/0"));
      // Clients' own mistakes are not the cluster's.
      if (++calls % 50 === 0) await client.leases.revoke(1n);
    });
    // The members' vitals span ten seconds.
    const isEnough = (): boolean => calls >= 5_000 && Date.now() - sinceMs >= 10_000;
    await until("enough calls were made", 120_000, isEnough);
    const verdict = await doctor([`--endpoints=${endpoints.join()}`]);
    assert.deepEqual(
      [verdict.findings.length, verdict.gaps, verdict.code],
      [1, [], 0],
      JSON.stringify(verdict),
    );
    assert.match(verdict.findings[0]?.cause ?? "", /m0, m1, and m2 have the same data/);
  });

  it("a killed leader, while it is down and afterward, and the lease that was renewed through it", async () => {
    const { id } = await at(leader).leases.grant(3);
    await client.kv.put("held", "v", { lease: id });
    await using _renewals = repeat(1, () =>
      at(leader)
        .leases.renew(id)
        .then(() => sleep(300)),
    );
    await sleep(1_500);
    sinceMs = Date.now();
    await end(leader, "SIGKILL");
    const down = await expect("down", leader, ({ effect }) => effect.includes("1 lease ended"));
    assert.ok(hasElection(down), down.effect);
    assert.match(down.cause, /nothing listens/);
    leader.start(initial);
    await awaitWhole();
    const crashed = await expect("crashed", leader, hasElection);
    assert.deepEqual([crashed.severity, crashed.isOngoing], ["problem", false]);
    assert.ok(Math.abs((crashed.unixMs ?? 0) - sinceMs) < 2_000);
  });

  it("a paused leader, and not the peers that it finds silent when it wakes up", async () => {
    leader.signal("SIGSTOP");
    try {
      assert.match((await expect("down", leader, hasElection)).cause, /paused or hangs/);
    } finally {
      leader.signal("SIGCONT");
    }
    const { verdict } = await expect("paused", leader, hasElection);
    assert.doesNotMatch(named(verdict).join(), /partition|slowNetwork/);
  });

  it("a leader that loses its office to a slow disk", async () => {
    slowed = leader;
    leader.harmDisk(3_000);
    try {
      await until("another member leads", 30_000, async () => {
        const status = await client.maintenance.status({ endpoint: endpointOf(follower) });
        return (
          status.leader === status.header?.memberId ||
          (await client.maintenance.leader().catch(() => "")) === endpointOf(third)
        );
      });
    } finally {
      leader.harmDisk(null);
    }
    await expect("slowDisk", leader, hasElection);
  });

  it("a partitioned leader, while it is cut off", async () => {
    for (const other of [follower, third]) leader.cut(other, true);
    try {
      const { cause, severity } = await expect("partition", leader, hasElection);
      assert.match(cause, /cut off from m\d and m\d/);
      assert.equal(severity, "problem");
    } finally {
      for (const other of [follower, third]) leader.cut(other, false);
    }
  });

  it("a follower whose disk is slow at every write", async () => {
    const fresh = follower === slowed ? third : follower;
    fresh.harmDisk(150);
    try {
      await expect(
        "slowDisk",
        fresh,
        ({ isOngoing, cause }) => isOngoing && /WAL \d+ times/.test(cause),
      );
    } finally {
      fresh.harmDisk(null);
    }
  });

  it("a member with a slow network, although it finds its peers just as slow", async () => {
    const queue = (...words: string[]): unknown =>
      execFileSync("tc", ["-n", third.name, "qdisc", ...words]);
    await put(third, "large", 2_000);
    queue("add", "dev", "eth0", "root", "tbf", "rate", "400kbit", "burst", "3000", "latency", "2s");
    try {
      // The responses keep the queue of its link filled for a quarter of a second.
      await using _load = repeat(6, () => at(third).kv.get("large", { serializable: true }));
      await expect("slowNetwork", third);
    } finally {
      queue("del", "dev", "eth0", "root");
    }
  });

  it("a member that its CPU limit throttles", async () => {
    const limit = limits[machines.indexOf(follower)];
    limit?.set(0.02);
    try {
      await using _load = repeat(8, () => put(follower, "throttled", 100));
      await expect("throttled", follower);
    } finally {
      limit?.set(null);
    }
  });

  it("a wrong clock, which does not shift the time of that member's events", async () => {
    const file = join(folder, `${third.name}.clock`);
    writeFileSync(file, "600000");
    try {
      const { unixMs } = await expect(
        "clock",
        third,
        (one) => one.unixMs !== null && /10 min ahead/.test(one.cause),
      );
      assert.ok(unixMs !== null && unixMs > sinceMs - 5_000 && unixMs < Date.now() + 5_000);
    } finally {
      writeFileSync(file, "0");
    }
    await expect(
      "clock",
      third,
      ({ isOngoing, unixMs }) => !isOngoing && (unixMs ?? 0) < Date.now(),
    );
  });

  it("a full disk", async () => {
    follower.fill(true);
    try {
      await expect("diskFull", follower, ({ severity }) => severity === "problem");
    } finally {
      follower.fill(false);
    }
  });

  it("a heavy caller that makes calls slow", async () => {
    for (let from = 0; from < 10_000; from += 100) {
      const keys = Array.from({ length: 100 }, (_, next) => `many/${from + next}`);
      await Promise.all(keys.map((key) => put(leader, key, 100)));
    }

    const list = (): Promise<unknown> =>
      at(third).kv.range({ prefix: "many/" }, { timeoutMs: 20_000 });
    await using load = new AsyncDisposableStack();
    load.use(repeat(48, list));
    // A faster machine needs more callers before calls are slow.
    using _more = setInterval(() => load.use(repeat(48, list)), 3_000);
    const { cause } = await expect("heavyCaller", third);
    assert.match(cause, /The client at 10\.89\.0\.254 made [\d,]+ calls/);
  });

  it("a lost quorum, while it lasts and afterward", async () => {
    await Promise.all([end(follower, "SIGKILL"), end(third, "SIGKILL")]);
    const { cause, verdict } = await awaitFinding(flags(), "noQuorum", null);
    const both = [follower.name, third.name].toSorted().join(" and ");
    assert.ok(cause.includes(`${both} cannot be reached`), cause);
    assert.equal(verdict.code, 1);
    for (const machine of machines) machine.start(initial);
    await awaitWhole();
    const past = await awaitFinding(flags(), "noQuorum", null, ({ isOngoing }) => !isOngoing);
    assert.ok(past.cause.includes(both), past.cause);
  });

  it("a member whose data differs", async () => {
    await put(follower, "diverted", 10);
    await end(follower, "SIGTERM");
    await divert(join(folder, follower.name, "data"), "diverted");
    follower.start(initial);
    await awaitWhole();
    const { verdict } = await expect("differs", follower, undefined, []);
    assert.doesNotMatch(named(verdict).join(), /restarted/);
  });

  it("the quota, and the prefix that has filled it", async () => {
    let count = 0;
    await until("the alarm is raised", 60_000, async () => {
      await put(leader, `hog/${count++}`, MIB).catch(() => {});
      return (await client.maintenance.alarms()).length > 0;
    });
    // Any member may be the first to reach its quota.
    const [alarm] = await client.maintenance.alarms();
    const members = await client.cluster.list();
    const { cause } = await awaitFinding(
      flags(),
      "quota",
      members.find(({ id }) => id === alarm?.memberId)?.name ?? "",
      ({ severity }) => severity === "problem",
    );
    assert.match(cause, /NOSPACE.* of its quota of 48\.0 MiB\..* largest part is hog\//);
  });
});

describe("doctor with TLS and users", { timeout: 300_000 }, () => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-doctor-")));
  let cluster: Cluster;
  const flags = (...more: string[]): string[] => [
    `--endpoints=${cluster.endpoints}`,
    ...pki.clientFlags,
    ...more,
  ];

  before(async () => {
    const notAfter = new Date(Date.now() + 3 * 86_400_000);
    const order = { commonName: "server", names: ["127.0.0.1"], uses: ["server"] } as const;
    pki.write("short", issue(pki.authority, { ...order, notAfter }));
    const short = [`--cert-file=${pki.path("short.pem")}`, `--key-file=${pki.path("short.key")}`];
    const flagsOf = (at: number): string[] => (at === 1 ? short : []);
    cluster = await Cluster.start({ product: "quorate", members: 3, tls: pki, flagsOf });
    const users = ["root:secret", "client --no-password"].map((user) => `user add ${user}`);
    for (const line of [...users, "user grant-role root root", "auth enable"]) {
      if (line.includes("grant")) await command(["ctl", ...flags("role", "add", "root")]);
      assert.equal((await command(["ctl", ...flags(...line.split(" "))])).code, 0, line);
    }
  });
  after(async () => {
    await cluster.stop();
    rmSync(pki.folder, { recursive: true });
  });

  it("names an expiring certificate, and tells a user without roles what it could not see", async () => {
    const { cause, verdict } = await awaitFinding(flags(), "certificate", "m1");
    assert.equal(cause, "The certificate in --cert-file of m1 expires in 3 days.");
    assert.deepEqual(named(verdict).filter((one) => one.includes("certificate")).length, 1);
    assert.match(verdict.gaps.join(), /m0 does not tell the hash of its data: this user lacks/);
  });

  it("fails for a wrong password, instead of finding the members down", async () => {
    const { code, stdout, stderr } = await command([
      "ctl",
      "doctor",
      ...flags("--user=root:wrong"),
    ]);
    assert.deepEqual([code, stdout], [2, ""]);
    assert.match(stderr, /authentication failed/);
  });

  it("finds a lost quorum: with a certificate from the events, with a password from the metrics", async () => {
    await Promise.all([1, 2].map((at) => cluster.member(at).stop("SIGKILL")));
    assert.match((await awaitFinding(flags(), "noQuorum", null)).cause, /m1 and m2 cannot be/);
    const verdict = await doctor(flags("--user=root:secret", "--command-timeout=1s"));
    const down = [1, 2].map((at) => `problem down ${cluster.member(at).endpoint}`);
    assert.deepEqual(named(verdict), ["problem noQuorum -", ...down]);
    assert.match(verdict.gaps.join(), /password needs a quorum/);
  });
});

describe("doctor on etcd", { timeout: 300_000 }, () => {
  const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-doctor-")));
  let cluster: Cluster;
  const flags = (): string[] => [`--endpoints=${cluster.endpoints}`, ...pki.clientFlags];

  before(async () => {
    const own = [...QUICK, `--quota-backend-bytes=${2 * MIB}`];
    cluster = await Cluster.start({ product: "etcd", members: 3, tls: pki, flags: own });
  });
  after(async () => {
    await cluster.stop();
    rmSync(pki.folder, { recursive: true });
  });

  it("reads status, hashes, and metrics, and says that it has not seen events", async () => {
    const { cause, verdict } = await awaitFinding(flags(), "checked", null, (one) =>
      one.cause.includes("network"),
    );
    assert.deepEqual([named(verdict), verdict.code], [[], 0]);
    assert.match(cause, /have the same data .* disks, network, quota, clocks, certificates\.$/);
    const gapOf = (name: string): string =>
      `${name} does not tell its events: it runs etcd or an older release of Quorate.`;
    assert.deepEqual(verdict.gaps, ["m0", "m1", "m2"].map(gapOf));
  });

  it("names the quota with its prefix, a member that is down, and a lost quorum", async () => {
    await until("the alarm is raised", 30_000, async () => {
      const key = `hog/${randomBytes(4).toString("hex")}`;
      const { stderr } = await command(["ctl", ...flags(), "put", key, "v".repeat(200_000)]);
      return stderr.includes("space exceeded");
    });
    const quota = (await doctor(flags())).findings.find(({ kind }) => kind === "quota");
    assert.match(quota?.cause ?? "", /NOSPACE.* largest part is hog\//);
    await cluster.member(2).stop("SIGKILL");
    await awaitFinding(flags(), "down", "m2");
    await cluster.member(1).stop("SIGKILL");
    await awaitFinding(flags(), "noQuorum", null);
  });
});
