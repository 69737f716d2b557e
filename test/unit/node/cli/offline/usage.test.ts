// @slow
/** A command for files that reports a usage error has changed nothing. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { command } from "../../../../support/command-io.ts";
import {
  databaseOf,
  exampleMachine,
  scratch,
  withDigest,
} from "../../../../support/fixtures/offline.ts";

it("a usage error of an offline command leaves all files as they were", async () => {
  using folder = scratch();
  const source = await exampleMachine();
  const snapshot = withDigest(await databaseOf(source));
  const [file, empty, absent] = ["base.db", "empty", "absent"].map((name) =>
    join(folder.path, name),
  ) as [string, string, string];
  writeFileSync(file, snapshot);
  mkdirSync(empty);
  process.env["TMPDIR"] = empty;
  const restore = `snapshot restore ${file} --data-dir=${absent}/data`;
  const save = `snapshot save ${file} --endpoints=127.0.0.1:1`;
  const extract = `snapshot extract ${file}`;
  const all = [restore, save, extract, `snapshot status ${file}`, `hashkv ${file}`];
  const ofLog = [`--log=${absent}`, `--log=${empty} --to-time=noon`, "--to-revision=5"];
  const each = (lines: readonly string[], flags: readonly string[]): string[] =>
    lines.flatMap((line) => flags.map((flag) => `${line} ${flag}`));
  for (const line of [
    ...each([...all, `wal verify ${empty}`], ["--bogus", "another", "-w tabel"]),
    ...each([restore, extract], ofLog),
    ...each(
      [restore],
      [
        "--bump-revision=5 --keep-revision",
        `--config-file=${absent}`,
        "--bump-revision=soon --mark-compacted",
        "--incarnation=soon",
        "--name=a --initial-cluster=b=http://127.0.0.1:1",
        "--initial-advertise-peer-urls=nowhere",
        `--wal-dir=${folder.path}`,
      ],
    ),
    ...each([save], [`--cacert=${absent}`, `--cert=${file}`, "--endpoints=a:1,b:1"]),
    `snapshot restore ${absent} --data-dir=${absent}`,
    `snapshot restore ${file} --data-dir=${folder.path}`,
    ...each(
      [`snapshot usage ${file}`],
      ["--depth=0", "--by=resource --depth=2", "a b", "-w table"],
    ),
    `hashkv ${file} --rev=soon`,
    `hashkv ${absent}`,
    `wal verify ${absent}`,
  ]) {
    const { code, stdout, stderr } = await command(line.split(" "));
    assert.deepEqual([code, stdout], [2, ""], `${line}: ${stderr}`);
    const names = readdirSync(folder.path, { recursive: true, encoding: "utf8" });
    assert.deepEqual(names.toSorted(), ["base.db", "empty"], line);
    assert.ok(readFileSync(file).equals(snapshot), line);
  }
});
