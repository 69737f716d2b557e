import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ExpiryWatch } from "../../../../../node/base/tls/expiry.ts";
import type { LoadedCertificate } from "../../../../../node/base/tls/material.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";

const DAY_MS = 24 * 3_600_000;
const BEGIN = Date.parse("2030-01-01T00:00:00Z");

/** The days with a log line, and its level, for a certificate that is valid for `lifeDays`. Checks every hour. */
function loggedDays(lifeDays: number, daysWatched: number): string[] {
  const days: string[] = [];
  let at = 0;
  const note = (level: string) => (): void =>
    void days.push(`${level} ${Math.floor((at - BEGIN) / DAY_MS)}`);
  const watch = new ExpiryWatch({ ...silentLogger, warn: note("warn"), error: note("error") });
  const held: LoadedCertificate = {
    use: "cert-file",
    path: "/p",
    serial: "1",
    notBefore: new Date(BEGIN),
    notAfter: new Date(BEGIN + lifeDays * DAY_MS),
  };
  for (at = BEGIN; at < BEGIN + daysWatched * DAY_MS; at += DAY_MS / 24)
    watch.check([held], new Date(at));
  return days;
}

describe("ExpiryWatch", () => {
  it("warns once a day in the last two weeks, and logs errors after the end", () => {
    const days = loggedDays(365, 368);
    assert.deepEqual(days.slice(0, 2), ["warn 351", "warn 352"]);
    assert.equal(days.length, 14 + 3);
    assert.deepEqual(days.slice(-3), ["error 365", "error 366", "error 367"]);
  });

  it("does not warn of certificates that are renewed every few days", () => {
    assert.deepEqual(loggedDays(10, 8), []);
    assert.deepEqual(loggedDays(10, 10), ["warn 8", "warn 9"]);
  });
});
