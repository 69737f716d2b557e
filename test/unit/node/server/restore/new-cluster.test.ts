// @slow
/** What a restored cluster inherits, for each source and each state of the old cluster. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { withStoppedMember } from "../../../../../node/cli/offline/stopped-member.ts";
import { freezeId } from "../../../../../src/api/freeze-alarm.ts";
import {
  FollowAction,
  followChange,
  FollowSource,
  storedFollow,
} from "../../../../../src/api/gen/command.ts";
import { AlarmAction, AlarmType } from "../../../../../src/api/gen/maintenance.ts";
import { UNKNOWN_HASH } from "../../../../../src/archive/segment.ts";
import { SegmentBuilder } from "../../../../../src/archive/segment-builder.ts";
import { segmentName } from "../../../../../src/archive/segment-names.ts";
import type { StateMachine } from "../../../../../src/state-machine/state-machine.ts";
import { command } from "../../../../support/command-io.ts";
import { databaseOf, scratch, withDigest } from "../../../../support/fixtures/offline.ts";
import { entryData, MachineFixture } from "../../../../support/fixtures/state-machine.ts";

const raising = (alarm: number, memberId: bigint) => ({
  kind: "alarm",
  value: { action: AlarmAction.activate, alarm, memberId },
});
const FOLLOW = {
  kind: "follow",
  value: followChange({
    action: FollowAction.begin,
    begin: storedFollow({ source: FollowSource.quorate, clusterId: 9n }),
  }),
};

/** Each state, the commands that lead to it, and the sources from which a new cluster inherits it. */
const STATES = [
  ["following", [FOLLOW], []],
  ["a past promotion", [FOLLOW, { kind: "promotion", value: { bumpRevision: 5 } }], []],
  ["a downgrade", [{ kind: "downgrade", value: { enabled: true, targetVersion: "3.6.0" } }], []],
  ["a freeze", [raising(AlarmType.corrupt, freezeId(7))], []],
  ["a member's NOSPACE", [raising(AlarmType.nospace, 7n)], ["snapshot"]],
  ["a member's CORRUPT", [raising(AlarmType.corrupt, 7n)], ["snapshot"]],
  ["an alarm without a member", [raising(AlarmType.nospace, 0n)], ["snapshot", "log", "directory"]],
] as const;

function stateOf({ following, versions, alarms }: StateMachine) {
  return [following.record, following.promotionIndex, versions.downgrade, alarms.list()];
}

async function restore(dataDir: string, ...args: readonly string[]): Promise<void> {
  const { code, stderr } = await command(["snapshot", "restore", ...args, `--data-dir=${dataDir}`]);
  assert.equal(code, 0, stderr);
}

/** Applies the commands to `old`, and saves the result in each form. Returns the arguments that restore each of them. */
async function sourcesOf(old: MachineFixture, commands, folder: string) {
  const [base, snapshot, log, directory] = ["base", "snapshot", "log", "old"].map((name) =>
    join(folder, name),
  );
  const index = old.machine.appliedIndex;
  const entriesAfter = (last: number) =>
    commands.map((each, at) => ({
      index: last + 1 + at,
      term: 1,
      data: entryData(last + 1 + at, each),
    }));

  writeFileSync(base, withDigest(await databaseOf(old)));
  for (const each of commands) old.apply(each);
  writeFileSync(snapshot, withDigest(await databaseOf(old)));

  const builder = new SegmentBuilder(5n, { index, term: 1, hash: UNKNOWN_HASH }, 0);
  builder.add(index + 1, entriesAfter(index), null);
  mkdirSync(log);
  writeFileSync(
    join(log, segmentName({ first: index + 1, last: index + commands.length })),
    builder.build().bytes,
  );

  await restore(directory, base, "--keep-revision");
  await withStoppedMember(
    directory,
    null,
    ({ wal, hardState }) =>
      new Promise<void>((resolve) => wal.append(entriesAfter(wal.lastIndex()), hardState, resolve)),
  );
  return { snapshot: [snapshot], log: [base, `--log=${log}`], directory: [directory] };
}

describe("a restored cluster", () => {
  for (const [state, commands, keptBy] of STATES)
    it(`inherits ${state} from ${keptBy.join(", ") || "no source"}`, async (context) => {
      using folder = scratch();
      const old = await MachineFixture.open();
      old.put("k", "precious");
      const fresh = stateOf(old.machine);
      const sources = await sourcesOf(old, commands, folder.path);
      assert.notDeepEqual(stateOf(old.machine), fresh);
      const revision = old.machine.store.revision + 100;
      for (const [source, args] of Object.entries(sources))
        await context.test(source, async () => {
          const dataDir = join(folder.path, `from-${source}`);
          await restore(dataDir, ...args, "--bump-revision=100", "--min-revision=0");
          await withStoppedMember(dataDir, null, async ({ machine, identity }) => {
            assert.deepEqual(
              stateOf(machine),
              keptBy.includes(source) ? stateOf(old.machine) : fresh,
            );
            assert.deepEqual(machine.membership().voters, [identity.memberId]);
            assert.deepEqual(
              [machine.store.revision, machine.store.compactRevision],
              [revision, revision],
            );
          });
        });
    });
});
