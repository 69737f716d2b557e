/** `quorate ctl doctor` with an etcd that has stopped applying, and with etcd's grpc-proxy in front of Quorate. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster, freePorts, STABLE } from "../support/cluster.ts";
import { awaitFinding } from "../support/doctor.ts";
import { PATIENT } from "../support/patient.ts";
import { Sickness } from "../support/sickness.ts";
import { Running, tool, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";

/** etcd's status would wait for a commit of its database that hangs. */
const WITHOUT_COMMITS = [...STABLE, "--backend-batch-interval=1h"];

it("names an etcd that has stopped applying", { timeout: 300_000 }, () =>
  Sickness.use(
    { product: "etcd", members: 3, flags: WITHOUT_COMMITS },
    async (sickness, cluster) => {
      await using client = new Client({ endpoints: [cluster.member(0).endpoint], ...PATIENT });
      const { leader, header } = await client.maintenance.status();
      const [follower, other] = (leader === header?.memberId ? [1, 0] : [0, 1]).map((at) =>
        cluster.member(at),
      );
      assert.ok(follower && other);
      sickness.begin(follower, { kind: "writes", ms: Infinity });
      await using writer = new Client({ endpoints: [other.endpoint], ...PATIENT });
      for (const value of ["1", "2", "3"]) await writer.kv.put("k", value);
      const { cause } = await awaitFinding(
        [`--endpoints=${other.endpoint}`],
        "behind",
        follower.name,
      );
      assert.match(cause, /has not advanced in 5 seconds/);
    },
  ),
);

it("records no failure for a grpc-proxy without a user", { timeout: 300_000 }, async () => {
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    flags: ["--bcrypt-cost=4"],
  });
  const ctl = (line: string) =>
    command(["ctl", `--endpoints=${cluster.endpoints}`, ...line.split(" ")]);
  for (const line of [
    "role add root",
    "user add root:root",
    "user grant-role root root",
    "auth enable",
  ])
    assert.equal((await ctl(line)).code, 0, line);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [
    `--endpoints=${cluster.endpoints}`,
    `--listen-addr=${address}`,
    `--advertise-client-url=${address}`,
  ];
  const folder = `--data-dir=${join(cluster.folder, "proxy")}`;
  const proxy = new Running([tool("etcd"), "grpc-proxy", "start", ...flags, folder], {
    timeoutMs: 300_000,
  });
  try {
    await until("the proxy has asked for its watch several times", 120_000, async () => {
      const metrics = await (await fetch(`${cluster.member(0).httpUrl}/metrics`)).text();
      return (
        Number(
          /^grpc_server_msg_received_total\{.*"etcdserverpb.Watch".*\} (\d+)/m.exec(metrics)?.[1],
        ) > 5
      );
    });
    const { code, stdout } = await ctl("events --user=root:root -w json");
    assert.equal(code, 0);
    assert.doesNotMatch(stdout, /Watch\/Watch/);
  } finally {
    proxy.child.kill("SIGKILL");
    await proxy.finished;
  }
});
