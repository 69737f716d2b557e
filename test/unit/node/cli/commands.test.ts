import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { COMMANDS, loadCommands } from "../../../../node/cli/commands.ts";
import { CTL_COMMANDS } from "../../../../node/cli/ctl/commands.ts";
import { FREQUENT_COMMANDS } from "../../../../node/cli/ctl/ctl.ts";
import { commandFirst } from "../../../../node/cli/is-command.ts";
import { helpText } from "../../../../node/cli/help.ts";
import { QUORATE_VERSION } from "../../../../node/base/runtime/version.ts";
import * as plugin from "../../../../operator/plugin/arguments.ts";
import { GLOBAL_FLAGS } from "../../../../operator/plugin/command.ts";
import { command } from "../../../support/command-io.ts";

describe("commands", () => {
  it("a command may follow its flags, and the value of a member's flag is no command", async () => {
    for (const [line, expected] of [
      ["version", "version"],
      ["nonsense --name=a", "nonsense --name=a"],
      ["-w json version", "version -w json"],
      ["--data-dir wal snapshot restore f", "snapshot restore --data-dir wal f"],
      [
        "--skip-hash-check --name status snapshot restore f",
        "snapshot restore --skip-hash-check --name status f",
      ],
      ["--endpoints e ctl lock a -- ls -l", "ctl lock --endpoints e a -- ls -l"],
      ["--version", undefined],
      ["--name a nonsense", undefined],
      ["--name snapshot -wal-dir wal --pre-vote --data-dir archive", undefined],
      ["--name --data-dir --wal-dir wal", undefined],
    ] as const)
      assert.equal((await commandFirst(line.split(" ")))?.join(" "), expected, line);
    assert.equal(await commandFirst([]), null);
  });

  it("an unknown command exits with 2 and suggests the nearest name", async () => {
    assert.deepEqual(await command(["versoin"]), {
      code: 2,
      stdout: "",
      stderr: "quorate: unknown command 'versoin': did you mean 'version'?\n",
    });
    assert.equal(
      (await command(["toString"])).code,
      2,
      "properties of Object.prototype are not commands",
    );
  });

  it("--help lists every command", () => {
    for (const { words } of COMMANDS) assert.ok(helpText().includes(`\n  ${words}  `), words);
  });

  it("a synopsis names only flags of its command, also in the kubectl plugin", async () => {
    const all = [
      ...(await loadCommands()),
      ...CTL_COMMANDS,
      ...plugin.COMMANDS.map((each) => ({ ...each, flags: { ...GLOBAL_FLAGS, ...each.flags } })),
    ];
    for (const { words, usage = "", flags = {} } of all)
      for (const [, name = ""] of usage.matchAll(/--([a-z-]+)/g))
        assert.ok(name in flags, `${words} --${name}`);
  });

  it("the loader of a frequent command returns every command that begins with its word", async () => {
    for (const [word, load] of FREQUENT_COMMANDS) {
      const beginning = (commands) => commands.filter(({ words }) => words.split(" ")[0] === word);
      assert.notDeepEqual(beginning(CTL_COMMANDS), [], word);
      assert.deepEqual(beginning(await load()), beginning(CTL_COMMANDS), word);
    }
  });

  it("a variable QUORATECTL_NAME hides ETCDCTL_NAME, even if it is empty", async () => {
    const environment = { ETCDCTL_WRITE_OUT: "wrong", QUORATECTL_WRITE_OUT: "" };
    assert.equal((await command(["ctl", "version"], { environment })).code, 0);
  });

  it("a command warns of a flag that it ignores, and does the same as without it", async () => {
    for (const [line, flag, warning] of [
      ["archive verify", "--window=1h", "Warning: verify ignores --window\n"],
      ["ctl version", "--debug", "Warning: version ignores --debug\n"],
    ]) {
      const plain = await command(line.split(" "), { isTerminal: true });
      const warned = await command([...line.split(" "), flag], { isTerminal: true });
      assert.deepEqual(warned, { ...plain, stderr: warning + plain.stderr });
    }
    assert.equal(
      (await command(["ctl", "version", "--debug"])).stderr,
      "",
      "as etcdctl in a script",
    );
  });

  it("an archive command rejects a flag that selects data which it would not use", async () => {
    for (const [words, flag, value] of [
      ["verify", "--to-time", "2026-12-19T10:14:59Z"],
      ["prove", "--to-revision", "5"],
      ["extract", "--key", "kv/nightly.db.gz"],
      ["fetch", "--prefix", "team/"],
    ]) {
      const { code, stdout, stderr } = await command(["archive", words, `${flag}=${value}`]);
      assert.notEqual(code, 0);
      assert.match(stdout + stderr, new RegExp(`${words} has no ${flag}`));
    }
  });

  it("version prints the version", async () => {
    const { code, stdout, stderr } = await command(["version"]);
    assert.deepEqual([code, stderr], [0, ""]);
    assert.match(stdout, new RegExp(`^quorate ${QUORATE_VERSION}\n`));
    assert.match(stdout, /\nnode v.*\ncommit ([0-9a-f]{40}(-dirty)?|unknown)\n$/);
  });
});
