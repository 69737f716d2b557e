// @needs control-plane
/** The slower ways to install quorate: from a git URL, globally, and without install scripts. */
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { succeed } from "../support/tools.ts";
import { ApiServer } from "../conformance/operator/crd/server.ts";
import { Machine, assertProgramsWork } from "../conformance/support/installation.ts";

describe("the package quorate", () => {
  const machine = new Machine();
  const url = `git+file://${machine.checkout}`;
  const inCheckout = (...words: readonly string[]): Promise<string> =>
    succeed(machine.command(machine.checkout, words), { timeoutMs: 600_000 });
  let server: ApiServer;

  before(async () => {
    machine.prepare();
    await inCheckout("git", "init");
    await inCheckout("git", "add", ".");
    await inCheckout(
      "git",
      "-c",
      "user.name=test",
      "-c",
      "user.email=test@example.com",
      "commit",
      "-m",
      "all",
    );
    server = await ApiServer.start();
  });
  after(async () => {
    await server.stop();
    machine.delete();
  });

  it("works from a git URL", async () => {
    const application = machine.application("from-git");
    await machine.install(application, url);
    await assertProgramsWork(machine, join(application, "node_modules/.bin"), server);
  });

  it("works globally from the tarball of a git URL, also if npm runs no install scripts", async () => {
    await inCheckout("npm", "pack", url);
    const tarball = join(machine.checkout, `quorate-${QUORATE_VERSION}.tgz`);
    const prefix = machine.application("global");
    await machine.install(
      machine.home,
      "--global",
      `--prefix=${prefix}`,
      "--ignore-scripts",
      tarball,
    );
    await assertProgramsWork(machine, join(prefix, "bin"), server);
  });
});
