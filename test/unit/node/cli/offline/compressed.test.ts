// @slow
/** The commands that read a snapshot, with compressed files. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after, afterEach, it } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { openSnapshot } from "../../../../../node/server/restore/open-snapshot.ts";
import { command, succeeds } from "../../../../support/command-io.ts";
import {
  databaseOf,
  exampleMachine,
  scratch,
  withDigest,
} from "../../../../support/fixtures/offline.ts";

const plain = withDigest(await databaseOf(await exampleMachine()));
const folder = scratch();
const temporary = join(folder.path, "temporary");
mkdirSync(temporary);
process.env["TMPDIR"] = temporary;
after(() => folder[Symbol.dispose]());

function openCopies(): string[] {
  const links = readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
  return links.filter((link) => existsSync(link) && readlinkSync(link).startsWith(temporary));
}

afterEach(() => assert.deepEqual([readdirSync(temporary), openCopies()], [[], []]));

let count = 0;
function fileWith(bytes: Buffer): string {
  const path = join(folder.path, `snapshot-${count++}`);
  writeFileSync(path, bytes);
  return path;
}

async function outputsFor(bytes: Buffer): Promise<string[]> {
  const path = fileWith(bytes);
  const restore = ["snapshot", "restore", path, `--data-dir=${path}.data`, "--keep-revision"];
  return [
    await succeeds("snapshot", "status", path),
    await succeeds("snapshot", "usage", path),
    await succeeds("snapshot", "extract", path),
    await succeeds("hashkv", path),
    (await succeeds(...restore)).replace(path, ""),
    await succeeds("hashkv", `--data-dir=${path}.data`),
  ];
}

async function assertRejected(bytes: Buffer, reason: RegExp): Promise<void> {
  const path = fileWith(bytes);
  for (const words of [["status"], ["restore", `--data-dir=${path}.data`]]) {
    const { code, stdout, stderr } = await command(["snapshot", ...words, path]);
    assert.match(stderr, reason);
    assert.ok(stderr.startsWith(`quorate snapshot: ${path}`), stderr);
    assert.deepEqual([code, stdout, existsSync(`${path}.data`)], [1, "", false]);
  }
}

for (const [name, compress] of Object.entries({ gzip: gzipSync, zstd: zstdCompressSync })) {
  const packed = compress(plain);

  it(`a file of ${name} gives the results of the plain one`, async () => {
    assert.deepEqual(await outputsFor(packed), await outputsFor(plain));
  });

  it(`a file of ${name} may have several parts`, async () => {
    const parts = [plain.subarray(0, 70_000), plain.subarray(70_000, -32), plain.subarray(-32)];
    const path = fileWith(Buffer.concat(parts.map((part) => compress(part))));
    await succeeds("snapshot", "restore", path, `--data-dir=${path}.data`);
  });

  it(`a file of ${name} is rejected if it is cut, damaged, or has other content`, async () => {
    for (const end of [8, packed.length >> 1, -1])
      await assertRejected(packed.subarray(0, end), new RegExp(`is not valid ${name}`));
    const damaged = Buffer.from(packed).fill(0x55, 900, 910);
    await assertRejected(damaged, new RegExp(`is not valid ${name}|checksum|damaged`));
    await assertRejected(
      compress(Buffer.from(plain).fill(1, 9000, 9001)),
      /does not match the checksum/,
    );
    // The cut end is never reached.
    await assertRejected(compress(Buffer.alloc(2 ** 24)).subarray(0, -1), /not an etcd database/);
  });
}

it("a file of zstd may begin with a skippable frame", async () => {
  const skippable = Buffer.from("502a4d180400000001020304", "hex");
  await succeeds(
    "snapshot",
    "status",
    fileWith(Buffer.concat([skippable, zstdCompressSync(plain)])),
  );
});

it("another compression is named", async () => {
  const firstBytes = {
    xz: "fd377a585a000004",
    bzip2: "425a683931415926",
    lz4: "04224d186440a700",
    zip: "504b03040a000000",
  };
  for (const [name, hex] of Object.entries(firstBytes))
    await assertRejected(Buffer.from(hex, "hex"), new RegExp(`is compressed with ${name}, but`));
});

it("a tar archive of a snapshot is named, and is not called damaged", async () => {
  const packed = execFileSync("tar", ["-cf", "-", "-C", folder.path, basename(fileWith(plain))], {
    maxBuffer: Infinity,
  });
  for (const bytes of [packed, gzipSync(packed)])
    await assertRejected(bytes, /is a tar archive: unpack it first/);
});

it("a file of zstd whose window is too large is not called invalid", async () => {
  // The frame's header asks for 1 GiB, as with `zstd --long=30`. Its only block has one byte.
  const frame = Buffer.from("28b52ffd00a009000078", "hex");
  await assertRejected(frame, /needs too much memory.*zstd -d --long=31/);
});

it("the copy has no name while it is written, and a signal ends the work", async () => {
  const stop = new AbortController();
  const add = (): void => {
    assert.deepEqual([readdirSync(temporary), openCopies().length], [[], 1]);
    stop.abort(new RangeError("stopped"));
  };
  const monitor = { signal: stop.signal, begin: () => ({ add, [Symbol.dispose]() {} }) };
  await assert.rejects(openSnapshot(fileWith(gzipSync(plain)), monitor), RangeError);
});
