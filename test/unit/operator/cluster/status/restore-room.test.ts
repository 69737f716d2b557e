import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { askedQuota } from "../../../../../operator/cluster/model/quota.ts";
import { quantityOf } from "../../../../../operator/api/quantity.ts";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { buildSpaceLow } from "../../../../../operator/cluster/status/space.ts";
import { sampleCluster } from "../../../../../node/tooling/deploy/objects.ts";
import { ROOT } from "../../../../support/scan.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

const GIB = 2 ** 30;
/** The most that the manual allows for the log. */
const LOG_GIB = 0.7;

function backupOf(gibibytes, destination = { storeRef: { name: "s3" } }) {
  const status = { phase: "Complete", sizeBytes: gibibytes * GIB };
  return { backups: [{ metadata: { name: "b" }, spec: { destination }, status }] };
}

/** Returns the condition SpaceLow. All sizes are in gibibytes. */
function spaceLowOf({ volume, quota, data, log = LOG_GIB }, observedChanges) {
  const observed = observedStateOf({ members: [{ leads: true }], observed: observedChanges });
  const size = { totalBytes: volume * GIB, freeBytes: (volume - data - log) * GIB };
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

  it("does not occur with a full quota on the recommended disk", () => {
    for (const quota of [0.25, 2, 8]) {
      const sizes = { volume: 4 * quota + 1, quota, data: quota };
      assert.equal(spaceLowOf(sizes, backupOf(quota)).reason, "None");
    }
  });

  it("does not occur with a full quota in any sample that starts empty, or in the manual's first cluster", () => {
    const read = (path) => readFileSync(join(ROOT, path), "utf8");
    const clusters = globSync("manifests/samples/*.yaml", { cwd: ROOT })
      .flatMap((path) => parseAllDocuments(read(path)).map((document) => [path, document.toJS()]))
      .filter(([, { kind }]) => kind === "QuorateCluster");
    assert.ok(clusters.length >= 10);
    const first = parse(/<<END\n(.*?)^END/ms.exec(read("docs/kubernetes.md"))[1]);
    clusters.push(["docs/kubernetes.md", first], ["npm run deploy", sampleCluster("a", {})]);
    const cramped = clusters.filter(([, { spec }]) => {
      if (spec.follow !== undefined || spec.bootstrap?.restoreFrom !== undefined) return false;
      const volume = quantityOf(spec.storage.size) / GIB;
      const quota = askedQuota(spec, { leavesRestoreRoom: true }) / GIB;
      // The sample for development has 1Gi, which the longest log would fill beside any quota.
      const sizes = { volume, quota, data: quota, log: Math.min(LOG_GIB, 0.3 * volume) };
      return spaceLowOf(sizes, backupOf(quota)).reason !== "None";
    });
    assert.deepEqual(
      cramped.map(([source, { metadata }]) => `${source}: ${metadata.name}`),
      [],
    );
  });
});
