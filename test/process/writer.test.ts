/** The writer on which the tests against lost writes rely can fail. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Writer } from "../support/writer.ts";
import { copyAtOnce, withMembers } from "../support/members.ts";

it("the writer finds the writes and the lease that a member loses with an older copy of its disk", async () => {
  await withMembers(1, [], async (cluster) => {
    const member = cluster.member(0);
    const older = `${member.dataDir}.older`;
    await using client = new Client({ endpoints: [member.endpoint], attemptTimeoutMs: 10_000 });
    using writer = await Writer.start(client);
    await writer.more();
    assert.deepEqual(await writer.verify(client), []);
    copyAtOnce(member, older);
    await writer.holdLease(client);
    await writer.more();
    await writer.finish(client);

    await member.stop("SIGKILL");
    rmSync(member.dataDir, { recursive: true });
    renameSync(older, member.dataDir);
    cluster.restart(member);
    await member.awaitHealthy();
    await assert.rejects(writer.finish(client), /was acknowledged at \d+ and is lost/);
    assert.ok((await writer.verify(client)).includes("the lease is lost"));
  });
});
