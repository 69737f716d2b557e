// @slow
/** `quorate archive` on an archive that a test has written. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { captured } from "../../../support/transfer-commands.ts";
import { Terminal } from "../../../support/terminal.ts";
import { runArchive } from "../../../../node/cli/archive/commands.ts";
import { runTransfer } from "../../../../operator/transfer/transfer.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { commandOf } from "../../../support/cluster.ts";
import { StoredHistory } from "../../../support/stored-archive.ts";
import { command } from "../../../support/command-io.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const NOON = Date.UTC(2026, 11, 19, 12);

const QUORATE = fileURLToPath(new URL("../../../../node/main.ts", import.meta.url));
const OPERATOR = fileURLToPath(new URL("../../../../operator/main.ts", import.meta.url));

/** Standard error has the URL of each module that the program loads. */
function runListingModules(main: string, args: readonly string[]) {
  const hook = `import { registerHooks } from "node:module";
    registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) });`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(hook)}`;
  return promisify(execFile)(process.execPath, [preload, main, ...args]);
}

describe("the commands", () => {
  it("explain and complete their own flags", async () => {
    const { stdout } = await command(["archive", "fetch", "--help"]);
    assert.match(stdout, /^Usage: quorate archive fetch\n.*--to-time TIME/s);
    assert.doesNotMatch(stdout, /--interval/);
    const next = await command(["completion", "next", "archive", "run", "--int"]);
    assert.match(next.stdout, /^--interval=\t/);
    const transfer = await runListingModules(OPERATOR, ["transfer", "delete", "-h"]);
    assert.match(transfer.stdout, /^Usage: quorate-operator transfer delete\n.*--backup-uid/s);
  });

  it("are not loaded to list them", async () => {
    const { stdout, stderr } = await runListingModules(QUORATE, ["completion", "next", "ar"]);
    assert.match(stdout, /^archive\t/);
    assert.doesNotMatch(stderr, /src\/backup|cli\/archive/);
  });
});

describe("an archive", () => {
  const folder = scratch();
  const root = folder.path;
  after(() => folder[Symbol.dispose]());

  function archive(name: string, ...flags: readonly string[]) {
    const args = [...name.split(" "), `--store-dir=${root}`, ...flags];
    return captured(runArchive, args, () => NOON + 3_600_000);
  }

  /** The revision that a restore gives, and the number of segments for it. */
  async function restored(
    cluster: string,
    ...target: readonly string[]
  ): Promise<[number, number]> {
    using work = scratch();
    const dir = join(work.path, "archive");
    const fetched = await archive(`fetch --cluster=${cluster}`, `--dir=${dir}`, ...target);
    assert.equal(fetched.code, 0, String(fetched.result["message"]));
    const [base, log] = [join(dir, "base.db"), join(dir, "log")];
    const dataDir = `--data-dir=${join(work.path, "data")}`;
    const flags = [`--log=${log}`, dataDir, "--output=json", "--keep-revision", ...target];
    const { stdout, stderr } = await command(["snapshot", "restore", base, ...flags]);
    assert.notEqual(stdout, "", stderr);
    return [JSON.parse(stdout).revision, readdirSync(log).length];
  }

  async function refuses(
    reason: RegExp,
    cluster: string,
    ...target: readonly string[]
  ): Promise<void> {
    const dir = join(root, "never");
    const { code, result } = await archive(`fetch --cluster=${cluster}`, `--dir=${dir}`, ...target);
    assert.notEqual(code, 0);
    assert.match(String(result["message"]), reason);
    assert.equal(existsSync(dir), false, "nothing is created");
  }

  describe("with two snapshots", () => {
    let revisions: readonly number[];
    before(async () => {
      const history = new StoredHistory(root, "two", await MachineFixture.open(), NOON);
      revisions = [history.revision];
      for (let part = 1; part <= 6; part++) {
        history.write(10);
        revisions = [...revisions, history.revision];
        if (part === 1 || part === 4) await history.snapshot();
      }
      history.idle(40);
    });

    it("can be restored from the first snapshot to the last time", async () => {
      const { result } = await archive("status --cluster=two");
      assert.deepEqual(result, {
        restorableFrom: "2026-12-19T12:00:10Z",
        restorableTo: "2026-12-19T12:01:40Z",
        revision: revisions[6],
        index: 60,
        lagSeconds: 3500,
        gaps: [],
        provedAt: null,
        problem: null,
      });
    });

    it("is described in sentences on a terminal", async () => {
      const line = (name: string): string =>
        `"${process.execPath}" "${QUORATE}" archive ${name} --store-dir=${root} --cluster=two`;
      const terminal = new Terminal(`${line("status")} && ${line("verify")} 2>/dev/null`);
      assert.equal((await terminal.end()).code, 0);
      assert.deepEqual(terminal.screen.slice(0, 3), [
        `Restorable from 2026-12-19T12:00:10Z to 2026-12-19T12:01:40Z, revision ${revisions[6]}.`,
        "Never proved.",
        "Nothing is damaged. Snapshots: 2. Segments of the log: 6.",
      ]);
    });

    it("is read by both names of the command, without Kubernetes or the SDK of a cloud", async () => {
      const status = ["archive", "status", `--store-dir=${root}`, "--cluster=two"];
      for (const main of [QUORATE, OPERATOR]) {
        const { stdout, stderr } = await runListingModules(main, status);
        assert.equal(JSON.parse(stdout).revision, revisions[6]);
        assert.match(stderr, /node\/cli\/archive\/commands/);
        if (main === OPERATOR) assert.doesNotMatch(stderr, /\/node\/(base|replica|server)\//);
        assert.doesNotMatch(stderr, /@kubernetes|@aws-sdk|@azure|@google-cloud|operator\/kube/);
      }
    });

    it("ignores the flags of other commands that select no data, whatever their values", async () => {
      const others = ["--interval=often", "--endpoints=none", "--window=long", "--verify"];
      assert.equal((await archive("status --cluster=two", ...others)).code, 0);
    });

    it("is not verified under a misspelled name", async () => {
      const { code, result } = await archive("verify --cluster=tow");
      assert.deepEqual([code, result["reason"]], [1, "NotFound"]);
    });

    it("stays as it is after a usage error of any command", async () => {
      const files = (): string[] =>
        readdirSync(root, { recursive: true, encoding: "utf8" }).toSorted();
      const stored = files();
      const dir = `--dir=${join(root, "never")}`;
      for (const line of [
        ...["status", "verify", "fetch", "extract", "prove"].flatMap((name) =>
          ["--bogus", "--store=s3", "--deadline-seconds=soon", "--cluster="].map(
            (flag) => `${name} ${flag}`,
          ),
        ),
        `fetch --result=${join(root, "absent", "result")}`,
        `fetch --result=${root}`,
        "fetch --to-time=noon",
        "extract --to-time=noon",
        "fetch --to-revision=last",
        "fetch --cluster-id=null",
        "prove",
        "restore",
      ]) {
        const [name = "", ...flags] = line.split(" ");
        assert.equal((await archive(`${name} --cluster=two`, dir, ...flags)).code, 2, line);
        assert.deepEqual(files(), stored, line);
      }
    });

    it("is restored from the last snapshot before the target, with the log after it", async () => {
      const time = (seconds: number): string => `--to-time=${timeText(NOON + seconds * 1000)}`;
      assert.deepEqual(await restored("two"), [revisions[6], 4]);
      assert.deepEqual(await restored("two", time(90)), [revisions[6], 4]);
      assert.deepEqual(await restored("two", time(45)), [(revisions[4] ?? 0) + 5, 2]);
      assert.deepEqual(await restored("two", time(20)), [revisions[2], 3]);
      assert.equal((await restored("two", `--to-revision=${revisions[3]}`))[0], revisions[3]);
    });

    it("says what it has if a target is missing", async () => {
      const has = /it has 2026-12-19T12:00:10Z to 2026-12-19T12:01:40Z$/;
      await refuses(has, "two", "--to-time=2026-12-19T12:00:09Z");
      await refuses(has, "two", "--to-time=2026-12-19T12:01:41Z");
      await refuses(/does not have revision 900: it has 11 to 61$/, "two", "--to-revision=900");
      await refuses(
        /are mutually exclusive/,
        "two",
        "--to-revision=9",
        "--to-time=2026-12-19T12:00:09Z",
      );
      await refuses(/has nothing to restore yet/, "other");
    });

    it("becomes the data of a member by the Jobs of a restore, which check everything first", async () => {
      using work = scratch();
      const target = ["--cluster=two", `--to-revision=${revisions[3]}`, `--claim-root=${root}`];
      const transfer = async (...args: readonly string[]) =>
        (await captured(runTransfer, [...args, ...target, "--store=claim"])).result;
      const { kind, uri } = await transfer("verify");
      assert.deepEqual([kind, String(uri).includes("/two/5/base/")], ["verify", true]);
      const restore = [
        "restore",
        `--data-dir=${join(work.path, "data")}`,
        "--member=m0",
        "--initial-cluster=m0=http://127.0.0.1:1",
        "--initial-cluster-token=t",
        "--peer-urls=http://127.0.0.1:1",
        "--bump-revision=1000",
        `--quorate=${commandOf("quorate").join(" ")}`,
      ];
      const done = await transfer(...restore, "--nonce=a", "--min-revision=500");
      assert.equal(done["revision"], (revisions[3] ?? 0) + 1000, String(done["message"]));
      assert.deepEqual(readdirSync(work.path).toSorted(), ["data", "data.restored"]);
      const again = await transfer(...restore, "--nonce=b", "--in-place", "--min-revision=2500");
      assert.equal(again["revision"], (revisions[3] ?? 0) + 3000, String(again["message"]));
    });

    it("is built through a relay beside a member's data, which only a second command replaces", async (test) => {
      using work = scratch();
      const [dataDir, key] = [join(work.path, "data"), join(work.path, "key")];
      mkdirSync(dataDir);
      writeFileSync(join(dataDir, "old"), "");
      writeFileSync(key, "k".repeat(32));
      const listening = Promise.withResolvers<string>();
      void runTransfer(
        [
          "relay",
          "--port=0",
          "--host=127.0.0.1",
          `--claim-root=${root}`,
          `--relay-key-file=${key}`,
        ],
        { print: listening.reject, log: listening.resolve, signal: test.signal, now: Date.now },
      );
      const flags = [
        `--relay=127.0.0.1:${(await listening.promise).split(" ").at(-1)}`,
        `--relay-key-file=${key}`,
        `--data-dir=${dataDir}`,
        `--quorate=${commandOf("quorate").join(" ")}`,
        ..."--cluster=two --in-place --member=m0 --initial-cluster-token=t".split(" "),
        ..."--initial-cluster=m0=http://127.0.0.1:1 --peer-urls=http://127.0.0.1:1".split(" "),
      ];
      const transfer = async (words: string) =>
        (await captured(runTransfer, [...words.split(" "), ...flags])).result;
      assert.equal((await transfer("verify --check-program"))["kind"], "verify");

      await transfer("restore --build-only --nonce=a");
      const failed = await transfer("restore --build-only --nonce=b --cluster-id=abc");
      assert.equal(failed["reason"], "NotFound");
      assert.deepEqual(readdirSync(work.path).toSorted(), ["data", "data.restored", "key"]);
      for (const nonce of ["a", "b"])
        assert.equal((await transfer(`replace --nonce=${nonce}`))["reason"], "NotFound");

      const built = await transfer("restore --build-only --nonce=c");
      assert.deepEqual([built["kind"], readdirSync(dataDir)], ["restore", ["old"]]);
      for (let run = 0; run < 2; run++)
        assert.deepEqual(await transfer("replace --nonce=c"), built);
      assert.deepEqual(
        [existsSync(join(dataDir, "member")), readdirSync(`${dataDir}.before-c`)],
        [true, ["old"]],
      );
    });

    it("is not copied into a folder with other files", async () => {
      const dir = join(root, "full");
      mkdirSync(dir);
      writeFileSync(join(dir, "mine"), "");
      const { result } = await archive("fetch --cluster=two", `--dir=${dir}`);
      assert.match(String(result["message"]), /is not empty, it contains mine/);
      assert.deepEqual(readdirSync(dir), ["mine"]);
    });
  });

  it("cannot be restored to times of which the log is missing, and to all others", async () => {
    const history = new StoredHistory(root, "gap", await MachineFixture.open(), NOON);
    history.write(10);
    await history.snapshot();
    history.write(10);
    rmSync(history.write(10));
    history.write(10);
    await history.snapshot();
    const end = history.revision;
    history.write(5);
    const { result } = await archive("status --cluster=gap");
    const gap = { from: "2026-12-19T12:00:20Z", to: "2026-12-19T12:00:40Z" };
    assert.deepEqual(result["gaps"], [gap]);
    const has =
      /has 2026-12-19T12:00:10Z to 2026-12-19T12:00:20Z, and 2026-12-19T12:00:40Z to 2026-12-19T12:00:45Z/;
    await refuses(has, "gap", "--to-time=2026-12-19T12:00:30Z");
    assert.equal((await restored("gap", `--to-time=${gap.from}`))[0], end - 20);
    assert.equal((await restored("gap", `--to-time=${gap.to}`))[0], end);
    assert.equal((await restored("gap"))[0], end + 5);
  });

  it("is verified to the last byte", async () => {
    const history = new StoredHistory(root, "bad", await MachineFixture.open(), NOON);
    history.write(10);
    const snapshot = await history.snapshot();
    const path = history.write(10);
    history.write(10);
    const whole = await archive("verify --cluster=bad");
    assert.deepEqual([whole.code, whole.result["segments"], whole.result["bases"]], [0, 3, 1]);
    for (const file of [path, join(root, snapshot, "snapshot.db.gz")]) {
      const bytes = readFileSync(file);
      bytes[200] = (bytes[200] ?? 0) ^ 1;
      writeFileSync(file, bytes);
    }
    const { code, result } = await archive("verify --cluster=bad");
    assert.notEqual(code, 0);
    assert.equal(result["reason"], "SnapshotDamaged");
    for (const file of [path, join(root, snapshot, "snapshot.db.gz")])
      assert.ok(String(result["message"]).includes(`file://${file}`), String(result["message"]));
  });

  it("is restored from the next snapshot on if a part is damaged, and up to that part", async () => {
    const history = new StoredHistory(root, "hurt", await MachineFixture.open(), NOON);
    history.write(10);
    await history.snapshot();
    history.write(10);
    const path = history.write(10);
    await history.snapshot();
    history.write(10);
    writeFileSync(path, "damaged");
    const time = (seconds: number): string => `--to-time=${timeText(NOON + seconds * 1000)}`;
    assert.equal((await restored("hurt", time(15)))[0], history.revision - 25);
    assert.equal((await restored("hurt", time(35)))[0], history.revision - 5);
    const { result } = await archive(
      "fetch --cluster=hurt",
      `--dir=${join(root, "lost")}`,
      time(25),
    );
    assert.equal(result["reason"], "SnapshotDamaged");
  });

  it("has no newest state while the log after a gap has no snapshot", async () => {
    const history = new StoredHistory(root, "open", await MachineFixture.open(), NOON);
    history.write(10);
    await history.snapshot();
    rmSync(history.write(10));
    history.write(10);
    await refuses(/its newest log has no snapshot yet.* with revision 11: specify that/, "open");
  });

  describe("of several clusters", () => {
    /** Writes for `seconds`, from `fromSeconds` after noon on. Returns the last revision. */
    async function archived(
      name: string,
      id: bigint,
      fromSeconds: number,
      seconds: number,
    ): Promise<number> {
      const history = new StoredHistory(
        root,
        name,
        await MachineFixture.open(),
        NOON + fromSeconds * 1000,
        id,
      );
      history.write(1);
      await history.snapshot();
      history.write(seconds - 1);
      return history.revision;
    }
    const time = (seconds: number): string => `--to-time=${timeText(NOON + seconds * 1000)}`;

    it("restores only the one that is named, if they were archived at the same time", async () => {
      const [eu, us] = [await archived("both", 0xen, 0, 60), await archived("both", 0xan, 20, 50)];
      assert.equal((await restored("both --cluster-id=e"))[0], eu);
      assert.equal((await restored("both --cluster-id=a"))[0], us);
      await refuses(/clusters a and e were archived there at the same time: specify one/, "both");
      await refuses(/at the same time/, "both", time(40));
      await refuses(/are not predecessors of this one \(e\)/, "both --cluster-id=a", time(10));
      await refuses(/no archive of the cluster b, only of/, "both --cluster-id=b");
    });

    it("restores the one that a cluster has replaced, but not the time between them", async () => {
      await archived("line", 0xen, 0, 30);
      await archived("line", 0xan, 50, 30);
      assert.equal((await restored("line --cluster-id=a", time(20)))[0], 21);
      await refuses(/does not have the time/, "line --cluster-id=a", time(40));
      await refuses(/does not have the time/, "line --cluster-id=e", time(60));
      const { result } = await archive("status --cluster=line");
      assert.deepEqual(result["gaps"], [
        { from: "2026-12-19T12:00:30Z", to: "2026-12-19T12:00:51Z" },
      ]);
    });
  });

  it("has the successor as its newest state, whichever archiver had a wrong clock", async () => {
    for (const [name, firstMs, secondMs] of [
      ["ahead", 7_200_000, null],
      ["behind", null, -7_200_000],
    ] as const) {
      const machine = await MachineFixture.open();
      for (const [at, aheadMs] of [firstMs, secondMs].entries()) {
        const history = new StoredHistory(root, name, machine, NOON + at * 60_000, BigInt(at + 1));
        history.archiverAheadMs = aheadMs;
        history.write(2);
        await history.snapshot();
        history.write(2);
      }
      assert.equal((await restored(name))[0], 9, name);
    }
  });

  it("is not restored to a time after a freeze that an earlier release took for a pause", async () => {
    using work = scratch();
    const history = new StoredHistory(root, "frozen", await MachineFixture.open(), NOON);
    history.write(5);
    await history.snapshot();
    history.freeze();
    history.idle(60);
    const target = `--to-time=${timeText(NOON + 30_000)}`;
    await archive("fetch --cluster=frozen", `--dir=${work.path}`, target);
    const files = [join(work.path, "base.db"), `--log=${join(work.path, "log")}`];
    const { code, stderr } = await command(["snapshot", "extract", ...files, target]);
    assert.match(stderr, /is after the cluster was frozen for a switch, at revision 6/);
    assert.notEqual(code, 0);
    assert.equal((await restored("frozen", `--to-time=${timeText(NOON + 6_000)}`))[0], 6);
  });
});
