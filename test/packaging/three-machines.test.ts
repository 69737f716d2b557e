// @needs root, systemd
/** Runs the commands of docs/three-machines.md. machines.sh provides the machines, and takes the place of SSH and systemd. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { codeBlocks } from "../support/markdown.ts";
import { succeed } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const BUILD = "npm run tarball\n";

it("the manual sets up three machines with TLS, up to their first backup", async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), "three-machines-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  const blocks = codeBlocks(readFileSync(join(ROOT, "docs/three-machines.md"), "utf8"));
  const commands = blocks.map(({ code }) => code).join("");
  // The build may need npm's registry, which the machines cannot reach.
  assert.ok(commands.includes(BUILD));
  await succeed(["npm", "--prefix", ROOT, "run", "tarball", "--", `--output=${cwd}/release`]);

  const script = `source "$0"\n${commands.replace(BUILD, "")}quorate ctl member list`;
  const apart = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"];
  const output = await succeed(
    [...apart, "bash", "-ec", script, join(import.meta.dirname, "machines.sh")],
    {
      cwd,
      env: {
        PATH: `${ROOT}/node/bin:${process.env["PATH"]}`,
        ETCDCTL_COMMAND_TIMEOUT: "60s",
        ETCDCTL_DIAL_TIMEOUT: "60s",
      },
    },
  );
  assert.deepEqual(output.match(/(?<=started, )\w, https:\S+(?=,)/g)?.toSorted(), [
    "a, https://10.0.0.1:2380",
    "b, https://10.0.0.2:2380",
    "c, https://10.0.0.3:2380",
  ]);
  assert.match(output, /TOTAL KEYS/);
});
