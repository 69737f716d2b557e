// @needs root
/** An administrator reverts as root, but both products usually run as a user of their own. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { commandOf } from "../support/cluster.ts";
import { run, succeed } from "../support/tools.ts";
import { Site } from "./support/directories.ts";

it("a revert leaves no file to root, whether it fails or succeeds", async () => {
  await using site = await Site.open({ hasWalDir: true });
  await site.start("quorate");
  await site.member.stop("SIGTERM");
  const { dataDir } = site.member;
  const revert = [...commandOf("quorate"), "revert", ...site.directories];
  const ofRoot = (): Promise<string> => succeed(["find", dataDir, site.walDir, "-user", "root"]);
  await succeed(["chown", "-R", "65534:65534", dataDir, site.walDir]);

  // A limit on the size of files makes its writes fail.
  const failed = await run(["prlimit", "--fsize=16384", ...revert]);
  assert.match(failed.stderr, /EFBIG/);
  assert.equal(await ofRoot(), "");

  await succeed(revert);
  assert.equal(await ofRoot(), "");
});
