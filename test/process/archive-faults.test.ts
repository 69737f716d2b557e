// @always
/** An archiver beside members that stall or are frozen, with a wrong clock, with damaged files, and beside another cluster. */
import assert from "node:assert/strict";
import { readdirSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseHistoryName } from "../../src/backup/archiver/layout.ts";
import { QUIET_MS } from "../../src/backup/archiver/place.ts";
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";
import { copySource } from "../../src/backup/transfer/source.ts";
import { type Time, systemTime } from "../../src/process/time.ts";
import { freezeId } from "../../src/api/freeze-alarm.ts";
import { AlarmAction, type AlarmRequest, AlarmType } from "../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../src/api/gen/methods.ts";
import type { Client } from "../../src/client/client.ts";
import { timeText } from "../../src/base/time-text.ts";
import { until } from "../support/tools.ts";
import { Archiver, putMany, withArchiver } from "../support/archiver.ts";
import { StoredHistory } from "../support/stored-archive.ts";
import { MachineFixture } from "../support/fixtures/state-machine.ts";
import { withLibrary } from "../support/library-clients.ts";
import { withMembers } from "../support/members.ts";

const WITHIN_MS = 90_000;

async function awaitRestorable(status: () => ArchiveStatus, toMs = 0): Promise<void> {
  await until(
    "it can be restored",
    WITHIN_MS,
    () => Date.parse(status().restorableTo ?? "") >= toMs,
  );
}

function filesOf({ root }: Archiver, ending: string): string[] {
  const names = readdirSync(root, { recursive: true }).map(String);
  return names
    .filter((name) => name.endsWith(ending))
    .map((name) => join(root, name))
    .toSorted();
}

async function setFreeze(
  client: Client,
  action: AlarmRequest["action"],
  id: number,
): Promise<void> {
  const request = { action, memberId: freezeId(id), alarm: AlarmType.corrupt };
  await client.call(Maintenance.alarm, request, "write");
}

describe("an archiver", { concurrency: 3 }, () => {
  it("ends the times of a cluster with its freeze", async () => {
    await withArchiver([], async (archiver, client) => {
      const { status } = await archiver.open();
      await putMany(client, "a", 3);
      await awaitRestorable(status);
      await setFreeze(client, AlarmAction.activate, 1);
      await until("it is noticed", WITHIN_MS, () => /frozen/.test(status().problem?.message ?? ""));
      await sleep(3_000);
      const afterMs = Date.now();
      await sleep(3_000);
      assert.ok(Date.parse(status().restorableTo ?? "") < afterMs - 1_000);
      await setFreeze(client, AlarmAction.deactivate, 1);
      await awaitRestorable(status, Date.now());
    });
  });

  it("leaves the folder alone while a frozen cluster logs the writes that it refuses", async () => {
    await withArchiver([], async (archiver, client) => {
      const { status } = await archiver.open(systemTime, "--base-every=1s");
      await awaitRestorable(status);
      await setFreeze(client, AlarmAction.activate, 1);
      let [files, changedMs] = [0, 0];
      await until("nothing is stored for three intervals", WITHIN_MS, async () => {
        await assert.rejects(client.kv.put("refused", ""), /frozen/);
        const count = filesOf(archiver, "").length;
        if (count !== files) [files, changedMs] = [count, performance.now()];
        return performance.now() - changedMs > 3_000 && status().problem !== null;
      });
      assert.match(status().problem?.message ?? "", /frozen/);
      // A switch fails, and the next one follows at once.
      await setFreeze(client, AlarmAction.deactivate, 1);
      const { revision } = await client.kv.put("between", "");
      await setFreeze(client, AlarmAction.activate, 2);
      await until("the last write is archived", WITHIN_MS, () => status().revision === revision);
    });
  });

  it("says that a freeze is why it has no member for a snapshot", async () => {
    await withArchiver([], async (_, client, cluster) => {
      await setFreeze(client, AlarmAction.activate, 1);
      const options = {
        endpoints: [cluster.member(0).clientUrl],
        credentials: {},
        passwordsFile: null,
        policy: "Any",
        signal: AbortSignal.timeout(WITHIN_MS),
      } as const;
      const copying = copySource(
        options,
        () => {},
        () => assert.fail("a member was chosen"),
      );
      await assert.rejects(copying, /frozen/);
    });
  });

  it("restores no old data for the time in which its member stood still", async () => {
    await withMembers(3, [], async (cluster) => {
      const [stalled, other] = [cluster.member(0), cluster.member(1)];
      const archiver = new Archiver(cluster);
      const only = `--endpoints=${stalled.clientUrl}`;
      const signal = (name: NodeJS.Signals): boolean => process.kill(Number(stalled.pid), name);
      try {
        const { status } = await archiver.open(systemTime, only);
        await withLibrary({ endpoints: [other.endpoint] }, async (client) => {
          await client.kv.put("k", "old");
          await awaitRestorable(status, Date.now());
          signal("SIGSTOP");
          const put = (): Promise<boolean> => client.kv.put("k", "new").then(Boolean, () => false);
          await until("the others take a write", WITHIN_MS, put);
          await sleep(4_000);
          const time = timeText(Date.now());
          signal("SIGCONT");
          const { revision } = await client.kv.put("k", "newer");
          await until("it is archived", WITHIN_MS, () => status().revision >= revision);
          await awaitRestorable(status, Date.now());
          await client.kv.put("later", "");
          await until("that is stored", WITHIN_MS, () => status().revision > revision);
          const { stderr, stdout } = await archiver.tryExtract("--prefix=k", `--to-time=${time}`);
          assert.match(
            stderr,
            /it is unknown when the writes after .* Restore revision 2, or/,
            stdout,
          );
        });
      } finally {
        signal("SIGCONT");
        await archiver.stop();
      }
    });
  });

  it("neither deletes nor stops its snapshots when its clock jumps", async () => {
    await withArchiver([], async (archiver, client) => {
      let aheadMs = 0;
      const time: Time = { ...systemTime, wall: () => Date.now() + aheadMs };
      const { status } = await archiver.open(time, "--base-every=2s");
      const awaitSnapshots = async (more: number): Promise<void> => {
        const count = filesOf(archiver, "manifest.json").length + more;
        await until("snapshots are stored", WITHIN_MS, async () => {
          await putMany(client, "a", 1);
          return filesOf(archiver, "manifest.json").length >= count;
        });
      };
      await awaitSnapshots(2);
      const [first = ""] = filesOf(archiver, "manifest.json");
      aheadMs = 8 * 86_400_000;
      await awaitSnapshots(2);
      aheadMs = 0;
      await awaitSnapshots(1);
      assert.equal(filesOf(archiver, "manifest.json")[0], first);
      assert.ok(Date.parse(status().restorableTo ?? "") <= Date.now());
    });
  });

  it("goes on with a new snapshot after a damaged last part, and replaces no file", async () => {
    await withArchiver([], async (archiver, client) => {
      const first = await archiver.open();
      await awaitRestorable(first.status);
      const before = await putMany(client, "a", 3);
      await until("it is archived", WITHIN_MS, () => first.status().revision >= before);
      await first.kill();
      const parts = filesOf(archiver, ".qlog").filter((path) => path.includes("/log/"));
      writeFileSync(parts.at(-1) ?? "", "damaged");
      const files = [".qlog", ".json"].flatMap((ending) => filesOf(archiver, ending));
      const written = (): number[] => files.map((path) => statSync(path).mtimeMs);
      const times = written();
      const { status } = await archiver.open();
      const revision = await putMany(client, "b", 3);
      await until("it is archived", WITHIN_MS, () => status().revision >= revision);
      await until(
        "a snapshot follows",
        WITHIN_MS,
        () => filesOf(archiver, "manifest.json").length > 1,
      );
      await awaitRestorable(status, Date.now());
      assert.equal((await archiver.extract("--prefix=")).trim().split("\n").length, 6);
      assert.deepEqual([status().problem, written()], [null, times]);
    });
  });

  it("stores what it has received when the cluster is lost before the next interval", async () => {
    await withArchiver([], async (archiver, client, cluster) => {
      await putMany(client, "a", 3);
      const { status } = await archiver.open(systemTime, "--interval=5m");
      await until(
        "a snapshot is stored",
        WITHIN_MS,
        () => filesOf(archiver, "manifest.json").length > 0,
      );
      await cluster.member(0).stop("SIGKILL");
      await until("the log is stored", WITHIN_MS, () => status().index >= 4);
    });
  });

  for (const hasGap of [false, true]) {
    const when = hasGap ? ", and has released its log" : " and terms";
    it(`does not continue a log with that of a cluster which has the same id${when}`, async () => {
      const flags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
      await withArchiver(hasGap ? flags : [], async (archiver, client, cluster) => {
        const first = await archiver.open();
        await awaitRestorable(first.status);
        const before = await putMany(client, "a", 5);
        await until("it is archived", WITHIN_MS, () => first.status().revision >= before);
        await first.kill();
        const member = cluster.member(0);
        await member.stop("SIGKILL");
        rmSync(member.dataDir, { recursive: true });
        cluster.restart(member);
        await member.awaitHealthy();
        await putMany(client, "b", 20);
        await until("the log is released", WITHIN_MS, async () => {
          if (!hasGap) return true;
          await putMany(client, "big", 50, 64 * 1024);
          await using reader = await client.log.read();
          return reader.firstIndex > first.status().index + 1;
        });
        // The archive is as old as if the cluster had been away for long.
        const hourAgo = new Date(Date.now() - 3_600_000);
        for (const path of filesOf(archiver, "")) utimesSync(path, hourAgo, hourAgo);
        const { status } = await archiver.open();
        await until("the new log is archived", WITHIN_MS, () => status().gaps.length === 1);
        assert.equal(readdirSync(join(archiver.root, "kv")).filter(parseHistoryName).length, 2);
      });
    });
  }

  it("goes on after a restore in place, although a copy of the cluster is archived in its folder", async () => {
    await withArchiver([], async (archiver) => {
      const copy = await archiver.open();
      await awaitRestorable(copy.status);
      new StoredHistory(archiver.root, "kv", await MachineFixture.open(), Date.now(), 0xabn).write(
        1,
      );
      await withMembers(1, [], async (cluster) => {
        const original = new Archiver(cluster, archiver.root);
        try {
          const { status } = await original.start({ replaced: ["ab"] });
          await until(
            "it is archived",
            WITHIN_MS,
            async () => (await status()).restorableFrom !== null,
          );
        } finally {
          await original.stop();
        }
      });
    });
  });

  it("refuses a folder while another cluster is archived there, and takes it afterward", async () => {
    await withArchiver([], async (archiver, client) => {
      const living = await archiver.open();
      await awaitRestorable(living.status);
      await withMembers(1, [], async (cluster) => {
        const second = new Archiver(cluster, archiver.root);
        // The long wait for a sign of the other archiver ends as soon as there is one, or the test knows that none comes.
        let isOver = false;
        const wait = async (): Promise<void> => {
          const revision = isOver ? 0 : await putMany(client, "a", 1);
          await until("it is archived", WITHIN_MS, () => living.status().revision >= revision);
        };
        const after: Time["after"] = (ms, act) => {
          if (ms <= 10_000 || ms > QUIET_MS) return systemTime.after(ms, act);
          void wait().then(act, act);
          return () => {};
        };
        try {
          const { status } = await second.open({ ...systemTime, after });
          await until(
            "it is refused",
            WITHIN_MS,
            () => status().problem?.reason === "StoreConflict",
          );
          assert.match(status().problem?.message ?? "", /give this one another folder/);
          assert.equal(readdirSync(join(archiver.root, "kv")).length, 1);
          isOver = true;
          await living.kill();
          await awaitRestorable(status);
        } finally {
          await second.stop();
        }
      });
    });
  });
});
