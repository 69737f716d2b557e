import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AuthorSearch } from "../../../../node/recorder/change-author.ts";
import { command, type CommandKind, encodeCommand } from "../../../../src/api/gen/command.ts";
import { ChangeCause } from "../../../../src/api/gen/history.ts";
import {
  CompareTarget,
  compare,
  deleteRangeRequest,
  putRequest,
  txnRequest,
} from "../../../../src/api/gen/kv.ts";
import { decodeKeyValue, type KeyValue } from "../../../../src/api/gen/mvcc.ts";
import { Prng } from "../../../../src/base/prng.ts";
import type { Entry, Index } from "../../../../src/raft/types.ts";
import { MachineFixture } from "../../src/state-machine/fixture.ts";

const bytes = (text: string): Buffer => Buffer.from(text);

const put = (key: string, value: string, lease = 0n): CommandKind => ({
  kind: "put",
  value: putRequest({ key: bytes(key), value: bytes(value), lease }),
});

const del = (key: string, end = ""): CommandKind => ({
  kind: "deleteRange",
  value: deleteRangeRequest({ key: bytes(key), rangeEnd: bytes(end) }),
});

function create(key: string, value: string): CommandKind {
  const missing = compare({ key: bytes(key), target: CompareTarget.create });
  const write = putRequest({ key: bytes(key), value: bytes(value) });
  const success = [{ request: { kind: "requestPut", value: write } } as const];
  return { kind: "txn", value: txnRequest({ compare: [missing], success }) };
}

/** Applies the entries, and returns each change with its real user and with the author that a search finds. */
async function search(log: readonly (readonly [user: string, CommandKind])[], firstIndex = 1) {
  const fixture = await MachineFixture.open();
  const { store } = fixture.machine;
  const entries: Entry[] = [];
  const made: { readonly kv: KeyValue; readonly user: string }[] = [];
  for (const [user, kind] of log) {
    const data = Buffer.from(encodeCommand(command({ user, own: user === "", kind })));
    const next = store.revision + 1;
    entries.push({ index: fixture.applyData(data), data } as unknown as Entry);
    for (const { record } of fixture.changes.get(next) ?? [])
      made.push({ kv: decodeKeyValue(Buffer.from(record)), user });
  }
  const read = (from: number, end: number) => entries.slice(from - 1, Math.min(end, from + 5) - 1);
  const wal = {
    isResetting: false,
    firstIndex: () => firstIndex as Index,
    lastIndex: () => entries.length as Index,
    entriesNow: (from: number, end: number) => (from % 2 === 0 ? read(from, end) : []),
    load: async (from: number, end: number) => read(from, end),
  };
  const to = { index: entries.length, revision: store.revision };
  const found = made.map(async ({ kv, user }) => ({
    user,
    author: await new AuthorSearch(wal).find({ kv }, { index: 0, revision: 1 }, to),
  }));
  return await Promise.all(found);
}

async function users(...log: Parameters<typeof search>): Promise<unknown> {
  return (await search(...log)).map(({ author }) => author?.user ?? null);
}

describe("the author of a change", () => {
  it("is exact where every entry has written, even with equal values", async () => {
    const log = ["ann", "bob", "ann"].map((user) => [user, put("k", "v")] as const);
    assert.deepEqual(await users(log), ["ann", "bob", "ann"]);
    assert.deepEqual(await users(log, 2), [null, null, null], "a part of the log is gone");
  });

  it("is the winner of a race only if the value tells it from the loser", async () => {
    const race = (value: string) =>
      users([
        ["ann", create("k", "ann")],
        ["bob", create("k", value)],
      ]);
    assert.deepEqual(await race("bob"), ["ann"]);
    assert.deepEqual(await race("ann"), [null]);
  });

  it("tells why a key was deleted", async () => {
    const causes = async (user: string, end: CommandKind): Promise<unknown> => {
      const grant = { kind: "leaseGrant", value: { id: 7n, ttl: 60 } } as const;
      const log = [["ann", grant] as const, ["ann", put("k", "", 7n)] as const];
      return (await search([...log, [user, end]])).at(-1)?.author?.cause;
    };
    const revoke = { kind: "leaseRevoke", value: { id: 7n } } as const;
    assert.equal(await causes("bob", del("k")), ChangeCause.request);
    assert.equal(await causes("bob", del("a", "\0")), ChangeCause.rangeDelete);
    assert.equal(await causes("bob", revoke), ChangeCause.leaseRevoked);
    assert.equal(await causes("", revoke), ChangeCause.leaseExpired);
  });

  it("is a user without a cause if that user has tried two ways", async () => {
    const log = [put("k", ""), del("k"), del("a", "z")].map((kind) => ["bob", kind] as const);
    assert.deepEqual((await search(log))[1]?.author, { user: "bob", cause: ChangeCause.unknown });
  });

  it("is never another user, whichever entries fail", async () => {
    const random = new Prng(31);
    const pick = <Item>(items: readonly Item[]): Item =>
      items[random.between(0, items.length)] as Item;
    let known = 0;
    for (let round = 0; round < 60; round++) {
      const log = Array.from({ length: 14 }, () => {
        const [key, value] = [pick(["a", "b", "c"]), pick(["1", "2"])];
        const kinds = [put(key, value), put(key, value, 9n), create(key, value)];
        const kind = pick([...kinds, del(key), del("a", key)]);
        return [pick(["ann", "bob"]), kind] as const;
      });
      for (const { user, author } of await search(log)) {
        assert.equal(author?.user ?? user, user);
        known += Number(author !== null);
      }
    }
    assert.ok(known > 100, `${known} authors are known`);
  });
});
