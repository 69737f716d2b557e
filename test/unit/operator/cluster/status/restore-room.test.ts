import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { quantityOf } from "../../../../../operator/api/quantity.ts";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { buildSpaceLow } from "../../../../../operator/cluster/status/space.ts";
import { ROOT } from "../../../../support/scan.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

const GIB = 2 ** 30;
/** The most that the manual allows for the log. */
const LOG_BYTES = 0.7 * GIB;

function backupOf(gibibytes, destination = { storeRef: { name: "s3" } }) {
  const status = { phase: "Complete", sizeBytes: gibibytes * GIB };
  return { backups: [{ metadata: { name: "b" }, spec: { destination }, status }] };
}

/** Returns the condition SpaceLow. All sizes are in gibibytes. */
function spaceLowOf({ volume, quota, data }, observedChanges) {
  const observed = observedStateOf({ members: [{ leads: true }], observed: observedChanges });
  const size = { totalBytes: volume * GIB, freeBytes: (volume - data) * GIB - LOG_BYTES };
  Object.assign(observed.members.get("kv-0").state.value, {
    dbSizeInUse: data * GIB,
    dbSizeQuota: quota * GIB,
    disk: { isFull: false, size, quotaUsedBytes: null },
  });
  return buildSpaceLow(buildView(observed, observed.journal.document));
}

describe("a volume without room for a restore", () => {
  const halfFull = { volume: 8, quota: 3.2, data: 2.2 };

  it("is reported with the size that it needs, if the cluster has a backup or an archive", () => {
    for (const source of [backupOf(2.2), { archive: {} }]) {
      const { status, reason, message } = spaceLowOf(halfFull, source);
      assert.deepEqual([status, reason], ["True", "NoRoomToRestore"]);
      assert.match(message, /raise spec\.storage\.size to 14Gi/);
    }
  });

  it("is judged by the backup if that is larger than the database", () => {
    const sizes = { ...halfFull, data: 1 };
    assert.equal(spaceLowOf(sizes, backupOf(1)).reason, "None");
    assert.match(spaceLowOf(sizes, backupOf(8)).message, /size to 22Gi/);
  });

  it("is not reported if there is nothing to restore in place", () => {
    for (const source of [{}, backupOf(2.2, { volumeSnapshot: {} })])
      assert.equal(spaceLowOf(halfFull, source).reason, "None");
  });

  it("does not occur with a full quota on the recommended disk, or in the production sample", () => {
    const sample = join(ROOT, "manifests/samples/cluster-production.yaml");
    const { storage, server } = parse(readFileSync(sample, "utf8").split("\n---")[0]).spec;
    const production = [storage.size, server.quotaBackend].map((size) => quantityOf(size) / GIB);
    for (const [volume, quota] of [[2, 0.25], [9, 2], [33, 8], production])
      assert.equal(spaceLowOf({ volume, quota, data: quota }, backupOf(quota)).reason, "None");
  });
});
