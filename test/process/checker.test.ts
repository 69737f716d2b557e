/** The checker of test/support/checker.ts finds each of the things that it looks for. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { it } from "node:test";
import { Checker } from "../support/checker.ts";
import { divert } from "../support/damage.ts";
import { ask, withMembers } from "../support/members.ts";

it("the checker finds a lost write, and a process that has ended by itself", () =>
  withMembers(1, [], async (cluster) => {
    const member = cluster.member(0);
    const checker = new Checker(cluster.members);
    await checker.write();
    await checker.verify();

    await member.stop("SIGKILL");
    await assert.rejects(checker.verify(), /m0 is down/);
    rmSync(member.dataDir, { recursive: true });
    await cluster.bounce(member);
    await assert.rejects(checker.verify(), /2 keys differ from what was acknowledged/);

    await member.stop("SIGTERM");
    cluster.restart(member, "--no-such-flag");
    await member.exited;
    await cluster.bounce(member);
    await assert.rejects(checker.verify(), /m0 has ended by itself, with 2/);
  }));

it("the checker finds a member whose data differs", () =>
  withMembers(2, ["--compare-interval=0"], async (cluster) => {
    const member = cluster.member(1);
    const checker = new Checker(cluster.members);
    await ask(member, "KV/Put", { key: Buffer.from("k"), value: Buffer.from("v") });
    await checker.verify();

    await member.stop("SIGTERM");
    await divert(member.dataDir, "k");
    await cluster.bounce(member);
    await assert.rejects(checker.verify(), /hashes at revision 2 differ/);
  }));
