/** What `doctor` adds to a finding, when several clients could be named. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withParticulars } from "../../../../src/reports/doctor/particulars.ts";

describe("the writer that a finding names", () => {
  const prefix = { text: "jobs/" };
  const writers = [
    { client: "filler", prefix, writesPerSecond: 10, bytesPerSecond: 100_000 },
    { client: "deleter", prefix, writesPerSecond: 5_000, bytesPerSecond: 0 },
  ];
  const causeOf = async (kind: string): Promise<string> => {
    const diagnosis = { findings: [{ kind, isOngoing: true, cause: "" }], gaps: [] };
    const sources = { evidence: { members: [], alarms: [] }, writers: { writers }, options: {} };
    return (await withParticulars(diagnosis, sources)).findings[0].cause;
  };

  it("is the one with the most bytes if the store fills up", async () => {
    assert.match(await causeOf("quota"), /under jobs\/ is filler/);
  });

  it("is the one that `usage` lists first if a member is overloaded", async () => {
    assert.match(await causeOf("overloaded"), /under jobs\/ is deleter/);
  });
});
