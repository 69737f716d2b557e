/** How `npm run bench -- age` judges its figures. test/conformance/age.test.ts runs it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { type AgeFigures, complaintsOf, type MemberFigures, type Round } from "./age-figures.ts";

const MEMBER = {
  heapMiB: 100,
  codeMiB: 40,
  externalMiB: 100,
  anonymousMiB: 300,
  openFiles: 100,
  storeMiB: 100,
  walMiB: 100,
};
const ROUND = { membersMicroseconds: 100, clientMicroseconds: 50 };

function endingWith(change: Partial<MemberFigures>, rounds: Round[] = [ROUND]): AgeFigures {
  const measurements = [
    { minute: 10, members: [MEMBER, MEMBER], rounds: [ROUND] },
    { minute: 60, members: [MEMBER, { ...MEMBER, ...change }], rounds },
  ];
  return { steps: [], measurements, lost: [], errors: [] };
}

it("one member's growth by more than a tenth is a miss", () => {
  const within = {
    heapMiB: 109,
    codeMiB: 44,
    externalMiB: 109,
    openFiles: 109,
    storeMiB: 125,
    walMiB: 360,
  };
  assert.deepEqual(complaintsOf(endingWith(within)), []);
  for (const change of [
    { heapMiB: 107 },
    { heapMiB: 100, codeMiB: 33 },
    { externalMiB: 117 },
    { openFiles: 111 },
    { storeMiB: 127 },
    { walMiB: 370 },
  ])
    assert.match(complaintsOf(endingWith(change)).join("\n"), /^grown: m1: .*$/);
});

it("compiled code is not growth, and does not hide the growth of data", () => {
  const compiled = { heapMiB: 200, codeMiB: 140 };
  assert.deepEqual(complaintsOf(endingWith(compiled)), []);
  assert.deepEqual(complaintsOf(endingWith({ ...compiled, heapMiB: 207, externalMiB: 110 })), [
    "grown: m1: heap without code, MiB: 60 to 67",
    "grown: m1: heap and buffers without code, MiB: 160 to 177",
  ]);
});

it("slower members are a miss, but a slower machine or one slow round is not", () => {
  const slower = { ...ROUND, membersMicroseconds: 111 };
  assert.match(complaintsOf(endingWith({}, [slower])).join("\n"), /^grown: CPU time .*$/);
  assert.deepEqual(complaintsOf(endingWith({}, [slower, ROUND, ROUND])), []);
  assert.deepEqual(complaintsOf(endingWith({}, [{ ...slower, clientMicroseconds: 55 }])), []);
});

it("a loss, a slow recovery, an error, and a missing measurement each fail the run", () => {
  const good = endingWith({});
  const step = { minute: 1, name: "import", seconds: { renew: 2.1, list: 2 }, counts: {} };
  for (const change of [
    { lost: ["a lease"] },
    { steps: [step] },
    { errors: ["a load has failed"] },
    { measurements: good.measurements.slice(1) },
  ])
    assert.equal(complaintsOf({ ...good, ...change }).length, 1, JSON.stringify(change));
});
