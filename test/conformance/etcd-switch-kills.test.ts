/** A kill at any step from etcd's directory to Quorate's, or back, loses nothing, and lets at most one of the two serve. */
import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { ETCD_BLOCKER } from "../../node/server/boot/etcd-data.ts";
import { MAIN } from "../support/cluster.ts";
import { run, until } from "../support/tools.ts";
import { contentOf, Site } from "./support/directories.ts";
import { quorate } from "./support/migration.ts";

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

function interrupted(site: Site, step: number, signal = "SIGKILL"): string[] {
  const preload = `--import=${pathOf("../support/step-kill-preload.ts")}`;
  const variable = `STEP_KILL=${step}:${site.folder}:${signal}`;
  return ["env", variable, process.execPath, preload, MAIN];
}

describe("an adoption", () => {
  it("is finished by the next start, with what etcd has accepted in between", async () => {
    await using original = await Site.open({ hasWalDir: true });
    await original.start("etcd");
    await original.put("kept", "yes");
    const before = await contentOf(original.member);
    await original.member.stop("SIGKILL");
    await using site = await Site.open({ hasWalDir: true });
    const served: boolean[] = [];
    const looksEmptyAfter: string[] = [];
    for (let step = 1, isDone = false; !isDone; step++) {
      await site.copy(original);
      assert.equal(await site.tryStart(interrupted(site, step)), false, site.log);
      const where = /SIGKILL after .*/.exec(site.log)?.[0] ?? assert.fail(site.log);
      isDone = /rmSync .*ADOPTING/.test(where);
      if (!existsSync(site.database)) looksEmptyAfter.push(where);
      let expected = before;
      served.push(await site.tryStart("etcd"));
      if (site.member.running) {
        assert.deepEqual(await contentOf(site.member), before, where);
        await site.put("later", where);
        expected = await contentOf(site.member);
        await site.member.stop("SIGKILL");
      }
      await site.start("quorate");
      assert.deepEqual(await contentOf(site.member), expected, where);
      await site.member.stop("SIGKILL");
      assert.ok(existsSync(join(site.member.dataDir, "member/kept-etcd.1/db")), where);
      assert.ok(statSync(site.database).isDirectory(), where);
    }
    assert.match(looksEmptyAfter.join("\n"), /^SIGKILL after renameSync \S+\/snap$/);
    assert.match(served.map(Number).join(""), /^1{5,}0{5,}$/);
  });

  it("keeps etcd and a second member from starting while it runs", async () => {
    await using site = await Site.open();
    await site.start("etcd");
    await site.put("kept", "yes");
    const before = await contentOf(site.member);
    await site.member.stop("SIGKILL");
    const started = site.tryStart(interrupted(site, 3, "SIGSTOP"));
    await until("the member has stopped", 120_000, () => site.log.includes("SIGSTOP after"));
    assert.match(site.log, /SIGSTOP after .*ADOPTING/);
    await using other = await Site.open();
    assert.equal(await other.tryStart("etcd", ...site.directories), false);
    assert.match(other.log, /file already locked/);
    assert.equal(await other.tryStart("quorate", ...site.directories), false);
    assert.match(other.log, /in use by another process/);
    site.member.signal("SIGCONT");
    assert.ok(await started, site.log);
    assert.deepEqual(await contentOf(site.member), before);
  });
});

describe("a revert", () => {
  it("is finished by running it again, with what either has accepted in between", async () => {
    await using original = await Site.open();
    await original.start("etcd");
    await original.member.stop("SIGTERM");
    await original.start("quorate");
    await original.put("kept", "yes");
    const before = await contentOf(original.member);
    await original.member.stop("SIGKILL");
    await using site = await Site.open();
    let served = "";
    const looksEmptyAfter: string[] = [];
    for (let step = 1, isDone = false; !isDone; step++) {
      await site.copy(original);
      const { stderr } = await run([...interrupted(site, step), "revert", ...site.directories]);
      const where = /SIGKILL after .*/.exec(stderr)?.[0] ?? assert.fail(stderr);
      isDone = /rmSync .*REVERTING/.test(where);
      const has = (path: string): boolean => existsSync(join(site.member.dataDir, "member", path));
      if (!has("snap/db")) looksEmptyAfter.push(where);
      else if (statSync(site.database).isFile() && has("wal/reverting"))
        assert.ok(
          has(`wal/${ETCD_BLOCKER}`),
          `etcd's files are incomplete, but it may start: ${where}`,
        );
      let expected = before;
      for (const product of isDone ? (["etcd"] as const) : (["etcd", "quorate"] as const)) {
        if (!(await site.tryStart(product))) continue;
        served += product[0];
        assert.deepEqual(await contentOf(site.member), before, where);
        await site.put("later", where);
        expected = await contentOf(site.member);
        await site.member.stop("SIGKILL");
      }
      served += " ";
      if (!isDone) await quorate("revert", ...site.directories);
      await site.start("etcd");
      assert.deepEqual(await contentOf(site.member), expected, where);
      await site.member.stop("SIGKILL");
    }
    assert.match(looksEmptyAfter.join("\n"), /^SIGKILL after rmSync \S+\/snap$/);
    assert.match(served, /^(?:q ){3,} {5,}(?:e )+$/);
  });
});
