/** The forecast of a model store, second by second. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Config } from "../../../../node/base/config/config.ts";
import { QuotaForecast } from "../../../../node/recorder/quota-forecast.ts";

const MB = 1_000_000;
const KEY_BYTES = 4_000;

interface Load {
  /** Bytes of new keys, and of overwrites, in that second. */
  readonly creates?: (second: number) => number;
  readonly churns?: (second: number) => number;
  /** Like kube-apiserver's, each compaction removes the history from before the previous one. */
  readonly compactsEvery?: number;
  readonly compactsUntil?: number;
  /** The seconds of further compactions. */
  readonly compactsAt?: readonly number[];
}

/** A store with a quota of 2,000 MB. Returns the seconds that are forecast at each second. */
function forecasts(
  seconds: number,
  {
    creates = () => 0,
    churns = () => 0,
    compactsEvery,
    compactsUntil = Infinity,
    compactsAt,
  }: Load,
  automatic: Config["autoCompaction"] = { mode: "off" },
): (number | null)[] {
  const forecast = new QuotaForecast(automatic);
  let [created, older, newer] = [0, 0, 0];
  let compactRevision = -1;
  return Array.from({ length: seconds }, (_, second) => {
    created += creates(second);
    newer += churns(second);
    const isDue =
      second > 0 && second < compactsUntil && second % (compactsEvery ?? Infinity) === 0;
    if (isDue || compactsAt?.includes(second)) [older, newer, compactRevision] = [newer, 0, second];
    const usedBytes = 100 * MB + created + older + newer;
    const keys = created / KEY_BYTES;
    const counts = { keys, createdKeys: keys, createdBytes: created };
    forecast.add({ atMs: second * 1000, usedBytes, compactRevision, ...counts });
    const found = forecast.forecastFor(2_000 * MB - usedBytes);
    return found && Math.round(found.fullInMs / 1000);
  });
}

const during = (from: number, end: number, bytes: number) => (second: number) =>
  second >= from && second < end ? bytes : 0;
const told = (all: (number | null)[]): unknown[] =>
  [...all.entries()].filter(([, forecast]) => forecast !== null).slice(0, 3);

describe("the forecast from the latest growth", () => {
  it("is exact 15 seconds into a flood, and gone 5 seconds after a burst", () => {
    const all = forecasts(1_400, { creates: during(1_000, 1_030, 10 * MB) });
    assert.equal(all[1_014], 175);
    assert.deepEqual(told([...all.slice(0, 1_010), ...all.slice(1_034)]), []);
  });

  it("ignores a burst of a few seconds", () => {
    assert.deepEqual(told(forecasts(600, { creates: during(300, 305, 300 * MB) })), []);
  });

  it("ignores a rollout of 5,000 pods, which ends long before it could fill the store", () => {
    const rollout = { creates: during(400, 450, 0.8 * MB), churns: during(400, 480, 2 * MB) };
    assert.deepEqual(told(forecasts(900, { ...rollout, compactsEvery: 300 })), []);
  });

  it("still expects a compaction after two in a row, as a member applies them when it catches up", () => {
    const load = { churns: () => MB, compactsAt: [1, 2], compactsEvery: 300 };
    assert.deepEqual(told(forecasts(1_000, load)), []);
  });

  it("sees a client that writes in batches", () => {
    const creates = (second: number): number => (second % 30 === 0 ? 30 * MB : 0);
    assert.equal(forecasts(200, { creates })[195], 1_690);
  });

  it("ignores the history of a store that is compacted, also from its start and when the load triples", () => {
    const churns = (second: number): number => (second < 2_000 ? 0.8 : 2.4) * MB;
    assert.deepEqual(told(forecasts(4_000, { churns, compactsEvery: 300 })), []);
    const hourly = { churns: () => 0.2 * MB, compactsEvery: 3_600 };
    assert.deepEqual(
      told(forecasts(20_000, hourly, { mode: "periodic", periodMs: 3_600_000 })),
      [],
    );
  });

  it("sees a flood of new keys between two compactions", () => {
    const load = { churns: () => MB, creates: during(1_000, Infinity, MB), compactsEvery: 300 };
    assert.equal(forecasts(1_180, load)[1_179], 1_141);
  });

  it("sees overwrites that no compaction removes, or none in time", () => {
    assert.equal(forecasts(1_000, { churns: () => MB })[999], 900);
    const stopped = { churns: () => MB, compactsEvery: 300, compactsUntil: 1_000 };
    assert.equal(forecasts(1_800, stopped)[1_799], 701);
    const fast = { churns: during(1_000, Infinity, 10 * MB), compactsEvery: 300 };
    assert.equal(forecasts(1_020, fast)[1_014], 175);
  });
});
