import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { helpText } from "../../../../node/cli/help.ts";
import { command } from "../../../support/command-io.ts";

describe("a natural first try", () => {
  it("fails with the command that was meant, or without a guess", async () => {
    for (const [line, hint] of [
      ["put a b", "did you mean 'quorate ctl put'?"],
      ["member list", "did you mean 'quorate ctl member'?"],
      ["wacth a", "did you mean 'quorate ctl watch'?"],
      ["status", "did you mean 'quorate ctl endpoint status'?"],
      ["restore a.db", "did you mean 'quorate snapshot restore'?"],
      ["start", "did you mean 'quorate'?"],
      ["frobnicate", "see 'quorate --help'"],
      ["help frobnicate", "see 'quorate --help'"],
      ["snapshot frobnicate", "see 'quorate snapshot --help'"],
      ["version --frobnicate", "see --help"],
      ["ctl set a b", "did you mean 'quorate ctl put'?"],
      ["ctl ls", `did you mean 'quorate ctl get --prefix "" --keys-only'?`],
      ["ctl status", "did you mean 'quorate ctl endpoint status'?"],
      ["ctl delete a", "did you mean 'quorate ctl del'?"],
      ["ctl gte a", "did you mean 'get'?"],
      ["ctl frobnicate", "see 'quorate ctl --help'"],
      ["ctl member delete 1", "did you mean 'remove'?"],
      ["ctl user ls", "did you mean 'list'?"],
      ["ctl auth enabel", "did you mean 'enable'?"],
      [
        "ctl check datascale",
        "Quorate does not have it; etcd's own etcdctl can run it against Quorate",
      ],
      ["ctl lease frobnicate", "see 'quorate ctl lease --help'"],
    ] as const) {
      const { code, stdout, stderr } = await command(line.split(" "));
      assert.deepEqual([code > 0, stdout], [true, ""], line);
      assert.ok(stderr.endsWith(`: ${hint}\n`), `${line}: ${stderr}`);
    }
  });

  it("help prints the same as --help", async () => {
    assert.deepEqual(await command(["help"]), { code: 0, stdout: helpText(), stderr: "" });
    for (const [line, same] of [
      ["help snapshot restore", "snapshot restore --help"],
      ["wal --data-dir d verify -h", "wal verify --help"],
      ["help ctl get", "ctl get --help"],
      ["ctl help lease grant", "ctl lease grant --help"],
      ["ctl lease help", "ctl lease"],
    ] as const)
      assert.deepEqual(await command(line.split(" ")), await command(same.split(" ")), line);
  });

  it("abbreviations of released commands stay unambiguous", async () => {
    for (const [short, name] of Object.entries({
      us: "user",
      do: "downgrade",
      loc: "lock",
      w: "watch",
    }))
      assert.deepEqual(
        await command(["ctl", short, "--help"]),
        await command(["ctl", name, "--help"]),
      );
  });

  it("--help separates each flag from its explanation", () => {
    const flags = helpText().match(/^ {2}--.*/gm) ?? [];
    assert.ok(flags.length > 50);
    for (const line of flags) assert.match(line, /^ {2}--[a-z0-9-]+ {2}/);
  });
});

it("help does not run a command whose arguments have `--`", async () => {
  const help = await command(["help", "ctl", "version"]);
  assert.deepEqual(await command(["help", "ctl", "version", "--"]), help);
});

it("help does not run a command whose last flag lacks its value", async () => {
  const help = await command(["help", "ctl", "version"]);
  assert.deepEqual(await command(["help", "ctl", "version", "--cacert"]), help);
});
