// @needs s3
/** What only the S3 store has, against a real server. `store-contract.test.ts` tests what all stores promise. */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import dns from "node:dns";
import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectVersionsCommand,
} from "@aws-sdk/client-s3";
import { type S3Settings, openS3 } from "../../src/backup/s3.ts";
import { type ObjectStore, StoreError, type StoreErrorKind } from "../../src/backup/store.ts";
import { refusingEndpoint } from "../support/cluster.ts";
import { S3Server } from "./support/s3.ts";

const OWNER = "1b5a";
const MIB = 1024 * 1024;
const { signal } = new AbortController();
const QUICK = { connectMs: 1_000, idleMs: 1_000, attempts: 1, pauseMs: 0 };

async function* repeat(piece: Uint8Array, times: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < times; at++) yield piece;
}

async function collect<T>(source: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of source) all.push(each);
  return all;
}

async function sha256(source: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of source) hash.update(chunk);
  return hash.digest("hex");
}

function isKind(kind: StoreErrorKind, text = /./): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof StoreError, String(error));
    assert.equal(error.kind, kind, error.message);
    assert.match(error.message, text);
    return true;
  };
}

describe("S3", () => {
  let server: S3Server;
  let store: ObjectStore;
  before(async () => {
    server = await S3Server.start();
    store = await openS3(server.settings);
  });
  after(async () => {
    store.close();
    await server.stop();
  });

  /** Number of multipart uploads that were started, and neither completed nor aborted. */
  async function unfinished(): Promise<number> {
    const client = server.client();
    const listed = await client.send(new ListMultipartUploadsCommand({ Bucket: "backups" }));
    client.destroy();
    return listed.Uploads?.length ?? 0;
  }

  async function failsWith(
    changes: Partial<S3Settings>,
    kind: StoreErrorKind,
    text?: RegExp,
  ): Promise<void> {
    const other = await openS3({ ...server.settings, ...changes }, QUICK);
    try {
      await assert.rejects(other.probe(signal), isKind(kind, text));
    } finally {
      other.close();
    }
  }

  it("a large object of unknown length is uploaded in parts, and read back unchanged", async () => {
    const piece = randomBytes(MIB + 1);
    const key = `long/one-${OWNER}/snapshot.db`;
    const bytes = await store.put(key, repeat(piece, 40), { owner: OWNER, signal });
    assert.equal(bytes, 40 * (MIB + 1));
    assert.partialDeepStrictEqual(await store.head(key, signal), { key, bytes, owner: OWNER });
    assert.equal(await sha256(store.get(key, signal)), await sha256(repeat(piece, 40)));
    assert.equal(await unfinished(), 0);
  });

  it("memory use does not grow with the object", async () => {
    const key = `long/two-${OWNER}/snapshot.db`;
    let peak = 0;
    async function* watched(): AsyncGenerator<Uint8Array> {
      for await (const piece of repeat(Buffer.alloc(MIB), 200)) {
        peak = Math.max(peak, process.memoryUsage().external);
        yield piece;
      }
    }
    const { external } = process.memoryUsage();
    await store.put(key, watched(), { owner: OWNER, signal });
    const grown = (peak - external) / MIB;
    assert.ok(grown < 80, `${grown.toFixed(0)} MiB for 200`);
    await store.delete(key, signal);
  });

  it("a bucket with Object Lock keeps every version until its retention ends", async () => {
    const client = server.client();
    const Bucket = "locked";
    const objects = {
      storageClass: null,
      encryption: null,
      objectLock: { mode: "Compliance", days: 1 },
    } as const;
    const locked = await openS3({ ...server.settings, bucket: Bucket, objects });
    try {
      await client.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
      const sizes = { "small/object": 1, "large/object": 17 };
      for (const [Key, mebibytes] of Object.entries(sizes)) {
        const body = repeat(Buffer.alloc(MIB), mebibytes);
        await locked.put(Key, body, { owner: OWNER, signal });
        await locked.delete(Key, signal);
        assert.equal(await locked.head(Key, signal), null, "the deletion hides it");
        const { Versions = [] } = await client.send(
          new ListObjectVersionsCommand({ Bucket, Prefix: Key }),
        );
        assert.deepEqual(
          Versions.map(({ Size }) => Size),
          [mebibytes * MIB],
        );
        const VersionId = Versions[0]?.VersionId;
        const remove = client.send(new DeleteObjectCommand({ Bucket, Key, VersionId }));
        await assert.rejects(remove, { name: "AccessDenied" });
      }
    } finally {
      locked.close();
      client.destroy();
    }
  });

  it("a source that fails leaves no object and no parts, which would cost money", async () => {
    const key = `broken/one-${OWNER}/snapshot.db`;
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield* repeat(Buffer.alloc(MIB), 40);
      throw new Error("the member went away");
    }
    await assert.rejects(
      store.put(key, broken(), { owner: OWNER, signal }),
      /the member went away/,
    );
    assert.equal(await store.head(key, signal), null);
    assert.equal(await unfinished(), 0);
  });

  it("an abort during the upload leaves no object and no parts", async () => {
    const key = `broken/two-${OWNER}/snapshot.db`;
    const abort = new AbortController();
    let sent = 0;
    async function* slow(): AsyncGenerator<Uint8Array> {
      for (;;) {
        if (++sent === 40) abort.abort();
        yield Buffer.alloc(MIB);
      }
    }
    const put = store.put(key, slow(), { owner: OWNER, signal: abort.signal });
    await assert.rejects(put, isKind("aborted"));
    assert.equal(await store.head(key, signal), null);
    assert.equal(await unfinished(), 0);
  });

  it("an object that ends early while it is read is an error", async () => {
    const key = `cut/one-${OWNER}/snapshot.db`;
    await store.put(key, repeat(randomBytes(MIB), 64), { owner: OWNER, signal });
    const reading = store.get(key, signal)[Symbol.asyncIterator]();
    await reading.next();
    truncateSync(join(server.objects, key), 2 * MIB);
    await assert.rejects(collect({ [Symbol.asyncIterator]: () => reading }), StoreError);
    assert.ok(readdirSync(server.objects).length > 0);
  });

  it("wrong keys are reported as such", async () => {
    const credentials = { accessKeyId: "test-access", secretAccessKey: "x", sessionToken: null };
    await failsWith({ credentials }, "credentials", /SignatureDoesNotMatch/);
    const unknown = { ...credentials, accessKeyId: "nobody" };
    await failsWith({ credentials: unknown }, "credentials", /access key/i);
  });

  it("missing keys are reported as such", async () => {
    const before = { ...process.env };
    for (const name of Object.keys(process.env).filter((each) => each.startsWith("AWS_")))
      delete process.env[name];
    process.env["AWS_EC2_METADATA_DISABLED"] = "true";
    try {
      await failsWith({ credentials: null }, "credentials");
    } finally {
      process.env = before;
    }
  });

  it("a missing bucket is reported with its name", async () => {
    await failsWith({ bucket: "other-bucket" }, "notFound", /other-bucket/);
  });

  it("a closed port, an unknown host name and an untrusted certificate are reported as unreachable", async (test) => {
    using refusing = await refusingEndpoint();
    const closed = `https://${refusing.endpoint}`;
    await failsWith({ endpoint: closed }, "unreachable", new RegExp(closed));
    // Fails as Node's own function does, without a question to the machine's resolver.
    const lookup = test.mock.method(dns, "lookup", (...all: unknown[]) => {
      const error = new Error(`getaddrinfo ENOTFOUND ${String(all[0])}`);
      (all.at(-1) as (error: Error) => void)(Object.assign(error, { code: "ENOTFOUND" }));
    });
    await failsWith({ endpoint: "https://nowhere.invalid" }, "unreachable", /nowhere\.invalid/);
    assert.ok(lookup.mock.callCount() > 0);
    lookup.mock.restore();
    await failsWith({ ca: null }, "unreachable", /certificate/);
  });

  it("a server that stops responding is given up within the time limits", async () => {
    const other = await S3Server.start();
    const client = await openS3(other.settings, QUICK);
    try {
      await client.probe(signal);
      other.freeze();
      await assert.rejects(client.probe(signal), isKind("unreachable"));
    } finally {
      client.close();
      await other.stop();
    }
  });
});
