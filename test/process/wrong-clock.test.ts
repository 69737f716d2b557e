/** What the commands tell about a member whose wall clock is wrong, or was. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { Client } from "../../src/client/client.ts";
import { byCallersClock } from "../../src/reports/doctor/gather.ts";
import { readEvents } from "../../src/reports/events.ts";
import { Cluster } from "../support/cluster.ts";
import { HistoryCommand } from "../support/history.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { setClock, withWrongClock } from "../support/faults.ts";
import { STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

const HOUR_MS = 3_600_000;
const UNKNOWN = /is unknown: the member's clock was wrong.* Use --revision/;

async function start(t: TestContext) {
  const options = { members: 1, flags: STABLE, command: withWrongClock() };
  const cluster = await Cluster.start({ product: "quorate", ...options });
  const client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
  t.after(async () => {
    client.close();
    await cluster.stop();
  });
  const history = new HistoryCommand(`--endpoints=${cluster.endpoints}`);
  const jumps = async (): Promise<number> =>
    (await readEvents(client, { kinds: ["clockJump"] })).events.length;
  /** Resolves once the member has noticed. */
  const moveClock = async (aheadMs: number): Promise<void> => {
    const before = await jumps();
    setClock(cluster.member(0), aheadMs);
    await until("the clock jumps", 30_000, async () => (await jumps()) > before, 100);
  };
  /** Resolves once the member has noted the time. Until then, it answers with the present one. */
  const put = async (value: string): Promise<void> => {
    await client.kv.put("key", value);
    let last: number | null | undefined;
    const isNoted = async (): Promise<boolean> => {
      const before = last;
      last = (await history.report("key")).versions[0]?.unixMs;
      return last === before;
    };
    await until("the time is noted", 30_000, isNoted, 100);
  };
  return { cluster, client, history, moveClock, put };
}

describe("a member with a right clock", () => {
  it("tells the present version, also before it has noted the times of the last writes", async (t) => {
    const { client, history } = await start(t);
    for (let count = 0; count < 40; count++) {
      await client.kv.put("key", `${count}`);
      const at = `--at=${new Date(Date.now() + HOUR_MS).toISOString()}`;
      assert.equal(await history.text("key", at), `${count}`);
    }
  });
});

describe("a member with a wrong clock", { concurrency: true }, () => {
  it("does not pass off an old version as the present one", async (t) => {
    const { history, moveClock, put } = await start(t);
    await put("old");
    await moveClock(3 * HOUR_MS);
    await put("new");
    await moveClock(0);
    await history.fails(UNKNOWN, "key", `--at=${new Date().toISOString()}`);
  });

  it("does not pass off a later write as that of an earlier time", async (t) => {
    const { history, moveClock, put } = await start(t);
    await put("good");
    const at = `--at=${new Date().toISOString()}`;
    assert.equal(await history.text("key", at), "good");
    await moveClock(-3 * HOUR_MS);
    await put("bad");
    await moveClock(0);
    await history.fails(UNKNOWN, "key", at);
  });

  it("tells its recent events although it is behind", async (t) => {
    const { client, moveClock } = await start(t);
    await moveClock(-5 * HOUR_MS);
    const { events } = await readEvents(client, { sinceUnixMs: Date.now() - HOUR_MS });
    assert.ok(events.some(({ kind }) => kind === "clockJump"));
  });

  it("notices that the clock was set back while it was down", async (t) => {
    const { cluster, client, moveClock } = await start(t);
    const member = cluster.member(0);
    await moveClock(400 * 24 * HOUR_MS);
    for (let restarts = 0; restarts < 2; restarts++) {
      await member.stop("SIGTERM");
      setClock(member, 0);
      await cluster.bounce(member);
    }
    const { events, vitals } = await readEvents(client);
    const corrected = byCallersClock(events, vitals);
    assert.deepEqual(
      corrected.filter(({ kind }) => kind === "clockJump").map(({ cause }) => cause),
      ["forward", "backward"],
    );
    for (const { unixMs, text } of corrected)
      assert.ok(Math.abs(unixMs - Date.now()) < HOUR_MS, text);
    const { stdout } = await command(["ctl", "events", `--endpoints=${member.endpoint}`]);
    assert.match(stdout, /^\d{4}-\d\d-\d\dT.* The clock jumped forward/m, "with the year");
  });
});
