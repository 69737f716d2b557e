/** The rule of `doctor` for a member that is behind. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { peerVitals } from "../../../../src/api/gen/events.ts";
import type { Evidence } from "../../../../src/reports/doctor/evidence.ts";
import { judge } from "../../../../src/reports/doctor/judge.ts";
import { evidence, found, healthy, vitalsOf } from "./doctor-evidence.ts";

/** The member c is far behind. `knownTo` is the member that has seen the distance grow. */
function lagging(knownTo: "itself" | "the leader" | null): Partial<Evidence> {
  const isFallingBehind = knownTo === "the leader";
  const seen = peerVitals({ isConnected: true, lagEntries: 50_000, isFallingBehind });
  const peers = [{ ...seen, name: "c", memberId: "c" }];
  const leader = { ...healthy("a"), vitals: { ...vitalsOf("a"), peers } };
  const vitals = { ...vitalsOf("c"), isFallingBehind: knownTo === "itself" };
  return { members: [leader, healthy("b"), { ...healthy("c"), vitals }] };
}

it("a member that is only behind is a warning", () => {
  assert.deepEqual(found([], lagging(null)), ["warning behind c"]);
});

for (const knownTo of ["itself", "the leader"] as const)
  it(`a member that cannot catch up is a problem, if ${knownTo} reports that`, () => {
    assert.deepEqual(found([], lagging(knownTo)), ["problem behind c"]);
    const [finding] = judge(evidence([], lagging(knownTo))).findings;
    assert.match(finding?.cause ?? "", /c is 50,000 entries behind .* cannot catch up/);
  });
