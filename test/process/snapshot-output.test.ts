/** `snapshot save -`, in the pipelines of a shell. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, it } from "node:test";
import { runCommand } from "../../node/cli/dispatch.ts";
import { Cluster, MAIN } from "../support/cluster.ts";
import { succeeds } from "../support/command-io.ts";
import { putMany, withClient } from "../support/members.ts";
import { type Finished, run } from "../support/tools.ts";

let cluster: Cluster;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1 });
  // More than the buffers between the member and a reader hold.
  await withClient(cluster.member(0), (client) => putMany(client, "k", 300, 100_000));
});
after(() => cluster.stop());

function shell(line: string): Promise<Finished> {
  const script = `set -o pipefail; cd "$2"; quorate() { "$0" "${MAIN}" "$@" --endpoints=${cluster.endpoints}; }; eval "$1"`;
  return run(["bash", "-c", script, process.execPath, line, cluster.folder]);
}

const SAVES = [
  ["snapshot save -", 1],
  ["ctl snapshot save -", 5],
] as const;

for (const [save, failureCode] of SAVES) {
  it(`${save} writes only the snapshot, to a pipe or a file`, async () => {
    const { code, stderr } = await shell(
      `quorate ${save} | gzip -1 > a.gz && quorate ${save} > a.db && gunzip < a.gz | cmp - a.db`,
    );
    assert.equal(code, 0, stderr);
    // A restore requires the checksum at the very end.
    const keys = await succeeds("snapshot", "extract", join(cluster.folder, "a.gz"), "--prefix=k");
    assert.equal(keys.trimEnd().split("\n").length, 300);
    assert.equal(existsSync(join(cluster.folder, "-")), false);
  });

  it(`${save} fails if the reader closes early, or the file cannot grow`, async () => {
    const closed = await shell(`quorate ${save} | head -c 10 > /dev/null`);
    assert.match(closed.stderr, /the snapshot is incomplete.*EPIPE/);
    assert.equal(closed.code, 1);
    const limited = await shell(`trap "" XFSZ; ulimit -f 1001; quorate ${save} > limited.db`);
    assert.match(limited.stderr, /too large/);
    assert.equal(limited.code, failureCode);
  });

  it(`${save} refuses a terminal`, async () => {
    const stdout = Object.assign(new PassThrough(), { isTTY: true });
    const stderr = new PassThrough();
    const io = { stdin: Readable.from([]), stdout, stderr, isTerminal: false, environment: {} };
    const args = [...save.split(" "), `--endpoints=${cluster.endpoints}`];
    assert.notEqual(await runCommand(args, { ...io, signal: new AbortController().signal }), 0);
    assert.match(await text(stderr.end()), /not written to a terminal/);
    assert.equal(await text(stdout.end()), "");
  });
}

it("snapshot save - fails if the member ends in the middle", async () => {
  const reader = `{ head -c 10; kill -KILL ${cluster.member(0).pid}; cat; } > cut.db`;
  const { code, stderr } = await shell(`quorate snapshot save - | ${reader}`);
  assert.match(stderr, /^quorate snapshot: [^\n]+\n$/);
  assert.equal(code, 1);
});
