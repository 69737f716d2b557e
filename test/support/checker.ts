/** What real members must satisfy after any run: they are alive, they have what they have acknowledged, and they agree. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Fields } from "./client.ts";
import type { Member } from "./cluster.ts";
import { Ledger } from "./ledger.ts";
import { ask, revisionOf } from "./members.ts";

/** A member gets this long to answer after the end of a fault. */
const PATIENCE_MS = 60_000;
/** The larger value goes to a value file. */
const VALUE_BYTES = [200, 2_000];

export class Checker {
  readonly #members: readonly Member[];
  readonly #ledger: Ledger;

  /** The members must be voters, and need no login. Pass the `ledger` of a client that keeps one, or else call `write`. */
  constructor(members: readonly Member[], ledger = new Ledger("checked/")) {
    this.#members = members;
    this.#ledger = ledger;
  }

  /** Puts new keys, which `verify` expects from then on. */
  async write(): Promise<void> {
    const ledger = this.#ledger;
    for (const bytes of VALUE_BYTES) {
      const key = `${ledger.prefix}${ledger.keys.length}`;
      const value = Buffer.alloc(bytes, key);
      ledger.onSent(new Map([[key, value]]));
      const member = this.#members[0] ?? assert.fail("there is no member");
      const answer = await insist(member, "KV/Put", { key: Buffer.from(key), value });
      ledger.onAcknowledged(revisionOf(answer));
    }
  }

  /** Other clients may go on writing, but must not compact. */
  async verify(): Promise<void> {
    assertAlive(this.#members);
    for (const member of this.#members)
      await assertStored(this.#ledger, (name, request) => insist(member, name, request));
    if (this.#members.length > 1) await assertSameData(this.#members, insist);
    assertAlive(this.#members);
  }
}

/** Each member runs, and none of its processes has ended by itself. */
export function assertAlive(members: readonly Member[]): void {
  for (const member of members) {
    const exits = member.unexpectedExits.join(", ");
    if (member.unexpectedExits.length > 0)
      assert.fail(`${member.name} has ended by itself, with ${exits}:\n${member.logTail()}`);
    assert.ok(member.running, `${member.name} is down`);
  }
}

/** The member that `call` reaches has exactly what `ledger` has recorded. */
export async function assertStored(
  ledger: Ledger,
  call: (name: string, request: Fields) => Promise<Fields>,
): Promise<void> {
  const [from, to] = ledger.prefix === "" ? ["\0", "\0"] : [ledger.prefix, `${ledger.prefix}~`];
  const answer = await call("KV/Range", { key: Buffer.from(from), rangeEnd: Buffer.from(to) });
  const kvs = answer["kvs"] as { key: Buffer; value: Buffer }[];
  const values = new Map(kvs.map((row) => [row.key.toString(), row.value]));
  ledger.check({ values, revision: revisionOf(answer) });
}

/** The members have the same history, up to the revision that is the newest now. */
export async function assertSameData(
  members: readonly Member[],
  call: (member: Member, name: string, request: Fields) => Promise<Fields> = ask,
): Promise<void> {
  const read = (member: Member): Promise<Fields> =>
    call(member, "KV/Range", { key: Buffer.from("x") });
  const revision = revisionOf(await read(members[0] ?? assert.fail("there is no member")));
  const hashes = await Promise.all(
    members.map(async (member) => {
      await read(member);
      return (await call(member, "Maintenance/HashKV", { revision }))["hash"];
    }),
  );
  const found = members.map(({ name }, at) => `${name} has ${String(hashes[at])}`).join(", ");
  assert.equal(new Set(hashes).size, 1, `the hashes at revision ${revision} differ: ${found}`);
}

async function insist(member: Member, name: string, request: Fields): Promise<Fields> {
  for (const endMs = performance.now() + PATIENCE_MS; ; await sleep(100)) {
    try {
      return await ask(member, name, request);
    } catch (error) {
      assertAlive([member]);
      if (performance.now() > endMs) assert.fail(`${member.name} fails ${name}: ${String(error)}`);
    }
  }
}
