/** A standby and archives that a release has stored still open, and go on. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  ARCHIVES,
  clientOf,
  LEASE,
  type Moments,
  restoredHash,
  sites,
  startArchiver,
  stateOf,
} from "./copies.ts";
import { quorate, startAll } from "./programs.ts";
import { jsonOf, LATER_RELEASES, unpack } from "../support/releases.ts";

for (const release of LATER_RELEASES)
  describe(`copies of release ${release}`, () => {
    const { earlier, newest } = jsonOf(release, "moments.json") as Moments;
    const toEarlier = `--to-time=${earlier.time}`;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    before(() => unpack(release, "copies.tar.gz", folder));
    after(() => rmSync(folder, { recursive: true }));

    for (const archive of ARCHIVES)
      it(`the ${archive} archive restores the newest state, and that of a time`, async () => {
        assert.equal(await restoredHash(folder, archive), newest.hash);
        assert.equal(await restoredHash(folder, archive, [toEarlier]), earlier.hash);
      });

    it("the standby and the archives go on where they were, and the standby can take over", async () => {
      const { east, west } = await sites();
      const members = await startAll(folder, [east, west]);
      try {
        await using source = clientOf(east);
        await using standby = clientOf(west);
        assert.deepEqual([await stateOf(source), await stateOf(standby)], [newest, newest]);
        await source.kv.put("session", "now", { lease: LEASE });
        const now = await stateOf(source);
        assert.equal((await standby.kv.get("session"))?.text, "now");
        assert.deepEqual(await stateOf(standby), now);
        for (const archive of ARCHIVES) {
          await using archiver = await startArchiver(folder, archive, east);
          assert.deepEqual((await archiver.reach(now.hashRevision)).gaps, []);
          assert.equal(await restoredHash(folder, archive), now.hash);
        }
        assert.equal(await restoredHash(folder, "encrypted", [toEarlier]), earlier.hash);
        await quorate("ctl", `--endpoints=127.0.0.1:${west.port}`, "follow", "switch");
        await standby.kv.put("session", "taken over", { lease: LEASE });
        await assert.rejects(source.kv.put("session", "too late", { timeoutMs: 2_000 }));
      } finally {
        await members.stop();
      }
    });
  });
