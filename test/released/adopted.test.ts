/** A directory that a release has adopted from etcd still opens, with its authors and events, and can still be reverted. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { EventCauses } from "../../src/api/event-kinds.ts";
import { readHistory } from "../../src/reports/history.ts";
import {
  type Adopted,
  AUTHORS,
  clientAs,
  heirPlace,
  idsOf,
  KEY,
  LEASE,
  wholeEventsOf,
} from "./adopted.ts";
import { stateOf } from "./copies.ts";
import { type Place, quorate, startAll } from "./programs.ts";
import { jsonOf, RELEASE_0_6, releasesSince, unpack } from "../support/releases.ts";

for (const release of releasesSince("c00d1e95"))
  describe(`a directory that release ${release} has adopted from etcd`, () => {
    const { state, ids, events } = jsonOf(release, "adopted.json") as Adopted;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    const inMember = (name: string): string => join(folder, place.name, "member", name);
    let place: Place;
    before(async () => {
      place = await heirPlace();
      unpack(release, "adopted.tar.gz", folder);
    });
    after(() => rmSync(folder, { recursive: true }));

    /** Returns the authors of the key's versions, oldest first. */
    async function assertServes(more = async (): Promise<void> => {}): Promise<string[]> {
      const member = await startAll(folder, [place]);
      try {
        await using root = clientAs("root", place);
        await using ann = clientAs("ann", place);
        assert.deepEqual([await stateOf(root), await idsOf(root)], [state, ids]);
        assert.equal((await root.kv.get("session"))?.lease, LEASE);
        assert.equal((await root.leases.timeToLive(LEASE))?.grantedTtl, 1_000_000);
        await assert.rejects(ann.kv.get("session"), /permission denied/);
        await more();
        const { versions } = await readHistory(root, { key: Buffer.from(KEY) });
        return versions.map(({ by }) => by).toReversed();
      } finally {
        await member.stop();
      }
    }

    it("keeps its data, its authors, and each field of its events, and keeps etcd out", async () => {
      const authors = await assertServes(async () => {
        await using root = clientAs("root", place);
        const known = await wholeEventsOf(root);
        assert.ok(["allCalls", "reason"].every((name) => events.some((event) => name in event)));
        for (const event of events)
          assert.partialDeepStrictEqual(
            known.find(({ sequence }) => sequence === event["sequence"]),
            event,
          );
      });
      assert.deepEqual(authors, ["unknown", ...AUTHORS]);
      assert.ok(statSync(inMember("snap/db")).isDirectory());
      assert.ok(existsSync(inMember("kept-etcd.1/db")));
    });

    it("has those authors only in the file `authors`", async () => {
      rmSync(inMember("authors"));
      assert.deepEqual(new Set(await assertServes()), new Set(["unknown"]));
    });

    it("can be reverted, and adopted again", async () => {
      await quorate("revert", `--data-dir=${join(folder, place.name)}`);
      assert.ok(statSync(inMember("snap/db")).isFile());
      await assertServes();
      for (const kept of ["kept-etcd.1", "kept-etcd.2"]) assert.ok(existsSync(inMember(kept)));
    });
  });

it("the kinds of events that 0.6.0 has added keep their names", () => {
  const { events } = jsonOf(RELEASE_0_6, "adopted.json") as Adopted;
  const added = {
    memberChanged: "removedWhileDown",
    compacted: "",
    expiringCertificate: "",
  } satisfies Partial<EventCauses>;
  for (const [kind, cause] of Object.entries(added))
    assert.ok(
      events.some((event) => event["kind"] === kind && (event["cause"] ?? "") === cause),
      kind,
    );
});
