import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { ConfirmingLog } from "../../../../node/recorder/author-file.ts";
import { AuthorSpans, SPAN_BYTES, SPANS_MAX } from "../../../../node/recorder/author-spans.ts";
import { Authors, type AuthorsOptions } from "../../../../node/recorder/authors.ts";
import { findKept, type VersionIndex } from "../../../../node/replica/storage/kept-stretches.ts";
import { type ChangeAuthor, ChangeCause } from "../../../../src/api/gen/history.ts";
import { crc32 } from "../../../../src/base/checksum.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import type { Index, Term } from "../../../../src/raft/types.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

const by = (user: string): ChangeAuthor => ({ user, cause: ChangeCause.request });

/** A log from `first` on, with one term for each entry, starting with the one before the first. */
function logOf(first: number, ...terms: number[]): ConfirmingLog {
  return {
    firstIndex: () => first as Index,
    lastIndex: () => (first + terms.length - 2) as Index,
    term: (index) => (terms[index - first + 1] ?? null) as Term | null,
  };
}

function storeWith(compactRevision: number, ...revisions: number[]): VersionIndex {
  return {
    compactRevision,
    forEachRevisionAt: async (main, visit) => {
      for (const revision of revisions) if (revision <= main) visit(revision);
      return true;
    },
  };
}

/** The users of these revisions, with a dash for an unknown one. */
function usersOf(record: Pick<Authors, "find">, ...revisions: number[]): string {
  return revisions.map((revision) => record.find(revision)?.user ?? "-").join(" ");
}

describe("the record of who changed keys", () => {
  let folder: string;
  let path: string;
  let warnings: string[];

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "quorate-authors-"));
    path = join(folder, "authors");
    warnings = [];
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function open(options: Partial<AuthorsOptions> = {}): Promise<Authors> {
    return Authors.open({
      path,
      identity: { clusterId: 1n, idSeed: 2n },
      log: logOf(1, 2, 2, 2, 2, 3, 3),
      revision: Number.MAX_SAFE_INTEGER,
      space: { fits: () => true },
      logger: { ...silentLogger, warn: (_, message) => warnings.push(message) },
      ...options,
    });
  }

  /** Saves one frame for each of the revisions 2 to 5, which the entries 2 to 5 have made. The last two have the term 3. */
  async function write(): Promise<void> {
    const authors = await open();
    for (const [at, user] of ["ann", "ann", "bob", 'é"\n'].entries()) {
      authors.note(at + 2, by(user));
      await authors.close({ appliedIndex: at + 2, appliedTerm: at < 2 ? 2 : 3 });
    }
  }
  const WRITTEN = 'ann ann bob é"\n';

  it("is read again, but not beyond the store, whose next revisions are noted anew", async () => {
    await write();
    assert.equal(usersOf(await open(), 1, 2, 3, 4, 5, 6), `- ${WRITTEN} -`);
    const crashed = await open({ revision: 2 });
    assert.equal(usersOf(crashed, 2, 3, 4), "ann - -");
    crashed.note(3, by("eve"));
    await crashed.close({ appliedIndex: 3, appliedTerm: 2 });
    assert.equal(usersOf(await open(), 2, 3, 4), "ann eve -");
    assert.deepEqual(warnings, []);
  });

  it("counts only as far as the log confirms it", async () => {
    await write();
    const whole = readFileSync(path);
    const known = async (options: Partial<AuthorsOptions>): Promise<string> => {
      writeFileSync(path, whole);
      return usersOf(await open(options), 2, 3, 4, 5);
    };
    assert.equal(await known({ log: logOf(1, 2, 2, 2, 2, 4, 4) }), "ann ann - -", "other entries");
    assert.equal(await known({ log: logOf(90, 3, 4) }), WRITTEN, "released within the same term");
    assert.equal(await known({ log: logOf(90, 4, 4) }), "- - - -", "released, and of a later term");
    assert.equal(await known({ log: logOf(5, 3) }), WRITTEN, "the log lacks the last entry");
    assert.equal(await known({ identity: { clusterId: 7n, idSeed: 2n } }), "- - - -");
    assert.equal(await known({ identity: { clusterId: 1n, idSeed: 7n } }), "- - - -");
    assert.equal(warnings.length, 4);
  });

  it("does not come back when the log of an older copy reaches the same term with other entries", async () => {
    await write();
    assert.equal(usersOf(await open({ log: logOf(1, 1, 1), revision: 1 }), 2), "-");
    assert.equal(usersOf(await open(), 2, 3, 4, 5), "- - - -");
  });

  it("keeps its format", async () => {
    const stored = [
      "51415554484f5231 0000000000000001 0000000000000002",
      "12219214 00000034 4008000000000000 4000000000000000 00000000 00000008",
      "5b2231616e6e225d 4008000000000000 0002 0000",
      "402d75f9 0000003f 4010000000000000 4008000000000000 00000000 00000007",
      "5b2233c3a9225d 4008000000000000 0002 0000 4010000000000000 0001 0001",
    ]
      .join("")
      .replaceAll(" ", "");
    const revoker = { user: "é", cause: ChangeCause.leaseRevoked };
    const authors = await open();
    for (const revision of [2, 3]) authors.note(revision, by("ann"));
    await authors.close({ appliedIndex: 3, appliedTerm: 2 });
    authors.note(4, revoker);
    await authors.close({ appliedIndex: 4, appliedTerm: 3 });
    assert.equal(readFileSync(path, "hex"), stored);
    const read = await open();
    assert.deepEqual(
      [2, 3, 4].map((at) => read.find(at)),
      [by("ann"), by("ann"), revoker],
    );
  });

  it("warns if the file cannot be read", async () => {
    mkdirSync(path);
    assert.equal(usersOf(await open(), 2), "-");
    assert.equal(warnings.length, 1);
  });

  it("outlasts a restart and an election on a full disk", async () => {
    await write();
    const authors = await open({ space: { fits: () => false } });
    await authors.close({ appliedIndex: 89, appliedTerm: 4 });
    assert.equal(usersOf(await open({ log: logOf(90, 4, 4) }), 2, 3, 4, 5), WRITTEN);
  });

  it("is rewritten only if that leaves the store its room", async () => {
    const authors = await open({ space: { fits: (bytes) => bytes < 10_000 } });
    for (let at = 1; at <= 1_000; at++) authors.note(at, by(at % 2 === 0 ? "ann" : "bob"));
    await authors.close({ appliedIndex: 2, appliedTerm: 2 });
    assert.equal(existsSync(path), false);
  });

  it("names no other user, wherever the file is cut or a bit is flipped, and goes on after the damage", async () => {
    await write();
    const whole = readFileSync(path);
    const outcomes = new Set<string>();
    for (let at = 0; at < whole.length; at++) {
      const flipped = whole.map((byte, position) =>
        position === at ? byte ^ (1 << (at % 8)) : byte,
      );
      for (const bytes of [whole.subarray(0, at), flipped]) {
        writeFileSync(path, bytes);
        outcomes.add(usersOf(await open(), 2, 3, 4, 5));
      }
    }
    assert.deepEqual([...outcomes], ["- - - -", "ann - - -", "ann ann - -", "ann ann bob -"]);
    const authors = await open();
    authors.note(6, by("eve"));
    await authors.close({ appliedIndex: 5, appliedTerm: 3 });
    assert.equal(usersOf(await open(), 2, 3, 4, 5, 6), "ann ann bob - eve");
  });

  it("is ignored if a frame has a valid checksum and makes no sense", async () => {
    const authors = await open();
    authors.note(2, by("ann"));
    await authors.close({ appliedIndex: 2, appliedTerm: 2 });
    const whole = readFileSync(path);
    for (const [offset, value] of [
      [24, 9],
      [28, 3],
      [28, 2 ** 31],
      [32, 0x5b315d20],
    ] as const) {
      const bytes = Buffer.from(whole);
      const frame = bytes.subarray(24);
      frame.writeUInt32BE(value, offset);
      frame.writeUInt32BE(crc32(frame.subarray(4)));
      writeFileSync(path, bytes);
      assert.equal(usersOf(await open(), 2), "-");
    }
  });

  it("knows nothing about revisions that were skipped, and starts over if one is repeated", async () => {
    const authors = await open();
    for (const revision of [2, 3, 2 ** 40]) authors.note(revision, by("ann"));
    authors.note(2 ** 40 + 1, null);
    authors.note(2 ** 40 + 2, by("ann"));
    assert.equal(usersOf(authors, 3, 4, 2 ** 40, 2 ** 40 + 1, 2 ** 40 + 2), "ann - ann - ann");
    authors.note(3, by("bob"));
    assert.equal(usersOf(authors, 2, 3, 2 ** 40), "- bob -");
  });

  it("stays in memory while the disk is full or fails, and is saved later", async () => {
    path = join(folder, "missing", "authors");
    let isFull = false;
    const authors = await open({ space: { fits: () => !isFull } });
    for (const revision of [2, 3]) {
      authors.note(revision, by("ann"));
      await authors.close({ appliedIndex: revision, appliedTerm: 2 });
    }
    assert.deepEqual([warnings.length, usersOf(authors, 2, 3)], [1, "ann ann"]);
    mkdirSync(join(folder, "missing"));
    isFull = true;
    await authors.close({ appliedIndex: 3, appliedTerm: 2 });
    assert.equal(existsSync(path), false);
    isFull = false;
    await authors.close({ appliedIndex: 3, appliedTerm: 2 });
    assert.equal(usersOf(await open(), 2, 3), "ann ann");
  });

  it("is saved when the store is flushed, without waiting for the next tick", async () => {
    const authors = await open();
    const applied = { appliedIndex: 2, appliedTerm: 2 };
    authors.note(2, by("ann"));
    authors.sync(applied);
    // For the same entry, closing only waits, and saves nothing itself.
    authors.note(3, by("bob"));
    await authors.close(applied);
    assert.equal(usersOf(await open(), 2, 3), "ann -");
  });

  it("drops what a compaction has removed, and keeps the author of an old version", async () => {
    const authors = await open();
    const applied = { appliedIndex: 2, appliedTerm: 2 };
    authors.note(2, by("gone"));
    authors.note(3, by("old"));
    for (let at = 4; at <= 300_000; at++) authors.note(at, by(at % 2 === 0 ? "ann" : "bob"));
    authors.tick({ ...applied, store: storeWith(299_999, 3, 1_001) });
    authors.note(300_001, by("new"));
    await authors.close({ ...applied, appliedIndex: 3 });
    for (const each of [authors, await open()]) {
      const users = usersOf(each, 2, 3, 1_000, 1_001, 299_998, 299_999, 300_000, 300_001);
      assert.equal(users, "- old - bob - bob ann new");
    }
    assert.ok(readFileSync(path).length < 200);
  });

  it("finds room for new users once the versions of earlier ones are compacted", async () => {
    const authors = await open();
    const applied = { appliedIndex: 2, appliedTerm: 2 };
    for (let at = 1; at <= 20_000; at++) authors.note(at, by(`u${at}`));
    assert.equal(usersOf(authors, 16_384, 16_385), "u16384 -");
    for (let tick = 0; tick < 30; tick++) authors.tick({ ...applied, store: storeWith(20_000, 7) });
    await authors.close(applied);
    authors.note(20_001, by("new"));
    assert.equal(usersOf(authors, 7, 8, 20_001), "u7 - new");
  });
});

describe("the spans of authors", () => {
  it("take next to no memory for one user, and a bounded amount for many", () => {
    const spans = new AuthorSpans();
    const [ann, bob] = [by("ann"), by("bob")];
    for (let at = 1; at <= 200_000; at++) spans.add(at, ann);
    assert.deepEqual([spans.count, usersOf(spans, 1, 65_536, 200_000)], [4, "ann ann ann"]);
    const end = 200_000 + SPANS_MAX + 10;
    for (let at = 200_001; at <= end; at++) spans.add(at, at % 2 === 0 ? ann : bob);
    assert.equal(spans.bytesFrom(0).buffer.byteLength, SPANS_MAX * SPAN_BYTES);
    assert.equal(usersOf(spans, 200_001, end - 1, end), "bob - -");
  });
});

describe("the stretches that are kept", () => {
  it("are those of the versions that the store has, within the limits", async () => {
    const fixture = await MachineFixture.open();
    const { store } = fixture.machine;
    // The revisions 2 to 9.
    for (const key of ["once", "twice", "twice", "deleted"]) fixture.put(key);
    fixture.deleteRange("deleted");
    for (const key of ["later", "once more", "later"]) fixture.put(key);
    for (const reply of fixture.replies.values()) if (reply.kind === "op") reply.pin?.release();
    const stretches = { count: 10, endOf: (position: number) => position };
    const find = (recentMin: number, recentMax: number, oldMax: number): Promise<unknown> =>
      findKept(store, stretches, { recentMin, recentMax, oldMax });
    assert.equal(await find(1, 99, 99), null);
    assert.deepEqual(await find(1, 2, 99), { recentFrom: 8, old: [2, 4, 7] });
    const reply = fixture.compact(8);
    assert.deepEqual(await find(1, 99, 99), { recentFrom: 8, old: [2, 4, 7] });
    if (reply.kind === "compaction") await reply.physical;
    assert.deepEqual(await find(1, 99, 99), { recentFrom: 8, old: [2, 4, 7] });
    assert.deepEqual(await find(1, 99, 2), { recentFrom: 8, old: [4, 7] });
    assert.deepEqual(await find(5, 99, 99), { recentFrom: 5, old: [2, 4] });
    await fixture.machine.close();
    assert.equal(await find(1, 99, 99), null);
  });
});
