// @slow
/** A restore creates a new cluster, from which no other one has taken over. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { DataDir } from "../../../../../node/replica/storage/data-dir.ts";
import { freezeId } from "../../../../../src/api/freeze-alarm.ts";
import { deleteRangeRequest } from "../../../../../src/api/gen/kv.ts";
import { AlarmAction, AlarmType } from "../../../../../src/api/gen/maintenance.ts";
import { UNKNOWN_HASH } from "../../../../../src/archive/segment.ts";
import { SegmentBuilder } from "../../../../../src/archive/segment-builder.ts";
import { segmentName } from "../../../../../src/archive/segment-names.ts";
import { openStore } from "../../../../../src/backend/open-store.ts";
import { command } from "../../../../support/command-io.ts";
import { databaseOf, scratch, withDigest } from "../../../../support/fixtures/offline.ts";
import { entryData, MachineFixture, text } from "../../../../support/fixtures/state-machine.ts";

const FREEZE = { memberId: freezeId(7), alarm: AlarmType.corrupt };
const NOSPACE = { memberId: 0n, alarm: AlarmType.nospace };
const raising = (alarm) => ({ ...alarm, action: AlarmAction.activate });

describe("a restore of a frozen cluster", () => {
  const folder = scratch();
  const file = join(folder.path, "frozen.db");
  let index = 0;

  before(async () => {
    const source = await MachineFixture.open();
    source.put("k", "precious");
    for (const alarm of [FREEZE, NOSPACE]) source.apply({ kind: "alarm", value: raising(alarm) });
    writeFileSync(file, withDigest(await databaseOf(source)));
    index = source.machine.appliedIndex;
  });
  after(() => folder[Symbol.dispose]());

  /** Restores into the directory `name`, and calls `body` with the state machine there. */
  async function restore(name, args, body) {
    const dataDir = join(folder.path, name);
    const { code, stderr } = await command([
      "snapshot",
      "restore",
      ...args,
      `--data-dir=${dataDir}`,
    ]);
    assert.equal(code, 0, stderr);
    const backend = await openStore(new DataDir(dataDir, null).storePath());
    const fixture = await MachineFixture.open({ backend });
    try {
      assert.deepEqual(await fixture.live(), ["k=precious"]);
      await body(fixture.machine);
    } finally {
      await fixture.machine.close();
    }
    return dataDir;
  }

  const isThawed = ({ alarms }) => assert.deepEqual(alarms.list(), [NOSPACE]);

  it("drops the freeze of a snapshot, and keeps other alarms", async () => {
    await restore("file", [file], isThawed);
    await restore("bumped", [file, "--bump-revision=9", "--mark-compacted"], isThawed);
  });

  it("drops it only after the archived log, whose writes it has rejected", async () => {
    const log = join(folder.path, "log");
    mkdirSync(log);
    const builder = new SegmentBuilder(5n, { index, term: 1, hash: UNKNOWN_HASH }, 0);
    const value = deleteRangeRequest({ key: text("k") });
    builder.add(
      index + 1,
      [{ term: 1, data: entryData(index + 1, { kind: "deleteRange", value }) }],
      null,
    );
    writeFileSync(
      join(log, segmentName({ first: index + 1, last: index + 1 })),
      builder.build().bytes,
    );
    await restore("replayed", [file, `--log=${log}`], isThawed);
  });

  it("drops the freeze of a data directory", async () => {
    const frozen = await restore("frozen", [file], async ({ alarms, buffer }) => {
      alarms.apply(raising(FREEZE));
      buffer.seal(buffer.appliedIndex, buffer.term);
      await buffer.drain();
      await buffer.flush();
    });
    await restore("copy", [frozen], isThawed);
  });

  it("notes the freeze for a cluster that follows the frozen one", async () => {
    await restore("follower", [file, "--follow=quorate"], ({ following }) => {
      assert.equal(following.rivalFreezeId, FREEZE.memberId);
    });
  });
});
