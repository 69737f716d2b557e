// @needs root
/** A copy that is slower than the writes, from a leader with a small disk. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { parseBootReport } from "../../operator/members/boot-report.ts";
import { until } from "../support/tools.ts";
import { CopyPair, growLog, SHORT_LOG, WAIT_MS } from "./copy-pair.ts";
import { mountSmall } from "../support/small-disk.ts";

const DISK_MIB = 384;
const GAVE_UP = /gave up a snapshot/;

it("a slow copy goes on while the leader has room, and is given up before a write fails", async (context) => {
  const small = mountSmall(DISK_MIB);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  const flags = [...SHORT_LOG, `--data-dir=${join(disk.path, "data")}`];
  await CopyPair.use({ flags }, async (pair) => {
    const { leader, learner, client, link } = pair;
    link.kbitPerSecond = 500;
    await pair.join();
    await until("the learner tells the operator that its copy advances", WAIT_MS, async () => {
      const answer = await fetch(`${learner.clientUrl}/boot`).catch(() => null);
      return answer !== null && parseBootReport(await answer.text()).copy?.stage === "snapshot";
    });
    await growLog(client, DISK_MIB / 6);
    assert.ok(!leader.hasLogged(GAVE_UP), leader.logTail());
    for (let written = 0; written < DISK_MIB && !leader.hasLogged(GAVE_UP); written++)
      await growLog(client, 1);
    assert.ok(leader.hasLogged(GAVE_UP), leader.logTail());
    link.kbitPerSecond = Infinity;
    await growLog(client, 16);
    await pair.assertSameData();
  });
});
