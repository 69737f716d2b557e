/** A store with value files, and the events and the usage beside it, open as a release has left them. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { valueFiles } from "../support/store-format.ts";
import { clientOf, stateOf } from "./copies.ts";
import { startAll } from "./programs.ts";
import { jsonOf, releasesSince, unpack } from "../support/releases.ts";
import { eventsOf, OBJECTS, soloPlace, type Stored, usageOf, valueOf } from "./value-files.ts";

for (const release of releasesSince("743dfa22"))
  it(`a killed member of release ${release} keeps its values, events and usage`, async (context) => {
    const { state, events, usage } = jsonOf(release, "value-files.json") as Stored;
    const folder = mkdtempSync(join(tmpdir(), "released-"));
    context.after(() => rmSync(folder, { recursive: true }));
    unpack(release, "value-files.tar.gz", folder);
    const place = await soloPlace();
    assert.ok(valueFiles(join(folder, place.name)).length > 1);
    assert.ok(events.length > 1 && usage.length > 1);
    assert.deepEqual(await usageOf(folder), usage);

    // The second start finds what the defragmentation has left.
    for (let start = 0; start < 2; start++) {
      const member = await startAll(folder, [place]);
      try {
        await using client = clientOf(place);
        for (let object = 0; object < OBJECTS; object++) {
          const row = await client.kv.get(`objects/${object}`);
          assert.ok(row !== null && valueOf(object, Math.floor(object / 10)).equals(row.value));
        }
        assert.deepEqual(await stateOf(client), state);
        const known = await eventsOf(client);
        assert.deepEqual(
          events.filter((event) => !known.includes(event)),
          [],
        );
        await client.maintenance.defragment();
      } finally {
        await member.stop();
      }
    }
  });
