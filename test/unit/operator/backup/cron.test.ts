import assert from "node:assert/strict";
import { it } from "node:test";
import { Schedule } from "../../../../operator/backup/cron.ts";

const HOUR = 3_600_000;

for (const [expression, succeeded, thirdMissed] of [
  ["0 9-17 * * *", "2026-01-05T10:02Z", "2026-01-05T13:00Z"],
  ["0 9-17 * * *", "2026-01-05T17:02Z", "2026-01-06T11:00Z"],
  ["0 * * * 1-5", "2026-01-09T23:02Z", "2026-01-12T02:00Z"],
  ["@daily", "2026-01-05T00:02Z", "2026-01-08T00:00Z"],
]) {
  it(`three intervals of "${expression}" after ${succeeded} end with the third missed run`, () => {
    const interval = new Schedule(expression, "UTC").intervalAfter(Date.parse(succeeded));
    const late = Date.parse(succeeded) + 3 * interval - Date.parse(thirdMissed);
    assert.equal(late, HOUR / 30);
  });
}

it("a schedule that never runs has no interval", () => {
  assert.equal(new Schedule("0 0 31 2 *", "UTC").intervalAfter(Date.parse("2026-01-05")), null);
});
