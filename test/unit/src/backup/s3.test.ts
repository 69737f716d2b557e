// @slow
/** Uploads and errors of the S3 store by Amazon's documented rules. `test/conformance/backup-s3.test.ts` uses a real server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { STORE_LIMITS } from "../../../../src/backup/bucket-store.ts";
import { type S3Settings, openS3 } from "../../../../src/backup/s3.ts";
import type { QuorateBackupStore } from "../../../../operator/api/gen/types.ts";
import { reconcileStore } from "../../../../operator/backup/reconcile-store.ts";
import { QUORATE_BACKUP_STORE, SECRET } from "../../../../operator/kube/resources.ts";
import { BackupSandbox, at } from "../../../model/operator/backup-sandbox.ts";
import { probeStore } from "../../../../operator/backup/probe.ts";
import { type ObjectStore, StoreError, type StoreErrorKind } from "../../../../src/backup/store.ts";
import { Amazon, type AmazonRules } from "./amazon.ts";

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const { signal } = new AbortController();
const QUICK = { ...STORE_LIMITS, attempts: 1 };

async function* bytes(mebibytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < mebibytes; at++) yield Buffer.alloc(MIB);
}

async function put(store: ObjectStore, mebibytes: number): Promise<number> {
  return await store.put("kv/object", bytes(mebibytes), { owner: "me", signal });
}

async function withAmazon(
  rules: AmazonRules,
  changes: Partial<S3Settings>,
  body: (store: ObjectStore, amazon: Amazon) => Promise<void>,
): Promise<void> {
  const amazon = await Amazon.start(rules);
  const store = await openS3(amazon.settings(changes), QUICK);
  try {
    await body(store, amazon);
  } finally {
    store.close();
    amazon.stop();
  }
}

function isKind(kind: StoreErrorKind, text: RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof StoreError, String(error));
    assert.equal(error.kind, kind, error.message);
    assert.match(error.message, text);
    return true;
  };
}

describe("S3 behind a proxy", () => {
  it("is reached through the one that the environment names", async (context) => {
    const asked: string[] = [];
    const proxy = createServer(({ url = "" }, response) => {
      asked.push(url);
      response.end("<ListBucketResult><Name>backups</Name></ListBucketResult>");
    });
    proxy.listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const { port } = proxy.address() as AddressInfo;
    const before = process.env["HTTP_PROXY"];
    process.env["HTTP_PROXY"] = `http://127.0.0.1:${port}`;
    context.after(() => {
      if (before === undefined) delete process.env["HTTP_PROXY"];
      else process.env["HTTP_PROXY"] = before;
      proxy.close();
    });
    await withAmazon({}, {}, async (store, amazon) => {
      await store.probe(signal);
      const { endpoint } = amazon.settings({});
      assert.ok(endpoint !== null && asked[0]?.startsWith(endpoint), asked.join());
    });
    proxy.closeAllConnections();
  });
});

describe("S3 as at Amazon", () => {
  for (const checksums of ["WhenRequired", "WhenSupported"] as const)
    it(`a bucket with Object Lock takes small and large objects with checksums ${checksums}`, async () => {
      await withAmazon({ isLocked: true }, { checksums }, async (store) => {
        assert.equal(await put(store, 1), MIB);
        assert.equal(await put(store, 17), 17 * MIB);
      });
    });

  it("storage class, encryption and retention are set when an object is created, small or large", async () => {
    const objects = {
      storageClass: "STANDARD_IA",
      encryption: { algorithm: "aws:kms", kmsKeyId: "key-1" },
      objectLock: { mode: "Compliance", days: 30 },
    } as const;
    await withAmazon({ isLocked: true }, { objects }, async (store, { uploads }) => {
      await put(store, 1);
      await put(store, 17);
      const created = uploads.filter(({ what }) => what === "PUT " || what === "POST ").slice(0, 2);
      assert.equal(created.length, 2);
      for (const { headers } of created) {
        const until = Date.parse(String(headers["x-amz-object-lock-retain-until-date"]));
        assert.ok(Math.abs(until - Date.now() - 30 * DAY_MS) < 60_000);
        assert.deepEqual(
          [
            headers["x-amz-storage-class"],
            headers["x-amz-server-side-encryption"],
            headers["x-amz-server-side-encryption-aws-kms-key-id"],
            headers["x-amz-object-lock-mode"],
          ],
          ["STANDARD_IA", "aws:kms", "key-1", "COMPLIANCE"],
        );
      }
    });
  });

  it("a bucket in another region is reported with the region to set", async () => {
    await withAmazon({ region: "eu-central-1" }, {}, async (store) => {
      const named = isKind("invalid", /is in the region eu-central-1: set the region/);
      await assert.rejects(store.probe(signal), named);
      await assert.rejects(store.head("kv/object", signal), named);
    });
  });

  it("a denied request names the permissions that backups need, also where the store gives no reason", async () => {
    await withAmazon({ mayList: false }, {}, async (store) => {
      const named = isKind("denied", /need s3:ListBucket for the bucket/);
      await assert.rejects(store.head("kv/object", signal), named);
      await assert.rejects(put(store, 1), named);
    });
  });

  it("a store is ready if its credentials may list only the folder that is in use", async () => {
    await withAmazon({ folder: "kv/" }, {}, async (_store, amazon) => {
      const sandbox = new BackupSandbox();
      const { bucket, endpoint } = amazon.settings();
      const s3 = { bucket, endpoint, forcePathStyle: true, credentialsSecretRef: { name: "keys" } };
      await sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { s3 } });
      const data = { AWS_ACCESS_KEY_ID: "aWQ=", AWS_SECRET_ACCESS_KEY: "aWQ=" };
      await sandbox.make(SECRET, "keys", { data });
      const reason = async (): Promise<string | undefined> => {
        await reconcileStore(sandbox.host, probeStore, at("s3"));
        const store = await sandbox.person.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, at("s3"));
        return store?.status?.conditions?.[0]?.reason;
      };
      await sandbox.makeBackup("other", {
        destination: { storeRef: { name: "s3" }, path: "other" },
      });
      assert.equal(await reason(), "AccessDenied");
      await sandbox.makeBackup("own");
      assert.equal(await reason(), "Reachable");
    });
  });

  it("a wrong clock is corrected by the second attempt, and named if there is none", async () => {
    await withAmazon({ aheadMs: 3_600_000 }, {}, async (store, amazon) => {
      await assert.rejects(store.probe(signal), isKind("failed", /clock of this node is wrong/));
      const target = { kind: "s3", settings: amazon.settings() } as const;
      await assert.rejects(probeStore(target, signal), isKind("notFound", /NoSuchKey/));
    });
  });
});
