/** Snapshots of many chunks between this build and 0.4.0, which needs their SHA-256. rollback.test.ts has tiny ones. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { commandOf } from "../support/cluster.ts";
import { CopyPair, FILLED_BYTES } from "./copy-pair.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";

describe("a snapshot resumes after a cut, and is complete", { skip: NO_RELEASED_BUILD }, () => {
  for (const direction of ["from", "to"])
    it(`${direction} a member of 0.4.0`, async () => {
      using released = unpackReleasedBuild("9d764e7c");
      const builds = [released.command, commandOf("quorate")];
      const [sender = [], receiver = []] = direction === "from" ? builds : builds.toReversed();
      await CopyPair.use({ command: sender }, async (pair) => {
        pair.learner.command = receiver;
        await pair.join();
        await pair.atByte(FILLED_BYTES / 2, (_, source) => source.destroy());
        await pair.assertSameData();
        assert.ok(pair.learner.hasLogged(/resuming snapshot/), pair.learner.logTail());
        assert.ok(!pair.learner.hasLogged(/checksum does not match/), pair.learner.logTail());
      });
    });
});
