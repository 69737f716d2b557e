import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { Condition } from "../../../../node/recorder/condition.ts";
import { EventFile } from "../../../../node/recorder/event-file.ts";
import { BURST_EVENTS, EventRecord, EVENTS_MAX } from "../../../../node/recorder/event-record.ts";
import { memberEvent } from "../../../../src/api/gen/events.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { deadline } from "../../../support/deadline.ts";
import { until } from "../../../support/tools.ts";

const EPOCH_MS = 1_800_000_000_000;
const folder = mkdtempSync(join(tmpdir(), "events-"));
let files = 0;
after(() => rmSync(folder, { recursive: true }));

function open(path: string = join(folder, `events${files++}`)) {
  let nowMs = 0;
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) };
  const record = new EventRecord(path, logger, {
    now: () => nowMs,
    unixMs: () => EPOCH_MS + nowMs,
  });
  const pass = (ms: number): void => {
    nowMs += ms;
    record.tick();
  };
  return { record, path, pass, warnings };
}

async function reopened(path: string): Promise<EventRecord> {
  const { record, pass } = open(path);
  pass(365 * 86_400_000);
  await record.load();
  return record;
}

describe("the record of events", () => {
  it("makes one episode of a condition that repeats, and another after a quiet time", () => {
    const { record, pass } = open();
    for (const ms of [300, 900, 200]) {
      pass(10_000);
      record.tally(record.episode({ kind: "stall", cause: "busy" }, ms), 1, ms, ms);
    }
    const figures = { count: 3, totalMs: 1400, worstMs: 900, worstUnixMs: EPOCH_MS + 20_000 };
    const span = { unixMs: EPOCH_MS + 9_700, durationMs: 20_300, isOngoing: true };
    const expected = memberEvent({
      sequence: 1,
      kind: "stall",
      cause: "busy",
      ...figures,
      ...span,
    });
    assert.deepEqual(record.list(), [expected]);
    pass(30_000);
    record.episode({ kind: "stall", cause: "busy" });
    assert.deepEqual(
      record.list().map(({ isOngoing }) => isOngoing),
      [false, true],
    );
    assert.equal(record.list({ sinceUnixMs: EPOCH_MS + 30_000 }).length, 2);
    assert.equal(record.list({ sinceUnixMs: EPOCH_MS + 30_001 }).length, 1);
  });

  it("cuts a state of an hour into six episodes without gaps, and ends the last one with it", () => {
    const { record, pass } = open();
    const full = new Condition(record);
    for (let second = 0; second < 3600; second++) {
      full.holds({ kind: "diskSpace", cause: "full" });
      if (second < 3599) pass(1000);
    }
    full.end();
    assert.deepEqual(
      record.list().map(({ unixMs, isOngoing }) => [(unixMs - EPOCH_MS) / 1000, isOngoing]),
      [0, 600, 1200, 1800, 2400, 3000].map((second) => [second, false]),
    );
  });

  it("needs one event a day for the compactions of kube-apiserver, and another after a pause", () => {
    const { record, pass } = open();
    for (const pauseMs of [...Array<number>(2 * 288).fill(300_000), 900_000]) {
      pass(pauseMs);
      record.episode({ kind: "compacted", cause: "", user: "kube-apiserver" }).count++;
    }
    assert.deepEqual(
      record.list().map(({ count }) => count),
      [288, 288, 1],
    );
  });

  it("counts a burst beyond its budget in one summary, and still takes other causes", () => {
    const { record } = open();
    for (let at = 0; at < 5000; at++) record.add({ kind: "leaseEnded", cause: "revoked" });
    record.add({ kind: "leaseEnded", cause: "clientSilent" });
    const [summary, other, ...more] = record.list().slice(BURST_EVENTS);
    assert.deepEqual([summary?.isSummary, summary?.count], [true, 5000 - BURST_EVENTS]);
    assert.deepEqual([other?.cause, more], ["clientSilent", []]);
  });

  it("keeps old events of other kinds and causes through a flood of days, in a bounded file", async () => {
    const { record, path, pass } = open();
    await record.load();
    record.add({ kind: "election", cause: "leaderGone" });
    record.add({ kind: "leaseEnded", cause: "clientSilent" });
    for (let at = 1; at <= EVENTS_MAX + 1000; at++) {
      pass(30_000);
      record.add({ kind: "leaseEnded", cause: "revoked", count: at, address: "10.200.100.100" });
    }
    await record.close();
    const events = (await reopened(path)).list();
    assert.ok(events.length <= EVENTS_MAX && events.length > 0.95 * EVENTS_MAX);
    assert.deepEqual(
      events.slice(0, 2).map(({ cause }) => cause),
      ["leaderGone", "clientSilent"],
    );
    assert.equal(events.at(-1)?.count, EVENTS_MAX + 1000);
    assert.ok(statSync(path).size < 1024 * 1024);
  });

  it("continues after the events of the last run, whose episodes have ended", async () => {
    const first = open();
    await first.record.load();
    first.record.episode({ kind: "stall", cause: "paused" }).count = 4;
    await first.record.close();
    const { record } = open(first.path);
    record.add({ kind: "clockJump", cause: "forward", worstMs: 1500.6, user: "u".repeat(1000) });
    await record.load();
    await record.close();
    const [stall, jump] = (await reopened(first.path)).list();
    assert.deepEqual([stall?.sequence, stall?.count, stall?.isOngoing], [1, 4, false]);
    assert.deepEqual([jump?.sequence, jump?.worstMs, jump?.user.length], [2, 1501, 64]);
  });

  it("works while its file cannot be written, says so once, and catches up", async () => {
    const missing = join(folder, "missing");
    const { record, path, pass, warnings } = open(join(missing, "events"));
    await record.load();
    record.add({ kind: "stop", cause: "" });
    for (const inTime = deadline(); warnings.length === 0; inTime())
      await new Promise(setImmediate);
    mkdirSync(missing);
    await until("it is saved", 10_000, async () => {
      pass(30_000);
      return (await reopened(path)).list().length === 1;
    });
    await record.close();
    assert.deepEqual(warnings, ["cannot save the events"]);
  });

  it("tries once more at a shutdown, however recent the failure is", async () => {
    const missing = join(folder, "late");
    const { record, path, warnings } = open(join(missing, "events"));
    await record.load();
    record.add({ kind: "stop", cause: "" });
    for (const inTime = deadline(); warnings.length === 0; inTime())
      await new Promise(setImmediate);
    mkdirSync(missing);
    await record.close();
    assert.equal((await reopened(path)).list().length, 1);
  });
});

describe("the file of events", () => {
  const events = [1, 2, 3].map((sequence) => memberEvent({ sequence, kind: "stop" }));

  it("is read up to a cut or a changed byte, wherever that is", async () => {
    const path = join(folder, "damaged");
    await new EventFile(path).rewrite(events);
    const whole = readFileSync(path);
    const recordBytes = (whole.length - 8) / events.length;
    for (let at = 0; at < whole.length; at++) {
      const intact = events.slice(0, Math.max(0, Math.floor((at - 8) / recordBytes)));
      for (const bytes of [whole.subarray(0, at), whole.with(at, (whole[at] ?? 0) ^ 0x10)]) {
        writeFileSync(path, bytes);
        assert.deepEqual(await new EventFile(path).read(), intact, `at byte ${at}`);
      }
    }
  });

  it("has the last state of each event, and asks for a rewrite once it has grown", async () => {
    const file = new EventFile(join(folder, "growing"));
    await file.rewrite(events);
    const grown = memberEvent({ sequence: 2, kind: "stall", detail: Buffer.alloc(500) });
    await file.append([grown]);
    assert.deepEqual(
      (await file.read()).map(({ kind }) => kind),
      ["stop", "stall", "stop"],
    );
    assert.equal(file.needsRewrite, false);
    await file.append(Array.from({ length: 600 }, () => grown));
    assert.equal(file.needsRewrite, true);
  });
});
