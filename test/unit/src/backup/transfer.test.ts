/** The parts of a transfer that need no cluster: the choice of the member, checksums, and results. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { captured } from "../../../support/transfer-commands.ts";
import {
  type Manifest,
  decodeManifest,
  encodeManifest,
  backupFolder,
} from "../../../../src/backup/layout.ts";
import {
  TransferError,
  decodeResult,
  encodeResult,
  exitCodeOf,
  toFailure,
} from "../../../../src/backup/transfer/result.ts";
import {
  type Candidate,
  type SourcePolicy,
  chooseMember,
} from "../../../../src/backup/transfer/source.ts";
import { checkedSnapshot, decompressed, drain } from "../../../../src/backup/transfer/streams.ts";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { verifyUpload } from "../../../../src/backup/transfer/backup.ts";
import { runTransfer } from "../../../../operator/transfer/transfer.ts";
import { retryIfDamaged } from "../../../../src/backup/transfer/verify.ts";
import "../../../support/seed.ts";

function member(name: string, changes: Partial<Candidate> = {}): Candidate {
  const base = { endpoint: `https://${name}:2379`, name, version: "1.2.3", revision: 100 };
  return { ...base, isLeader: false, isLearner: false, isCorrupt: false, ...changes };
}

describe("chooseMember", () => {
  const leader = member("kv-0", { isLeader: true });
  const table: readonly [string, readonly Candidate[], SourcePolicy, string | null][] = [
    ["a follower before the leader", [leader, member("kv-1")], "PreferFollower", "kv-1"],
    ["the leader if the policy is Leader", [member("kv-1"), leader], "Leader", "kv-0"],
    ["the leader if it is the only member", [leader], "Any", "kv-0"],
    ["the only member, although followers are preferred", [leader], "PreferFollower", "kv-0"],
    [
      "no follower that is behind",
      [leader, member("kv-1", { revision: 99 }), member("kv-2")],
      "PreferFollower",
      "kv-2",
    ],
    [
      "no member while all followers are behind",
      [leader, member("kv-1", { revision: 99 })],
      "PreferFollower",
      null,
    ],
    [
      "the leader if any member will do and followers are behind",
      [leader, member("kv-1", { revision: 99 })],
      "Any",
      "kv-0",
    ],
    ["no learner", [leader, member("kv-1", { isLearner: true })], "Any", "kv-0"],
    [
      "no member with a CORRUPT alarm",
      [leader, member("kv-1", { isCorrupt: true })],
      "Any",
      "kv-0",
    ],
    ["no member if there is none", [], "Any", null],
  ];
  for (const [claim, candidates, policy, chosen] of table) {
    it(`takes ${claim}`, () => {
      assert.equal(chooseMember(candidates, 100, policy)?.name ?? null, chosen);
    });
  }
});

function snapshot(bytes: Uint8Array): Buffer {
  return Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]);
}

describe("checkedSnapshot", () => {
  async function* cut(bytes: Buffer, sizes: readonly number[]): AsyncGenerator<Uint8Array> {
    let at = 0;
    for (const size of sizes) {
      yield bytes.subarray(at, at + size);
      at += size;
    }
    yield bytes.subarray(at);
  }
  const damaged = (error: unknown): boolean =>
    error instanceof TransferError && error.reason === "SnapshotDamaged";

  it("accepts a complete snapshot in pieces of any size, and passes every byte on", async () => {
    const sectors = fc.integer({ min: 1, max: 4 });
    const sizes = fc.array(fc.integer({ min: 0, max: 700 }), { maxLength: 20 });
    const property = fc.property(sectors, sizes, async (count, cuts) => {
      const whole = snapshot(Buffer.alloc(512 * count, count));
      const seen: Uint8Array[] = [];
      for await (const piece of checkedSnapshot(cut(whole, cuts), "it")) seen.push(piece);
      assert.ok(Buffer.concat(seen).equals(whole));
    });
    await fc.assert(property, { numRuns: 100 });
  });

  it("rejects a snapshot with a missing end or sector, or a wrong byte in its data or checksum", async () => {
    const whole = snapshot(Buffer.alloc(2048, 5));
    const altered = (at: number): Buffer => {
      const copy = Buffer.from(whole);
      copy[at] = (copy[at] ?? 0) ^ 1;
      return copy;
    };
    const bad = [
      Buffer.alloc(0),
      whole.subarray(0, 2048),
      whole.subarray(0, 20),
      Buffer.concat([whole.subarray(0, 512), whole.subarray(1024)]),
      altered(0),
      altered(whole.length - 1),
    ];
    for (const bytes of bad)
      await assert.rejects(drain(checkedSnapshot(cut(bytes, [100, 100]), "it")), damaged);
  });

  it("recognizes gzip by its first bytes, and rejects incomplete or damaged gzip", async () => {
    const whole = snapshot(Buffer.alloc(4096, 3));
    const packed = gzipSync(whole);
    const seen: Uint8Array[] = [];
    for await (const piece of decompressed(cut(packed, [1, 1, 1]), "it")) seen.push(piece);
    assert.ok(Buffer.concat(seen).equals(whole));
    await assert.rejects(drain(decompressed(cut(packed.subarray(0, -9), []), "it")), damaged);
    const flipped = Buffer.from(packed);
    flipped[20] = (flipped[20] ?? 0) ^ 0xff;
    await assert.rejects(drain(decompressed(cut(flipped, []), "it")), damaged);
  });

  it("passes errors of the source on unchanged", async () => {
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield gzipSync(Buffer.alloc(100)).subarray(0, 10);
      throw new RangeError("the store went away");
    }
    await assert.rejects(drain(decompressed(broken(), "it")), RangeError);
  });
});

describe("transfer verify", () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-verify-"));
  after(() => rmSync(root, { recursive: true, force: true }));

  /** Its result, its exit code, and how often it fetched the file again. */
  async function verify(file: string, ...more: readonly string[]) {
    const result = join(root, "result");
    const flags = ["--store=claim", `--claim-root=${root}`, `--key=${file}`, `--result=${result}`];
    const { code, log } = await captured(runTransfer, ["verify", ...flags, ...more]);
    const again = log.split("fetching it once more").length - 1;
    return { code, again, result: decodeResult(readFileSync(result, "utf8")) };
  }

  it("reports the size of a valid snapshot, compressed or not", async () => {
    const plain = snapshot(Buffer.alloc(4096, 7));
    writeFileSync(join(root, "plain.db"), plain);
    writeFileSync(join(root, "packed.db.gz"), gzipSync(plain));
    for (const file of ["plain.db", "packed.db.gz"]) {
      const { code, again, result } = await verify(file);
      assert.deepEqual([code, again], [0, 0]);
      assert.ok(result?.kind === "verify" && result.sizeBytes === plain.length, file);
    }
  });

  it("ignores the flags for another kind of source, whatever their values", async () => {
    writeFileSync(join(root, "plain.db"), snapshot(Buffer.alloc(4096, 7)));
    assert.equal((await verify("plain.db", "--cluster-id=null", "--to-revision=last")).code, 0);
    const { result } = await captured(runTransfer, ["restore", "--follow=etcd", "--store=none"]);
    assert.equal(result["message"], "--endpoints is missing");
  });

  it("fails for good if the snapshot is missing, or damaged after a second read", async () => {
    const plain = snapshot(Buffer.alloc(4096, 7));
    writeFileSync(join(root, "plain.db"), plain);
    plain[100] = 0;
    writeFileSync(join(root, "altered.db"), plain);
    const cases: readonly [string, readonly string[], string, number][] = [
      ["altered.db", [], "SnapshotDamaged", 1],
      ["plain.db", [`--sha256=${"a".repeat(64)}`], "SnapshotDamaged", 1],
      ["absent.db", [], "NotFound", 0],
    ];
    for (const [file, more, reason, times] of cases) {
      const { code, again, result } = await verify(file, ...more);
      assert.deepEqual([code, again], [2, times], file);
      assert.equal(result?.kind === "failure" && result.reason, reason);
    }
  });

  it("accepts a file that was damaged only during the first read", async () => {
    const plain = snapshot(Buffer.alloc(4096, 7));
    let fetched = 0;
    const read = retryIfDamaged(
      async () =>
        await drain(checkedSnapshot(once(fetched++ === 0 ? plain.subarray(1) : plain), "it")),
      () => {},
    );
    await read;
    assert.equal(fetched, 2);
  });

  async function* once(bytes: Buffer): AsyncGenerator<Uint8Array> {
    yield bytes;
  }
});

describe("an upload that cannot be verified", () => {
  it("is deleted, since no manifest would name it", async () => {
    const root = mkdtempSync(join(tmpdir(), "quorate-upload-"));
    const store = new ClaimStore(root);
    const plain = snapshot(Buffer.alloc(4096, 7));
    const expected = { sha256: null, plainSha256: null };
    const aborted = AbortSignal.abort();
    for (const [file, bytes, signal] of [
      ["damaged.db", plain.subarray(1), AbortSignal.timeout(60_000)],
      ["interrupted.db", plain, aborted],
    ] as const) {
      writeFileSync(join(root, file), bytes);
      await assert.rejects(verifyUpload(store, file, expected, signal, () => {}));
      assert.equal(existsSync(join(root, file)), false, file);
    }
    writeFileSync(join(root, "good.db"), plain);
    await verifyUpload(store, "good.db", expected, AbortSignal.timeout(60_000), () => {});
    assert.equal(existsSync(join(root, "good.db")), true);
    rmSync(root, { recursive: true });
  });

  it("stays if another pod of the Job has completed the backup meanwhile", async (context) => {
    const root = mkdtempSync(join(tmpdir(), "quorate-upload-"));
    context.after(() => rmSync(root, { recursive: true }));
    mkdirSync(join(root, "kv-1"));
    for (const file of ["snapshot.db", "manifest.json"])
      writeFileSync(join(root, "kv-1", file), "");
    const expected = { sha256: null, plainSha256: null };
    await assert.rejects(
      verifyUpload(
        new ClaimStore(root),
        "kv-1/snapshot.db",
        expected,
        AbortSignal.abort(),
        () => {},
      ),
    );
    assert.ok(existsSync(join(root, "kv-1", "snapshot.db")));
  });
});

describe("a transfer's result", () => {
  it("fits into a termination message, however long the error is", () => {
    for (const letter of ["x", "\u0000", "ü", '"', "語"]) {
      for (const length of [500, 1_400, 2_900, 10_000]) {
        const text = encodeResult(toFailure(new Error(letter.repeat(length))));
        assert.ok(Buffer.byteLength(text) <= 4096, `${letter}: ${Buffer.byteLength(text)}`);
        assert.equal(decodeResult(text)?.kind, "failure");
      }
    }
  });

  it("fits into a termination message with the latest of many clusters that were left behind", () => {
    const leftBehind = Array.from({ length: 10 }, (_, at) => ({
      clusterID: String(at),
      key: "k".repeat(1024),
    }));
    const text = encodeResult({ kind: "backup", uri: "u".repeat(1024), leftBehind });
    assert.ok(Buffer.byteLength(text) <= 4096, `${Buffer.byteLength(text)}`);
    assert.equal(decodeResult(text).leftBehind.at(-1).clusterID, "9");
  });

  it("is null for text that is not a result", () => {
    for (const text of ["", "Killed", "null", "[]", '{"kind":"other"}', '{"kind":'])
      assert.equal(decodeResult(text), null);
  });

  it("exits with 2 only if a retry cannot help", () => {
    type Reason = ConstructorParameters<typeof TransferError>[0];
    const codesOf = (command: string, ...reasons: readonly Reason[]): number[] =>
      reasons.map((reason) => exitCodeOf(toFailure(new TransferError(reason, "")), command));
    for (const command of ["backup", "restore", "verify"]) {
      const lasting = codesOf(command, "Misconfigured", "VolumeInUse", "StoreConflict");
      assert.deepEqual(lasting, [2, 2, 2]);
      assert.deepEqual(codesOf(command, "StoreUnreachable", "ClusterUnavailable"), [1, 1]);
    }
    // A retry would keep a stopped cluster waiting. A damaged backup, however, can be stored again.
    for (const command of ["restore", "verify"])
      assert.deepEqual(codesOf(command, "SnapshotDamaged", "NotFound"), [2, 2]);
    assert.deepEqual(codesOf("backup", "SnapshotDamaged", "NotFound"), [1, 1]);
  });
});

describe("a manifest", () => {
  const manifest: Manifest = {
    formatVersion: 1,
    backup: { namespace: "data", name: "kv-1", uid: "u-1" },
    cluster: "kv",
    clusterId: "8e9e05c52164694d",
    serverVersion: "1.2.3",
    member: "kv-1",
    revision: 7,
    authEnabled: false,
    created: "2026-01-01T00:00:00Z",
    file: "snapshot.db.gz",
    compression: "Gzip",
    sizeBytes: 544,
    sha256: "a".repeat(64),
    storedBytes: 100,
    storedSha256: "b".repeat(64),
  };

  it("is decoded as it was encoded", () => {
    assert.deepEqual(decodeManifest(encodeManifest(manifest)), manifest);
  });

  it("is rejected if its format is newer, or if it is incomplete or names a file in another folder", () => {
    const refused = (changes: object): void => {
      const text = JSON.stringify({ ...manifest, ...changes });
      assert.throws(() => decodeManifest(Buffer.from(text)), Error, text);
    };
    refused({ formatVersion: 2 });
    refused({ sha256: "short" });
    refused({ file: "../other/snapshot.db" });
    refused({ backup: {} });
    refused({ sizeBytes: "many" });
    assert.throws(() => decodeManifest(encodeManifest(manifest).subarray(0, 100)));
    assert.throws(() => decodeManifest(Buffer.from("null")));
  });

  it("is in a folder with the backup's name and uid, whatever slashes the path has", () => {
    assert.equal(backupFolder("a//b/", "kv", "u"), "a/b/kv-u");
    assert.equal(backupFolder(null, "kv", "u"), "kv-u");
  });
});
