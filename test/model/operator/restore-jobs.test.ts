/**
 * The Jobs of a restore, compared with the files in `golden`. An upgraded operator finds a running Job by its name, and the Job's
 * program may be of an earlier release. UPDATE_GOLDEN=1 writes the files again.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parseAllDocuments, stringify } from "yaml";
import type { QuorateClusterSpec, RestoreSource } from "../../../operator/api/gen/types.ts";
import { digestOf } from "../../../operator/base/digest.ts";
import { JOB, PERSISTENT_VOLUME_CLAIM, VOLUME_SNAPSHOT } from "../../../operator/kube/resources.ts";
import { Bucket } from "./disaster/bucket.ts";
import { ARCHIVE, BACKUPS, applyStore } from "./disaster/manifests.ts";
import { at } from "./problems.ts";
import { SPARE_NODE } from "./restores.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, started } from "./settled.ts";

interface Scene {
  readonly spec: Partial<QuorateClusterSpec>;
  /** The purposes in the names of the Jobs, in the order of their creation. */
  readonly jobs: string;
  readonly play: (sandbox: Sandbox) => Promise<unknown> | void;
}

function settles(sandbox: Sandbox): Promise<unknown> {
  return sandbox.time.until("it is settled", 10 * MINUTE, () => sandbox.isSettled(1));
}

function restoreFromClaim(sandbox: Sandbox, from: RestoreSource): void {
  const spec = { accessModes: ["ReadWriteOnce"] };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: at("shelf"), spec };
  sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
  sandbox.restores.archives.set("data/kv", [7]);
  sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
}

const FILE = { pvc: { claimName: "shelf", path: "kv.db" } };
const SCENES: Readonly<Record<string, Scene>> = {
  newest: {
    spec: { archive: ARCHIVE, bootstrap: { restoreNewest: { backups: BACKUPS } } },
    jobs: "search search restore",
    play: (sandbox) => {
      applyStore(sandbox);
      new Bucket(sandbox).addHistory("abc", [7]);
    },
  },
  "volume-snapshot": {
    spec: { bootstrap: { restoreFrom: { volumeSnapshot: { name: "kept" } } } },
    jobs: "restore",
    play: ({ api }) => {
      const apiVersion = "snapshot.storage.k8s.io/v1";
      const spec = { source: { volumeSnapshotContentName: "kept" } };
      const snapshot = { apiVersion, kind: "VolumeSnapshot", metadata: at("kept"), spec };
      api.store.create(VOLUME_SNAPSHOT, snapshot, "person");
      api.setStatus(VOLUME_SNAPSHOT, at("kept"), { readyToUse: true });
    },
  },
  relayed: {
    spec: { version: "1.3.0" },
    jobs: "check relay check build restore",
    play: async (sandbox) => {
      await settles(sandbox);
      sandbox.volumes.makeLocal(SPARE_NODE);
      restoreFromClaim(sandbox, { archive: { pvc: { claimName: "shelf" } } });
    },
  },
  "earlier-program": {
    spec: { version: "1.3.0" },
    jobs: "check check build restore",
    play: async (sandbox) => {
      await settles(sandbox);
      sandbox.restores.images.set(sandbox.reconciler().defaults.image, "private");
      sandbox.restores.images.set("example.org/quorate:1.3.0", "released");
      restoreFromClaim(sandbox, FILE);
    },
  },
  seeds: {
    spec: { follow: { etcd: { endpoints: ["http://10.1.0.1:2379"] } } },
    jobs: "restore build restore",
    play: async (sandbox) => {
      await settles(sandbox);
      Object.assign(sandbox.world.source, { writes: [7, 8], compacted: 2 });
    },
  },
};

/** Records each new Job. Values that depend on chance or on the time are replaced with their names. */
function recordJobs(sandbox: Sandbox): unknown[] {
  const jobs: unknown[] = [];
  const seen = new Set<string | undefined>();
  sandbox.api.faults.hook = ({ verb, resource }, when) => {
    const operation = sandbox.journal?.operation;
    if (when !== "after" || verb !== "create" || resource !== "jobs") return;
    const job = sandbox.api.store.all(JOB).find(({ metadata }) => !seen.has(metadata.uid));
    if (job === undefined || operation?.type !== "Restore") return;
    const { uid, resourceVersion: _, creationTimestamp: __, ...metadata } = job.metadata;
    seen.add(uid);
    const { nonce } = operation;
    const text = JSON.stringify({ metadata, spec: "spec" in job ? job.spec : null })
      .replaceAll(nonce, "NONCE")
      .replaceAll(digestOf(nonce).slice(0, 8), "DIGEST")
      .replaceAll(digestOf([nonce, "archive"]).slice(0, 8), "ARCHIVE")
      .replaceAll(digestOf([nonce, "backups"]).slice(0, 8), "BACKUPS")
      .replaceAll(sandbox.cluster.metadata.uid ?? "", "UID")
      .replaceAll(`=${sandbox.journal?.clusterId}"`, '=CLUSTER"')
      .replaceAll(/(?<=--raise-to=|"MIN_REVISION","value":")\d+/g, "REVISION");
    jobs.push(JSON.parse(text));
  };
  return jobs;
}

describe("the Jobs of a restore", () => {
  for (const [name, { spec, jobs: purposes, play }] of Object.entries(SCENES)) {
    it(`match the golden file ${name}`, async () => {
      const act = async (sandbox: Sandbox): Promise<void> => {
        const jobs = recordJobs(sandbox);
        await play(sandbox);
        const count = purposes.split(" ").length;
        await sandbox.time.until("the Jobs exist", 10 * MINUTE, () => jobs.length >= count);
        const text = jobs.map((job) => stringify(job)).join("---\n");
        assert.equal(text.match(/(?<=^ {2}name: kv-)[a-z]+/gm)?.join(" "), purposes);
        const file = new URL(`golden/${name}.yaml`, import.meta.url);
        if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(file, text);
        const golden = parseAllDocuments(readFileSync(file, "utf8"));
        assert.deepEqual(
          jobs,
          golden.map((each): unknown => each.toJS()),
        );
      };
      await started(1, act, { replicas: 1, ...spec });
    });
  }
});
