/** The log, the events, and `doctor` tell what an administrator has done to the members and the history. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QUORATE_VERSION } from "../../node/base/runtime/version.ts";
import type { EventsReport } from "../../src/reports/events-report.ts";
import type { Fields } from "../support/client.ts";
import { Cluster, type Member, STABLE } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { awaitFinding, doctor, named } from "../support/doctor.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { ask, awaitLeader, withMembers } from "../support/members.ts";
import { issue, Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";

const HOUR_MS = 3_600_000;

function linesOf(member: Member, message: string): Fields[] {
  const lines = member
    .log()
    .split("\n")
    .filter((line) => line.includes(`"msg":"${message}"`));
  return lines.map((line) => JSON.parse(line) as Fields);
}

/** Repeats the command, because changes of members are rejected for some seconds after a start. */
async function ctl(...args: readonly string[]): Promise<string> {
  let stdout = "";
  await until(`ctl ${args.join(" ")}`, 60_000, async () => {
    const result = await command(["ctl", ...args]);
    ({ stdout } = result);
    return result.code === 0;
  });
  return stdout;
}

async function textsOf(member: string, flags: readonly string[], kinds: RegExp): Promise<string[]> {
  const { events } = JSON.parse(await ctl("events", "-w", "json", ...flags)) as EventsReport;
  return events
    .filter((one) => one.member === member && kinds.test(one.kind))
    .map(({ text }) => text);
}

describe("an administrator's change", () => {
  it("is logged and recorded by every member, with the name in the caller's certificate", async () => {
    using folder = scratch();
    const tls = new Pki(folder.path);
    const cluster = await Cluster.start({ product: "quorate", members: 2, flags: STABLE, tls });
    await cluster.use(async () => {
      const status = await ask(cluster.member(0), "Maintenance/Status");
      const isFirstLeading = status["leader"] === (status["header"] as Fields)["memberId"];
      const [leader, follower] = isFirstLeading ? cluster.members : cluster.members.toReversed();
      // The follower passes a promotion on to the leader.
      const flags = [`--endpoints=${follower.endpoint}`, ...tls.clientFlags];
      const joiner = await cluster.prepareMember();
      await ctl(
        "member",
        "add",
        joiner.name,
        "--learner",
        `--peer-urls=${joiner.peerUrl}`,
        ...flags,
      );

      const impatient = await command([
        "ctl",
        "member",
        "promote",
        joiner.name,
        "--wait",
        "--command-timeout=2s",
        ...flags,
      ]);
      assert.equal(impatient.code, 1);
      assert.match(impatient.stderr, /not promoted within --command-timeout: .*yet to start/);
      const waiting = command(["ctl", "member", "promote", joiner.name, "--wait", ...flags]);
      cluster.join(joiner);
      assert.match((await waiting).stdout, /promoted in cluster/);
      const again = await command(["ctl", "member", "promote", joiner.name, "--wait", ...flags]);
      assert.deepEqual([again.code, /already votes/.test(again.stdout)], [0, true]);
      const misspelled = await command(["ctl", "member", "promote", "nobody", "--wait", ...flags]);
      assert.match(misspelled.stderr, /No member has that name/);

      using _exit = joiner.mayExit();
      await ctl("member", "remove", joiner.name, ...flags);
      await ctl("put", "k", "v", ...flags);
      await ctl("compaction", "2", ...flags);
      assert.notEqual((await command(["ctl", "compaction", "2", ...flags])).code, 0);

      for (const member of [leader, follower]) {
        await member.awaitLogged("a client compacted the history");
        const lines = [
          ...linesOf(member, "changed members"),
          ...linesOf(member, "a client compacted the history"),
        ];
        assert.deepEqual(
          lines.map((line) => [
            line["change"] ?? line["revision"],
            line["memberName"],
            line["caller"],
            line["callerAddress"],
          ]),
          [
            ["member add --learner", undefined, "client", "127.0.0.1"],
            ["member promote", joiner.name, "client", "127.0.0.1"],
            ["member remove", joiner.name, "client", "127.0.0.1"],
            [2, undefined, "client", "127.0.0.1"],
          ],
        );
        assert.deepEqual(await textsOf(member.name, flags, /memberChanged|compacted/), [
          `The member ${joiner.name} was added as a learner by client at 127.0.0.1.`,
          `The member ${joiner.name} was promoted by client at 127.0.0.1.`,
          `The member ${joiner.name} was removed by client at 127.0.0.1.`,
          "The history before revision 2 was compacted by client at 127.0.0.1.",
        ]);
      }
      const [start = {}] = linesOf(follower, "starting the member");
      const peers = (start["peers"] as Fields[]).map(({ name }) => name);
      assert.deepEqual(
        [start["version"], start["name"], peers],
        [QUORATE_VERSION, follower.name, [leader.name]],
      );
      assert.equal(linesOf(follower, "elected leader").at(-1)?.["leaderName"], leader.name);
      assert.ok(!named(await doctor(["--quick", ...flags])).some((one) => one.includes(" down ")));
    });
  });

  it("names the user only to root, and is not recorded again after a crash", async () => {
    await withMembers(1, ["--bcrypt-cost=4"], async (cluster) => {
      const [member, at] = [cluster.member(0), `--endpoints=${cluster.endpoints}`];
      for (const words of [
        "user add root:secret",
        "user add ann:secret",
        "user grant-role root root",
        "put k v",
        "auth enable",
      ])
        await ctl(...words.split(" "), at);
      await ctl("compaction", "2", at, "--user=root:secret");
      await member.stop("SIGKILL");
      cluster.restart(member);
      const [asRoot, asAnn] = [
        [at, "--user=root:secret"],
        [at, "--user=ann:secret"],
      ];
      await ctl("put", "k", "w", ...asRoot);
      await ctl("compaction", "3", ...asRoot);
      const texts = await textsOf(member.name, asRoot, /compacted/);
      assert.equal(
        texts.at(-1),
        "The history before revision 3 was compacted by root at 127.0.0.1.",
      );
      assert.equal(new Set(texts).size, texts.length);
      await ctl("put", "k", "x", ...asRoot);
      await ctl("compaction", "4", ...asRoot);
      const later = await textsOf(member.name, asRoot, /compacted/);
      assert.equal(later.length, texts.length);
      assert.match(
        later.at(-1) ?? "",
        /before revision 4 was compacted by root at 127\.0\.0\.1, in 2 steps/,
      );
      assert.match(
        (await textsOf(member.name, asAnn, /compacted/)).at(-1) ?? "",
        /^The history was compacted by a client, in 2 steps/,
      );
    });
  });
});

describe("quorate ctl doctor", () => {
  it("still knows a leader that crashed and was then replaced under the same name", async () => {
    await withMembers(3, [], async (cluster) => {
      const leader = await awaitLeader(cluster);
      const at = `--endpoints=${cluster.members
        .filter((one) => one !== leader)
        .map(({ endpoint }) => endpoint)
        .join()}`;
      await leader.stop("SIGKILL");
      await until("the peers have recorded the outage", 60_000, async () =>
        (await ctl("events", at)).includes(`No link to ${leader.name}`),
      );
      await ctl("member", "remove", leader.name, at);
      const removed = await awaitFinding(
        ["--quick", at],
        "down",
        leader.name,
        ({ isOngoing }) => !isOngoing,
      );
      assert.match(
        removed.cause,
        /nothing listened at its address\. It was then removed by 127\.0\.0\.1\.$/,
      );
      assert.match(removed.effect, new RegExp(`took over from ${leader.name}`));
      assert.ok(!removed.verdict.findings.some(({ kind }) => kind === "election"));

      const joiner = await cluster.prepareMember();
      await ctl("member", "add", leader.name, "--learner", `--peer-urls=${joiner.peerUrl}`, at);
      const others = cluster.members.filter((one) => one !== leader && one !== joiner);
      const urls = [
        ...others.map(({ name, peerUrl }) => `${name}=${peerUrl}`),
        `${leader.name}=${joiner.peerUrl}`,
      ];
      joiner.start(urls.join(), "existing", [...STABLE, `--name=${leader.name}`]);
      await ctl("member", "promote", leader.name, "--wait", at);
      const replaced = await awaitFinding(
        ["--quick", at],
        "down",
        new RegExp(`^${leader.name} \\(\\w+\\)$`),
      );
      assert.match(replaced.cause, new RegExp(`The member ${leader.name} has been added`));
    });
  });

  it("warns of its own certificate, and of a client that connects with one that is overdue", async () => {
    using folder = scratch();
    const tls = new Pki(folder.path);
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags: STABLE, tls });
    await cluster.use(async () => {
      const flagsOf = (
        commonName: string | null,
        ageHours: number,
        leftHours: number,
      ): string[] => {
        const [notBefore, notAfter] = [-ageHours, leftHours].map(
          (hours) => new Date(Date.now() + hours * HOUR_MS),
        );
        const order = {
          commonName,
          names: ["localhost"],
          uses: ["client"] as const,
          notBefore,
          notAfter,
        };
        tls.write("other", issue(tls.authority, order));
        const files = [
          `--cacert=${tls.path("ca.pem")}`,
          `--cert=${tls.path("other.pem")}`,
          `--key=${tls.path("other.key")}`,
        ];
        return [`--endpoints=${cluster.endpoints}`, ...files];
      };
      const causesFor = async (flags: readonly string[]): Promise<string[]> =>
        (await doctor(["--quick", ...flags])).findings
          .filter(({ kind }) => kind === "certificate")
          .map(({ cause }) => cause);
      const usual = [`--endpoints=${cluster.endpoints}`, ...tls.clientFlags];

      assert.deepEqual(await causesFor(flagsOf("admin", 1, 20)), [
        "The certificate of this command (user admin) expires in 20 h.",
      ]);
      assert.deepEqual(await causesFor(flagsOf(null, 1, 20)), [
        "The certificate of this command expires in 20 h.",
      ]);
      // A short life alone is no reason to warn of another client.
      assert.deepEqual(await causesFor(usual), []);
      await ctl("get", "k", ...flagsOf("app", 900, 20));
      await ctl("get", "k", ...flagsOf(null, 900, 10));
      assert.deepEqual(await causesFor(usual), [
        "The client at 127.0.0.1 (user app) connected with a certificate that expires in 20 h.",
        "The client at 127.0.0.1 connected with a certificate that expires in 10 h.",
      ]);
    });
  });
});
