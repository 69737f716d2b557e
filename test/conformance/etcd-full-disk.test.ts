// @needs root
/** The adoption of etcd's directory and the way back, on a mount point that has no space for them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { commandOf } from "../support/cluster.ts";
import { run, succeed } from "../support/tools.ts";
import { contentOf, Site } from "./support/directories.ts";
import { quorate } from "./support/migration.ts";

const MIB = 1024 * 1024;

it("a full disk is a clear error in both directions, and loses nothing", async () => {
  await using site = await Site.open();
  const { dataDir } = site.member;
  mkdirSync(dataDir);
  await succeed(["mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "tmpfs", dataDir]);
  const ballast = join(dataDir, "ballast");
  const leave = (bytes: number): void => {
    rmSync(ballast, { force: true });
    const { bavail, bsize } = statfsSync(dataDir);
    execFileSync("fallocate", ["-l", `${bavail * bsize - bytes}`, ballast]);
  };
  try {
    await site.start("etcd");
    for (let at = 0; at < 4; at++) await site.put(`${at}`, randomBytes(MIB / 2).toString("hex"));
    const content = await contentOf(site.member);
    await site.member.stop("SIGKILL");
    leave(MIB);
    assert.match(await site.refusal(), /nothing was changed: .*ENOSPC/);
    leave(0);
    assert.equal(await site.tryStart("quorate"), false);
    assert.match(site.log, /ENOSPC/);
    rmSync(ballast);
    await site.start("quorate");
    await site.member.stop("SIGTERM");
    rmSync(join(dataDir, "member", "RESERVE"), { force: true }); // it would be enough
    leave(MIB);
    const { code, stderr } = await run([...commandOf("quorate"), "revert", ...site.directories]);
    assert.equal(code, 1);
    assert.match(stderr, /ENOSPC/);
    rmSync(ballast);
    await quorate("revert", ...site.directories);
    await site.start("etcd");
    assert.deepEqual(await contentOf(site.member), content);
  } finally {
    await run(["umount", "--lazy", dataDir]);
  }
});
