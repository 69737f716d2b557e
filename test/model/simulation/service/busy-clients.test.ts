/** Busy clients of a member with a sick disk. To run more seeds: `npm run sim -- --seeds 100 --parts busyClients`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "./command.ts";

const COUNT = 4;
/** Each counts only if a peer has sent the response, or has answered the last put at that member. Nearly every run has all. */
const DURING_FORWARDING = [
  ...["Put", "Range", "RangeStream", "Txn", "Watch", "large response"].map(
    (what) => `forwarded ${what}`,
  ),
  ...["slow", "stalled"].flatMap((disk) =>
    ["forwarding peer down", "member down", "cut"].map(
      (trouble) => `busy: ${disk} disk, ${trouble}`,
    ),
  ),
  "busy: compaction",
  "busy: large list answered",
  "busy: large list canceled",
  "busy: slow list answered",
  "busy: many watches",
  "busy: snapshot requested",
];

describe("a member with a sick disk in simulation", () => {
  it(`keeps its promises to busy clients while it forwards, ${COUNT} seeds`, async () => {
    const { code, stdout } = await simulate(
      `--seeds=${COUNT}`,
      "--threads=1",
      "--parts=busyClients",
    );
    assert.equal(code, 0, stdout);
    for (const event of DURING_FORWARDING)
      assert.match(stdout, new RegExp(`^${event} +[1-9]`, "m"));
  });
});
