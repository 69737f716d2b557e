/** The options with which a member restarts itself. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { Cluster, commandOf } from "../support/cluster.ts";
import { putMany, withClient } from "./support.ts";

it("V8 chooses no literal for the old generation, where dead objects would keep their values", async () => {
  const [node = "", ...script] = commandOf("quorate");
  const command = [node, "--trace-gc", "--trace-pretenuring-statistics", ...script];
  const cluster = await Cluster.start({ product: "quorate", members: 1, command });
  try {
    const member = cluster.member(0);
    await withClient(member, (client) => putMany(client, "k", 2000, 4096));
    await member.stop("SIGTERM");
    const log = readFileSync(member.logFile, "utf8");
    // The process has collected garbage before its restart, too.
    const serving = log.slice(log.indexOf('{"level"'));
    assert.match(serving, /Scavenge/);
    assert.doesNotMatch(serving, /pretenuring: AllocationSite/);
  } finally {
    await cluster.stop();
  }
});
