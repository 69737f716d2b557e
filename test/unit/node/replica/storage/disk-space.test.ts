// @slow
/** The free space that a member counts on, against what a real ext4 lets it write. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { it } from "node:test";

const MIB = 1024 * 1024;
const MOUNT =
  'mkdir disk && mkfs.ext4 -q -b 4096 -m 40 image 32m >&2 && mount -o "loop,$0" image disk';
const NO_MOUNT = 77;
/** Prints the free space before each write, until one fails. */
const FILL = `
  import { appendFileSync } from "node:fs";
  import { DiskSpace } from "${import.meta.resolve("../../../../../node/replica/storage/disk-space.ts")}";
  for (const space = new DiskSpace("disk", "disk"); ; appendFileSync("disk/data", Buffer.alloc(${MIB})))
    console.log(String(space.size.free));
`;

for (const [owner, options, checked] of [
  ["root", "resuid=0", Infinity],
  ["another user", "resuid=1234", Infinity],
  // This shows only once the other blocks are used up.
  ["a group of the member", "resuid=1234,resgid=4321", 8],
] as const) {
  it(`the free space is what can be written, with blocks reserved for ${owner}`, (context) => {
    using folder = mkdtempDisposableSync(`${tmpdir()}/quorate-ext4-`);
    const script = `${MOUNT} || exit ${NO_MOUNT}; exec setpriv --groups=4321 --bounding-set=-sys_resource "$@"`;
    const fill = [process.execPath, "--input-type=module", "--eval", FILL];
    const { error, status, stdout, stderr } = spawnSync(
      "unshare",
      ["--mount", "sh", "-c", script, options, ...fill],
      { cwd: folder.path, encoding: "utf8" },
    );
    if (error !== undefined || status === NO_MOUNT || stderr.startsWith("unshare:"))
      return context.skip(`no ext4 can be mounted: ${stderr}`);
    assert.match(stderr, /ENOSPC/);
    const fromLast = stdout.trim().split("\n").toReversed().slice(0, checked);
    for (const [writes, free] of fromLast.entries())
      assert.ok(Math.abs(Number(free) / MIB - writes) < 1.5, `${free} bytes for ${writes} MiB`);
  });
}
