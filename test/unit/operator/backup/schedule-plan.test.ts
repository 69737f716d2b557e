// @slow
/** When a schedule creates its backups: examples, and a year in which it is reconciled at random times. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { Schedule } from "../../../../operator/backup/cron.ts";
import {
  type ObservedSchedule,
  backupNameOf,
  planSchedule,
} from "../../../../operator/backup/schedule-plan.ts";
import { SEED } from "../../../support/seed.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const at = (time: string): number => Date.parse(time);
const SIX_HOURLY = new Schedule("0 */6 * * *", "Etc/UTC");

function facts(changes: Partial<ObservedSchedule>): ObservedSchedule {
  return {
    now: at("2026-05-01T12:00:30Z"),
    schedule: SIX_HOURLY,
    createdAt: at("2026-05-01T07:00:00Z"),
    suspend: false,
    immediate: false,
    concurrencyPolicy: "Forbid",
    startingDeadlineMs: 30 * MINUTE,
    lastAt: null,
    active: [],
    ...changes,
  };
}

describe("planSchedule", () => {
  const noon = at("2026-05-01T12:00:00Z");
  const evening = at("2026-05-01T18:00:00Z");

  it("creates the backup that is due, and names it after its scheduled time", () => {
    const { action, next, missed } = planSchedule(facts({}));
    assert.deepEqual(action, { kind: "create", at: noon, replace: [] });
    assert.deepEqual([next, missed], [evening, 0]);
    assert.equal(backupNameOf("kv", noon), "kv-20260501-120000");
  });

  it("creates only one backup for each scheduled time", () => {
    const { action } = planSchedule(facts({ lastAt: noon }));
    assert.deepEqual(action, { kind: "wait", until: evening });
  });

  it("ignores scheduled times before its creation", () => {
    const { action } = planSchedule(facts({ createdAt: noon + 10_000 }));
    assert.deepEqual(action, { kind: "wait", until: evening });
  });

  it("with immediate creates one backup at once, and only one", () => {
    const createdAt = at("2026-05-01T12:00:10Z");
    const first = planSchedule(facts({ createdAt, immediate: true }));
    assert.deepEqual(first.action, { kind: "create", at: createdAt, replace: [] });
    const then = planSchedule(facts({ createdAt, immediate: true, lastAt: createdAt }));
    assert.deepEqual(then.action, { kind: "wait", until: evening });
  });

  it("creates a late backup within the starting deadline, and counts later ones as missed", () => {
    const late = planSchedule(facts({ now: noon + 29 * MINUTE }));
    assert.deepEqual(late.action, { kind: "create", at: noon, replace: [] });
    const tooLate = planSchedule(facts({ now: noon + 31 * MINUTE }));
    assert.deepEqual(tooLate.action, { kind: "wait", until: evening });
    assert.equal(tooLate.missed, 1);
  });

  it("creates one backup after a long pause, for the newest scheduled time", () => {
    const now = noon + 10 * 24 * HOUR;
    const { action, missed } = planSchedule(facts({ now, lastAt: noon }));
    assert.deepEqual(action, { kind: "create", at: now, replace: [] });
    assert.equal(missed, 39);
  });

  it("creates none while it is suspended, and has no next time", () => {
    const { action, next } = planSchedule(facts({ suspend: true }));
    assert.deepEqual([action, next], [{ kind: "wait", until: null }, null]);
  });

  it("with Forbid waits for the previous backup until the starting deadline", () => {
    const { action } = planSchedule(facts({ active: ["kv-before"] }));
    assert.deepEqual(action, { kind: "blocked", at: noon, until: noon + 30 * MINUTE });
  });

  it("with Replace deletes the previous one", () => {
    const { action } = planSchedule(facts({ active: ["kv-before"], concurrencyPolicy: "Replace" }));
    assert.deepEqual(action, { kind: "create", at: noon, replace: ["kv-before"] });
  });

  it("waits without an end if the schedule has no next time", () => {
    const never = planSchedule(facts({ schedule: new Schedule("0 0 31 2 *", "Etc/UTC") }));
    assert.deepEqual(never.action, { kind: "wait", until: null });
  });

  it("creates each backup of a year once and in order, although it is reconciled at random times", () => {
    const seed = SEED;
    const prng = new Prng(seed);
    const schedule = new Schedule("30 2 * * *", "Europe/Berlin");
    const createdAt = at("2026-01-01T00:00:00Z");
    const made: number[] = [];
    for (let now = createdAt; now < createdAt + 365 * 24 * HOUR; now += prng.between(1, 3 * HOUR)) {
      const lastAt = made.at(-1) ?? null;
      const { action } = planSchedule(
        facts({ now, schedule, createdAt, lastAt, startingDeadlineMs: 6 * HOUR }),
      );
      if (action.kind === "create") made.push(action.at);
    }
    const wanted = [];
    for (
      let next = schedule.next(createdAt);
      wanted.length < made.length;
      next = schedule.next(next ?? 0)
    )
      wanted.push(next);
    assert.deepEqual(made, wanted, `seed ${seed}`);
    assert.ok(made.length >= 364, `seed ${seed}: ${made.length} in a year`);
    assert.equal(new Set(made.map((each) => backupNameOf("kv", each))).size, made.length);
  });
});

describe("Schedule", () => {
  it("runs a time that the clock change skips right after it, and a repeated time once", () => {
    const berlin = new Schedule("30 2 * * *", "Europe/Berlin");
    const spring = berlin.next(at("2026-03-28T12:00:00Z")) ?? 0;
    assert.equal(new Date(spring).toISOString(), "2026-03-29T01:00:00.000Z");
    const autumn = berlin.next(at("2026-10-24T12:00:00Z")) ?? 0;
    assert.equal(new Date(autumn).toISOString(), "2026-10-25T00:30:00.000Z");
    assert.equal(new Date(berlin.next(autumn) ?? 0).toISOString(), "2026-10-26T01:30:00.000Z");
  });

  it("counts the given moment itself as the last time if it is a scheduled one", () => {
    const midnight = at("2026-05-01T00:00:00Z");
    const daily = new Schedule("@daily", "Etc/UTC");
    assert.equal(daily.last(midnight), midnight);
    assert.equal(daily.last(midnight - 1), midnight - 24 * HOUR);
  });

  it("rejects an invalid expression or time zone", () => {
    assert.throws(() => new Schedule("61 * * * *", "Etc/UTC"), /minute/);
    assert.throws(() => new Schedule("0 0 0 * * *", "Etc/UTC"), /5 parts/);
    assert.throws(() => new Schedule("0 0 * * *", "Mars/Base"), /Mars\/Base/);
  });
});
