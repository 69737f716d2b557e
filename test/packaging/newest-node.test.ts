// @needs newest-node
/** The programs run on the machine's own Node, so later versions must work too. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Cluster, commandOf } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { run, succeed, tool } from "../support/tools.ts";
import { STABLE } from "../support/members.ts";

it("members and commands work on the newest Node, with TLS to IP addresses", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-newest-node-"));
  const tls = new Pki(folder.path);
  const command = commandOf("quorate").with(0, tool("newest-node"));
  const cluster = await Cluster.start({
    product: "quorate",
    members: 3,
    command,
    tls,
    flags: STABLE,
  });
  await cluster.use(async () => {
    const urls = cluster.members.map(({ clientUrl }) => clientUrl);
    const ctl = (url: string): string[] => [
      ...command,
      "ctl",
      `--endpoints=${url}`,
      "--command-timeout=60s",
      "--dial-timeout=20s",
      ...tls.clientFlags,
    ];
    const value = "v".repeat(8_000);
    for (const url of urls) await succeed([...ctl(url), "put", url, value]);
    const [first = ""] = urls;
    const read = await run([...ctl(first), "get", "--prefix", "https:", "--print-value-only"]);
    assert.deepEqual([read.stdout, read.stderr], [`${value}\n`.repeat(3), ""]);

    const snapshot = join(folder.path, "snapshot.db");
    await succeed([...ctl(first), "snapshot", "save", snapshot]);
    const restored = `--data-dir=${join(folder.path, "restored")}`;
    await succeed([...command, "snapshot", "restore", snapshot, restored]);
  });
});
