/** Compares of ranges are evaluated in slices. */
import assert from "node:assert/strict";
import { it } from "node:test";
import {
  type Compare,
  compare,
  CompareResult,
  CompareTarget,
  putRequest,
  txnRequest,
} from "../../../../src/api/gen/kv.ts";
import { entryData, MachineFixture, op, text } from "../../../support/fixtures/state-machine.ts";

const KEYS = 64_000;
const keyAt = (at: number): string => `k${String(at).padStart(5, "0")}`;
const ALL = { key: text("k"), rangeEnd: text("l") };
const UNCHANGED = compare({
  ...ALL,
  result: CompareResult.less,
  targetUnion: { kind: "version", value: 2 },
});
const EMPTY_VALUES = compare({ ...ALL, target: CompareTarget.value });

async function filled(): Promise<MachineFixture> {
  const fixture = await MachineFixture.open();
  const success = Array.from({ length: KEYS }, (_, at) =>
    op({ kind: "requestPut", value: putRequest({ key: text(keyAt(at)) }) }),
  );
  fixture.txn({ success });
  return fixture;
}

/** Returns whether the compares hold, and fails unless they took several slices. */
function holdInSlices(
  { machine, replies, nextIndex: index }: MachineFixture,
  compares: Compare[],
): boolean {
  const data = entryData(index, { kind: "txn", value: txnRequest({ compare: compares }) });
  let slices = 1;
  for (let done = machine.apply({ index, term: 1, data }); !done; slices++) done = machine.resume();
  assert.ok(slices >= 4 && slices <= 40, `${slices} slices`);
  const reply = replies.get(index);
  assert.ok(reply?.kind === "op" && reply.op.kind === "txn");
  return reply.op.succeeded;
}

it("a compare of a large range pauses, and still sees its last key", async () => {
  const fixture = await filled();
  for (const each of [UNCHANGED, EMPTY_VALUES]) assert.equal(holdInSlices(fixture, [each]), true);
  fixture.put(keyAt(KEYS - 1), "changed");
  for (const each of [UNCHANGED, EMPTY_VALUES]) assert.equal(holdInSlices(fixture, [each]), false);
});

it("many compares of small ranges share their slices", async () => {
  const small = { ...UNCHANGED, rangeEnd: text(keyAt(200)) };
  assert.equal(holdInSlices(await filled(), Array(400).fill(small)), true);
});

it("a compare pauses among deleted keys, and finds the range empty only at its end", async () => {
  const fixture = await filled();
  fixture.deleteRange("k", "l");
  assert.equal(holdInSlices(fixture, [EMPTY_VALUES]), false);
  fixture.put(keyAt(KEYS - 1));
  assert.equal(holdInSlices(fixture, [EMPTY_VALUES]), true);
});
