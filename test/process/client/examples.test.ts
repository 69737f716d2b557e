/** Each example of the client library runs as the manual says, and the cluster's leader is killed after its first line. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { ROOT } from "../../support/scan.ts";
import { Cluster } from "../../support/cluster.ts";
import { isFiniteExample } from "../../support/package.ts";
import { Running, until } from "../../support/tools.ts";
import { awaitLeader, STABLE } from "../../support/members.ts";

const FOLDER = join(ROOT, "src/client/examples");

function matches(output: string, pattern: RegExp): string[] {
  return Array.from(output.matchAll(pattern), (match) => match.slice(1).join(" "));
}

const JUDGES: Record<string, (output: string) => void> = {
  "configuration.mjs": (output) => {
    // A repeated write shows twice.
    const seen = new Set(matches(output, /^service: connects to (\S+) as (\S+)$/gm));
    assert.deepEqual([...seen], ["db-1 app-1", "db-2 app-2", "db-3 app-3", "db-4 app-4"]);
  },
  "discovery.mjs": (output) => {
    const lists = matches(output, /^load balancer: sends requests to (.*)$/gm);
    // A mirror that has moved to another member may show two changes at once, or the same list twice.
    assert.equal(lists[0], "10.0.0.1:8080");
    assert.deepEqual([...new Set(lists)].slice(-2), ["10.0.0.2:8080", "no instance"]);
    assert.doesNotMatch(output, /registers again/);
  },
  "election.mjs": (output) => {
    const leaders = matches(output, /^(\S+): leads$/gm);
    assert.deepEqual(leaders.toSorted(), ["scheduler-a", "scheduler-b", "scheduler-c"]);
    const turns = leaders.flatMap((name, at) =>
      ["leads", "schedules a job", "schedules a job", at === 1 ? "crashes" : "resigns"].map(
        (step) => `${name}: ${step}`,
      ),
    );
    assert.deepEqual(output.trimEnd().split("\n"), turns);
  },
  "lock.mjs": (output) => {
    const [stale, current] = matches(output, /holds the lock with token (\d+)$/gm);
    assert.deepEqual(matches(output, /^storage: (.*)$/gm), [
      `accepts token ${current}`,
      `rejects token ${stale}, because it has seen ${current}`,
      "holds the report of worker-2",
    ]);
  },
};

let cluster: Cluster;
before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 3, flags: STABLE });
});
after(() => cluster.stop());

for (const name of readdirSync(FOLDER).filter(isFiniteExample)) {
  it(`${name} does what it shows although the leader is killed`, async () => {
    const judge = JUDGES[name] ?? assert.fail("the example has no judge");
    const leader = await awaitLeader(cluster);
    const example = new Running([process.execPath, join(FOLDER, name)], {
      env: { QUORATE_ENDPOINTS: cluster.endpoints },
      timeoutMs: 90_000,
    });
    await until("the example prints", 60_000, async () => example.stdout + example.stderr !== "");
    await leader.stop("SIGKILL");
    const outputAtKill = example.stdout;
    const { code, stdout, stderr } = await example.finished;
    cluster.restart(leader);
    await cluster.awaitHealthy();

    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
    assert.notEqual(stdout, outputAtKill, "the example continued after the kill");
    judge(stdout);
  });
}
