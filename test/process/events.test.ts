/** What real members record about faults, and who may read it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../src/client/client.ts";
import type { ShownEvent } from "../../src/reports/events-report.ts";
import { readEvents } from "../../src/reports/events.ts";
import { type Survey, surveyMembers } from "../../src/reports/members.ts";
import { commandOf, Cluster, type Member } from "../support/cluster.ts";
import { harmLog } from "../support/faults.ts";
import { Pki } from "../support/tls.ts";
import { succeed, until } from "../support/tools.ts";
import { awaitLeader, QUICK, withMembers, withSlowableMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

function clientOf({ members }: Cluster, name: string | null = null): Client {
  const user = name === null ? undefined : { name, password: "password" };
  return new Client({ endpoints: members.map(({ endpoint }) => endpoint), user });
}

/** Waits for an event with these fields. `meanwhile` runs before each look. */
async function awaitEvent(
  client: Client,
  fields: Partial<ShownEvent>,
  {
    meanwhile = () => sleep(50),
    survey,
  }: { meanwhile?: () => Promise<unknown>; survey?: Survey } = {},
): Promise<ShownEvent> {
  const matches = (event: ShownEvent): boolean =>
    Object.entries(fields).every(([name, value]) => event[name as keyof ShownEvent] === value);
  for (const end = performance.now() + 30_000; ;) {
    await meanwhile();
    const { events } = await readEvents(client, {}, survey);
    const found = events.findLast(matches);
    if (found !== undefined) return found;
    const seen = events.map(({ member, text }) => `${member}: ${text}`).join("\n");
    assert.ok(performance.now() < end, `no ${JSON.stringify(fields)} among\n${seen}`);
  }
}

describe("the members' events", () => {
  it("tell why leaders changed, also without a quorum and after a kill", async () => {
    // With the default timeout, a busy machine causes no elections of its own.
    await withMembers(
      3,
      ["--heartbeat-interval=100", "--election-timeout=1000"],
      async (cluster) => {
        await using client = clientOf(cluster);
        const first = await awaitLeader(cluster);
        await awaitEvent(client, { member: first.name, kind: "election", cause: "start" });
        const target = (await client.cluster.list()).find(({ name }) => name !== first.name);
        assert.ok(target);
        await client.maintenance.moveLeader(target.id, { endpoint: first.endpoint });
        const transfer = { cause: "transfer", formerLeader: first.name, peer: target.name };
        for (const { name } of cluster.members)
          await awaitEvent(client, { member: name, kind: "election", ...transfer });

        // A new survey would wait for the members that are down.
        const { reached } = await surveyMembers(client);
        const at = ({ name }: Member): { survey: Survey } => ({
          survey: {
            reached: reached.filter(({ label }) => label === name),
            unreached: reached
              .filter(({ label }) => label !== name)
              .map((one) => ({ ...one, reason: "" })),
          },
        });
        const paused = await awaitLeader(cluster);
        paused.signal("SIGSTOP");
        const killed = await awaitLeader(cluster, paused);
        const silence = await awaitEvent(
          client,
          { kind: "election", cause: "leaderSilent", formerLeader: paused.name },
          at(killed),
        );
        assert.ok(silence.totalMs >= 800, silence.text);
        paused.signal("SIGCONT");
        await awaitEvent(client, { member: paused.name, kind: "election", cause: "deposed" });

        await killed.stop("SIGKILL");
        const last = await awaitLeader(cluster);
        await awaitEvent(
          client,
          { kind: "election", cause: "leaderGone", formerLeader: killed.name },
          at(last),
        );
        const stopped = cluster.members.find((member) => member.running && member !== last);
        assert.ok(stopped);
        await stopped.stop("SIGTERM");
        await awaitEvent(
          client,
          { kind: "noLeader", cause: "quorumLost", isOngoing: true },
          at(last),
        );
        await awaitEvent(
          client,
          { kind: "peerUnreachable", cause: "gone", peer: killed.name, isOngoing: true },
          at(last),
        );
        const { vitals } = await readEvents(client, { vitalsOnly: true }, at(last).survey);
        assert.ok((vitals[0]?.leaderlessMs ?? 0) >= 1000);
        assert.deepEqual(
          vitals[0]?.peers.map(({ isConnected }) => isConnected),
          [false, false],
        );

        for (const member of [killed, stopped]) cluster.restart(member);
        await cluster.awaitHealthy();
        await awaitEvent(client, { member: killed.name, kind: "start", cause: "unclean" });
        await awaitEvent(client, { member: killed.name, kind: "start", cause: "first" });
        await awaitEvent(client, { member: stopped.name, kind: "start", cause: "clean" });
        await awaitEvent(client, { member: stopped.name, kind: "stop" });
        await awaitEvent(client, { member: last.name, kind: "noLeader", isOngoing: false });
      },
    );
  });

  it("tell a paused process from a disk that hangs", async () => {
    await withSlowableMembers(1, QUICK, async (cluster) => {
      await using client = clientOf(cluster);
      const member = cluster.member(0);
      member.signal("SIGSTOP");
      await sleep(700);
      member.signal("SIGCONT");
      const stall = await awaitEvent(client, { kind: "stall", cause: "paused" });
      assert.ok(stall.worstMs >= 600, stall.text);

      const hang = harmLog(member, "forever");
      // Only the log's thread hangs, which takes large writes once it has started.
      const puts: Promise<unknown>[] = [];
      await until("a write hangs", 30_000, async () => {
        puts.push(
          client.kv.put("key", Buffer.alloc(20_000), { timeoutMs: 30_000 }).catch(() => {}),
        );
        const { vitals } = await readEvents(client, { vitalsOnly: true });
        return (vitals[0]?.disk.hangingMs ?? 0) >= 600;
      });
      const disk = await awaitEvent(client, { kind: "slowDisk", cause: "wal", isOngoing: true });
      assert.ok(disk.worstMs >= 600, disk.text);
      assert.equal(disk.severity, "problem");
      hang.end();
      await Promise.all(puts);
      await awaitEvent(client, { kind: "slowCalls", method: "KV/Put" });
    });
  });

  it("name callers to root alone, and contain no key", async () => {
    await withMembers(1, ["--bcrypt-cost=4", "--quota-backend-bytes=4000000"], async (cluster) => {
      await using open = clientOf(cluster);
      for (const name of ["root", "rita"]) {
        await open.auth.addUser(name, "password", PATIENT);
        await open.auth.addRole(name);
        await open.auth.grantRole(name, name);
      }
      await open.auth.grantPermission("rita", "readwrite", { prefix: "secret/own" });
      await open.auth.enable();
      await using root = clientOf(cluster, "root");
      await using rita = clientOf(cluster, "rita");
      await assert.rejects(readEvents(open));

      const caller = { user: "rita", address: "127.0.0.1", method: "KV/Range" };
      for (let call = 0; call < 5; call++) await assert.rejects(rita.kv.get("secret/other"));
      await awaitEvent(root, {
        kind: "failedCalls",
        cause: "permissionDenied",
        count: 5,
        ...caller,
      });
      await assert.rejects(rita.kv.put("secret/other", ""));
      await awaitEvent(root, { cause: "permissionDenied", count: 1, ...caller, method: "KV/Put" });
      await rita.leases.renew(1n).catch(() => null);
      await awaitEvent(root, { cause: "leaseNotFound", method: "Lease/LeaseKeepAlive" });
      const put = (): Promise<unknown> => rita.kv.put("secret/own", Buffer.alloc(1e6, "secret"));
      await put();
      const read = (): Promise<unknown> =>
        Promise.all(Array.from({ length: 8 }, () => rita.kv.get("secret/own"))).then(() =>
          rita.maintenance.status(),
        );
      await awaitEvent(root, { kind: "heavyCaller", ...caller }, { meanwhile: read });
      const alarm = { kind: "alarmRaised", cause: "nospace", peer: "m0" };
      await awaitEvent(root, alarm, { meanwhile: () => put().catch(() => {}) });
      await awaitEvent(root, { kind: "failedCalls", cause: "noSpace" });

      const seen = await readEvents(rita);
      assert.ok(seen.events.some(({ kind }) => kind === "heavyCaller"));
      assert.doesNotMatch(JSON.stringify(seen), /rita|127\.0\.0\.1/);
      assert.match(seen.gaps.join(), /role root/);
      const ctl = [...commandOf("quorate"), "ctl", `--endpoints=${cluster.endpoints}`];
      const printed = await succeed([...ctl, "--user=root:password", "events", "--since=1h"]);
      assert.match(printed, /m0 +problem +The alarm NOSPACE of m0 was raised\./);
      await cluster.member(0).stop("SIGTERM");
      const file = readFileSync(join(cluster.member(0).dataDir, "member/events"), "latin1");
      assert.match(file, /rita/);
      assert.doesNotMatch(file + printed, /secret/);
    });
  });
});

it("a rejected certificate is the reason for an unreachable peer only while it is rejected", async () => {
  const cluster = await Cluster.prepare({ product: "quorate", members: 2 });
  await cluster.use(async ({ folder, initialCluster, members }) => {
    const [observer, peer] = [cluster.member(0), cluster.member(1)];
    const secure = (urls: string): string => urls.replaceAll("http:", "https:");
    // Each member has a CA of its own.
    for (const member of members)
      member.start(secure(initialCluster), "new", [
        ...new Pki(join(folder, `pki-${member.name}`)).flags.filter((flag) =>
          flag.startsWith("--peer-"),
        ),
        `--listen-peer-urls=${secure(member.peerUrl)}`,
        `--initial-advertise-peer-urls=${secure(member.peerUrl)}`,
      ]);
    await using client = new Client({ endpoints: [observer.endpoint] });
    const awaitReasons = (last: string): Promise<void> =>
      until(
        `the last episodes are: ${last}`,
        90_000,
        async () => {
          const { events } = await readEvents(client, {}).catch(() => ({ events: [] }));
          return events
            .filter(({ member, kind }) => member === observer.name && kind === "peerUnreachable")
            .map(({ reason }) => (reason.includes("not a trusted CA") ? "certificate" : "silence"))
            .join(", ")
            .endsWith(last);
        },
        500,
      );

    await awaitReasons("certificate");
    peer.signal("SIGSTOP");
    await awaitReasons("certificate, silence");
    peer.signal("SIGCONT");
    await awaitReasons("certificate, silence, certificate");
  });
});
