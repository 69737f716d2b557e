import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  withBackupDefaults,
  withDefaults,
  withScheduleDefaults,
  withStoreDefaults,
  withTaskDefaults,
} from "../../../../operator/api/apply-defaults.ts";
import { CLUSTER_SPEC } from "../../../../operator/api/schema/cluster-spec.ts";
import { fillIn } from "../../../../operator/api/schema/fill-in.ts";

const SMALLEST = { storage: { size: "8Gi" } };

describe("withDefaults", () => {
  it("makes the shortest spec a cluster of three members with mutual TLS and the operator's CA", () => {
    const spec = withDefaults(SMALLEST);
    assert.equal(spec.replicas, 3);
    assert.deepEqual(spec.tls, {
      client: { mode: "Mutual", issuer: { operatorCA: {} }, names: "All" },
      peer: { issuer: { operatorCA: {} } },
      authorityOverlap: "24h",
    });
    assert.equal(spec.storage.accessMode, "ReadWriteOncePod");
    assert.deepEqual(spec.storage.retention, { onScaleIn: "Delete", onDelete: "Retain" });
    assert.equal(spec.repair.notReadyAfter, "5m");
    assert.equal(
      spec.version,
      undefined,
      "the operator pins the version when it creates the cluster",
    );
  });

  it("adds no TLS settings with unsafe.plaintext", () => {
    const spec = withDefaults({ ...SMALLEST, unsafe: { plaintext: true } });
    assert.equal(spec.tls, undefined);
    assert.equal(spec.unsafe.evenReplicas, false);
  });

  it("keeps given values, and adds defaults inside given objects", () => {
    const tls = { client: { issuer: { certManager: { issuerRef: { name: "ca" } } } } };
    const spec = withDefaults({ ...SMALLEST, replicas: 1, tls });
    assert.equal(spec.replicas, 1);
    const { client, peer } = spec.tls ?? assert.fail("there is TLS");
    assert.deepEqual(client.issuer.certManager?.issuerRef, {
      name: "ca",
      kind: "Issuer",
      group: "cert-manager.io",
    });
    assert.equal(client.issuer.operatorCA, undefined);
    assert.deepEqual(peer.issuer, { operatorCA: {} });
  });

  it("has no further effect when it is applied twice, and does not change its input", () => {
    const given = structuredClone(SMALLEST);
    const once = withDefaults(given);
    assert.deepEqual(withDefaults(once), once);
    assert.deepEqual(given, SMALLEST);
  });

  it("keeps fields that this version does not know", () => {
    const given = { ...SMALLEST, ofTheFuture: { a: 1 } };
    assert.deepEqual(fillIn(CLUSTER_SPEC, given, "all")["ofTheFuture"], { a: 1 });
  });

  it("does not store an implied default in the object", () => {
    const kept = fillIn(CLUSTER_SPEC, { ...SMALLEST, tls: {} }, "kept");
    assert.deepEqual(kept["tls"], {
      client: { mode: "Mutual", names: "All" },
      authorityOverlap: "24h",
    });
  });
});

describe("the defaults of the other resources", () => {
  const destination = { storeRef: { name: "s3" } };
  const backup = { clusterRef: { name: "kv" }, destination };

  it("make a backup compressed and verified, read from a follower, and kept", () => {
    assert.deepEqual(withBackupDefaults(backup), {
      ...backup,
      source: "PreferFollower",
      compression: "Gzip",
      verify: true,
      deletionPolicy: "Retain",
    });
  });

  it("apply to a schedule's template as to a backup", () => {
    const spec = withScheduleDefaults({ schedule: "@daily", backupTemplate: { spec: backup } });
    assert.deepEqual(spec.backupTemplate.spec, withBackupDefaults(backup));
    assert.equal(spec.concurrencyPolicy, "Forbid");
    assert.equal(spec.timeZone, "Etc/UTC");
  });

  it("omit checksums that older stores reject, and keep a task for an hour", () => {
    const { s3 } = withStoreDefaults({ s3: { bucket: "b" } });
    assert.deepEqual(s3, {
      bucket: "b",
      region: "us-east-1",
      forcePathStyle: false,
      checksums: "WhenRequired",
    });
    const task = withTaskDefaults({ clusterRef: { name: "kv" }, defragment: {} });
    assert.equal(task.ttlSecondsAfterFinished, 3600);
  });
});
