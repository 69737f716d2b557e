// @slow
/** Otherwise only the recording of a release runs these scenes, and would be the first to find one that is out of date. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { recordAccess } from "../../released/access.ts";
import { SCENES } from "../../released/operator-objects.ts";
import { recordRequests } from "../../released/request-records.ts";

for (const scene of SCENES)
  it(`the scene ${scene.name} reaches its end`, async () => {
    await scene();
  });

for (const record of [recordAccess, recordRequests])
  it(`the scene of ${record.name} reaches its end`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "released-"));
    await record(folder.path);
  });
