/** The status of a QuorateBackupStore. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QUORATE_BACKUP_STORE, SECRET } from "../../../../operator/kube/resources.ts";
import type { QuorateBackupStore, S3StoreSpec } from "../../../../operator/api/gen/types.ts";
import { findCondition } from "../../../../operator/api/conditions.ts";
import type { Probe, ProbeTarget } from "../../../../operator/backup/probe.ts";
import { reconcileStore } from "../../../../operator/backup/reconcile-store.ts";
import { StoreError, type StoreErrorKind } from "../../../../src/backup/store.ts";
import { BackupSandbox, at } from "../../../model/operator/backup-sandbox.ts";

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const KEYS = { AWS_ACCESS_KEY_ID: base64("id\n"), AWS_SECRET_ACCESS_KEY: base64("secret") };

interface Reported {
  readonly status: string;
  readonly reason: string;
  readonly message: string;
  readonly afterMs: number | null;
}

class StoreCase {
  readonly sandbox: BackupSandbox = new BackupSandbox();
  asked: ProbeTarget[] = [];
  answer: StoreErrorKind | null = null;
  readonly #probe: Probe = async (target) => {
    this.asked.push(target);
    if (this.answer !== null) throw new StoreError(this.answer, `the store: ${this.answer}`);
  };

  static async open(changes: Partial<S3StoreSpec> = {}): Promise<StoreCase> {
    const opened = new StoreCase();
    const s3 = { bucket: "backups", credentialsSecretRef: { name: "keys" }, ...changes };
    await opened.sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { s3 } });
    return opened;
  }

  async look(): Promise<Reported> {
    const { afterMs } = await reconcileStore(this.sandbox.host, this.#probe, at("s3"));
    const store = await this.sandbox.person.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, at("s3"));
    const ready = findCondition(store?.status?.conditions, "Ready");
    assert.ok(ready !== null);
    return { status: ready.status, reason: ready.reason, message: ready.message, afterMs };
  }
}

describe("a QuorateBackupStore", () => {
  it("is ready when the store accepts its credentials, and is checked again later", async () => {
    const found = await StoreCase.open({ caSecretRef: { name: "ca" }, forcePathStyle: true });
    await found.sandbox.make(SECRET, "keys", { data: KEYS });
    await found.sandbox.make(SECRET, "ca", { data: { "ca.crt": base64("PEM") } });
    const { status, afterMs } = await found.look();
    assert.deepEqual([status, afterMs], ["True", 600_000]);
    assert.deepEqual(found.asked, [
      {
        kind: "s3",
        settings: {
          bucket: "backups",
          region: "us-east-1",
          endpoint: null,
          forcePathStyle: true,
          checksums: "WhenRequired",
          ca: "PEM",
          credentials: { accessKeyId: "id", secretAccessKey: "secret", sessionToken: null },
          objects: null,
        },
      },
    ]);
  });

  it("names the missing Secret or key, and sends no request", async () => {
    const found = await StoreCase.open();
    assert.match((await found.look()).message, /no Secret keys with the key AWS_ACCESS_KEY_ID/);
    const data = { AWS_ACCESS_KEY_ID: base64("id") };
    await found.sandbox.make(SECRET, "keys", { data });
    const { reason, message } = await found.look();
    assert.deepEqual([reason, found.asked.length], ["SecretNotFound", 0]);
    assert.match(message, /AWS_SECRET_ACCESS_KEY/);
  });

  it("rejects a key in UTF-16, with which no Job would start", async () => {
    const found = await StoreCase.open();
    const data = { AWS_ACCESS_KEY_ID: Buffer.from("\ufeffid", "utf16le").toString("base64") };
    await found.sandbox.make(SECRET, "keys", { data });
    assert.match((await found.look()).message, /AWS_ACCESS_KEY_ID of the Secret keys is not UTF-8/);
  });

  it("reads Google's key file as a Job does", async () => {
    const key = '{"client_email": "é"}';
    const lookAt = async (bytes: Buffer) => {
      const found = new StoreCase();
      const gcs = { bucket: "backups", credentialsSecretRef: { name: "keys" } };
      await found.sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { gcs } });
      const data = { "credentials.json": bytes.toString("base64") };
      await found.sandbox.make(SECRET, "keys", { data });
      const { reason, message } = await found.look();
      return { reason, message, sent: found.asked.map(({ settings }) => settings.credentials) };
    };
    const marked = await lookAt(Buffer.from(`\ufeff${key}\r\n`, "utf16le"));
    assert.deepEqual(marked.sent, [{ kind: "key", json: key }]);
    for (const encoding of ["utf16le", "latin1"] as const)
      assert.deepEqual(await lookAt(Buffer.from(key, encoding)), {
        reason: "CredentialsRefused",
        message:
          "the key credentials.json of the Secret keys: line 1 is not UTF-8 text: save it as UTF-8",
        sent: [],
      });
  });

  it("reports each kind of error with its own reason, and the recovery", async () => {
    const table: readonly [StoreErrorKind, string][] = [
      ["unreachable", "Unreachable"],
      ["credentials", "CredentialsRefused"],
      ["denied", "AccessDenied"],
      ["notFound", "BucketNotFound"],
      ["failed", "Failed"],
    ];
    const found = await StoreCase.open();
    await found.sandbox.make(SECRET, "keys", { data: KEYS });
    for (const [kind, reason] of table) {
      found.answer = kind;
      assert.deepEqual(await found.look(), {
        status: "False",
        reason,
        message: `the store: ${kind}`,
        afterMs: 60_000,
      });
    }
    found.answer = null;
    assert.equal((await found.look()).status, "True");
    const reported = found.sandbox.events.map((event) => event.split(" ").slice(1).join(" "));
    assert.deepEqual(reported, [
      ...table.map(([, reason]) => `Warning ${reason}`),
      "Normal Reachable",
    ]);
  });

  it("records one event for a problem, not one for each check", async () => {
    const found = await StoreCase.open();
    await found.sandbox.make(SECRET, "keys", { data: KEYS });
    found.answer = "unreachable";
    for (let look = 0; look < 5; look++) await found.look();
    assert.deepEqual(found.sandbox.events, ["s3 Warning Unreachable"]);
    const writes = found.sandbox.mutations.length;
    await found.look();
    assert.equal(found.sandbox.mutations.length, writes);
  });

  it("is checked with dummy credentials if only the Jobs have the real ones", async () => {
    const spec: Partial<S3StoreSpec> = { serviceAccountName: "backup-writer" };
    const found = await StoreCase.open(spec);
    const bare = { spec: { s3: { credentialsSecretRef: null } } };
    await found.sandbox.person.mergePatch(QUORATE_BACKUP_STORE, at("s3"), bare);
    found.answer = "denied";
    const unseen = await found.look();
    assert.deepEqual([unseen.status, unseen.reason], ["True", "CredentialsNotSeen"]);
    assert.match(unseen.message, /backup-writer/);
    assert.notEqual(
      found.asked[0]?.settings.credentials,
      null,
      "never the operator's own credentials",
    );
    found.answer = "unreachable";
    assert.equal((await found.look()).status, "False");
  });

  it("of Google or Azure is checked with its Secret, and not at all without one", async () => {
    const found = await StoreCase.open();
    const { person } = found.sandbox;
    const credentialsSecretRef = { name: "keys" };
    const stores = {
      gcs: { bucket: "backups", credentialsSecretRef },
      azure: { account: "quorate", container: "backups", credentialsSecretRef },
    };
    const data = { "credentials.json": base64("{}"), AZURE_STORAGE_KEY: base64("key") };
    await found.sandbox.make(SECRET, "keys", { data });
    for (const spec of [{ gcs: stores.gcs }, { azure: stores.azure }]) {
      const bare = { s3: null, gcs: null, azure: null };
      await person.mergePatch(QUORATE_BACKUP_STORE, at("s3"), { spec: { ...bare, ...spec } });
      assert.equal((await found.look()).reason, "Reachable");
    }
    assert.deepEqual(
      found.asked.map(({ settings }) => settings.credentials),
      [
        { kind: "key", json: "{}" },
        { kind: "key", key: "key" },
      ],
    );
    const identity = { credentialsSecretRef: null, serviceAccountName: "writer" };
    await person.mergePatch(QUORATE_BACKUP_STORE, at("s3"), { spec: { azure: identity } });
    const unseen = await found.look();
    assert.deepEqual([unseen.status, unseen.reason], ["True", "CredentialsNotSeen"]);
    assert.match(unseen.message, /ServiceAccount writer/);
    assert.equal(found.asked.length, 2, "the operator's own identity is not tried");
  });
});
