/** Compares the state machine with a reference model, with crashes, and with itself under other conditions. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";

import type { CommandKind } from "../../../../src/api/gen/command.ts";
import type { RangeRequest } from "../../../../src/api/gen/kv.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { toRangeEnd } from "../../../../src/state-machine/range-end.ts";
import type { StateMachine } from "../../../../src/state-machine/state-machine.ts";
import type { OpReply, Reply } from "../../../../src/state-machine/reply.ts";
import { plainQuery } from "../../../../src/mvcc/range.ts";
import type { Version } from "../../../../src/mvcc/version.ts";
import { toKey } from "../../../../src/base/bytes.ts";
import { deadline } from "../../../support/deadline.ts";
import { entryData, MachineFixture, showRecord } from "../../../support/fixtures/state-machine.ts";
import { anyCommand } from "../../../support/fixtures/commands.ts";
import { NaiveMachine, type Shown } from "./naive-machine.ts";
import { runs } from "../../../support/runs.ts";
import { SEED } from "../../../support/seed.ts";
import { rangeAt } from "../../../support/fixtures/mvcc.ts";

type Step =
  | { readonly kind: "command"; readonly command: CommandKind; readonly waits: boolean }
  | { readonly kind: "iterations"; readonly count: number }
  /** Writes everything that was applied to the store. A crash may still lose it. */
  | { readonly kind: "drain" }
  | { readonly kind: "flush" }
  /** Loses the newest `lost` batches, and applies the log again from the last stored entry on. */
  | { readonly kind: "crash"; readonly lost: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      kind: fc.constant("command" as const),
      command: anyCommand,
      waits: fc.boolean(),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("iterations" as const),
      count: fc.integer({ min: 1, max: 6 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom("drain" as const, "flush" as const) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("crash" as const),
      lost: fc.integer({ min: 0, max: 20 }),
    }),
  },
);

/** A state machine with its log, and the reference model with the same entries. */
class Run {
  #fixture: MachineFixture;
  readonly #naive = new NaiveMachine();
  readonly #log: Uint8Array[] = [];
  readonly #waiting: Set<number>;

  static async begin(): Promise<Run> {
    const waiting = new Set<number>();
    return new Run(await MachineFixture.open({ waits: (index) => waiting.has(index) }), waiting);
  }

  private constructor(fixture: MachineFixture, waiting: Set<number>) {
    this.#fixture = fixture;
    this.#waiting = waiting;
  }

  async run(of: Step): Promise<void> {
    switch (of.kind) {
      case "command":
        return await this.#command(of.command, of.waits);
      case "iterations":
        return await this.#fixture.iterations(of.count);
      case "drain":
        return await this.#fixture.machine.buffer.drain();
      case "flush": {
        const { buffer } = this.#fixture.machine;
        await buffer.flush();
        return;
      }
      case "crash":
        return await this.#crash(of.lost);
    }
  }

  async #command(kind: CommandKind, waits: boolean): Promise<void> {
    const index = this.#fixture.nextIndex;
    if (waits) this.#waiting.add(index);
    const data = entryData(index, kind);
    this.#log.push(data);
    const before = this.#fixture.machine.store.revision;
    this.#fixture.applyData(data);
    const expected = this.#naive.apply(kind);
    const { revision } = this.#fixture.machine.store;
    assert.equal(revision, this.#naive.kv.revision);
    assert.ok(revision - before <= 1, "an entry makes one revision at most");
    if (revision > before) assert.equal(this.#fixture.changes.get(revision)?.[0]?.main, revision);
    const reply = this.#fixture.replies.get(index);
    assert.equal(reply !== undefined, waits);
    if (reply !== undefined) {
      assert.deepEqual(await showReply(this.#fixture, reply), expected);
      if (reply.kind === "op") reply.pin?.release();
    }
  }

  async #crash(lost: number): Promise<void> {
    this.#waiting.clear();
    const waits = (index: number): boolean => this.#waiting.has(index);
    this.#fixture = await this.#fixture.crashed(lost, { waits });
    const { machine } = this.#fixture;
    for (let index = machine.appliedIndex; index < this.#log.length; index++) {
      this.#fixture.applyData(this.#log[index] ?? new Uint8Array());
    }
    await this.check();
  }

  /** Returns the whole state, including its hash. */
  async check(): Promise<void> {
    const { machine, fatal } = this.#fixture;
    const naive = this.#naive;
    assert.deepEqual(fatal, []);
    assert.equal(machine.appliedIndex, this.#log.length);
    assert.equal(machine.store.revision, naive.kv.revision);
    assert.equal(machine.store.compactRevision, naive.kv.compactRevision);
    assert.equal(machine.versions.cluster, naive.clusterVersion);
    assert.deepEqual(machine.versions.downgrade, naive.downgrade);
    const ids = [...naive.leases.keys()].toSorted((a, b) => (a < b ? -1 : 1));
    assert.deepEqual(machine.lessor.list(), ids);
    for (const [id, ttl] of naive.leases) {
      assert.deepEqual(machine.lessor.keysOf(id), naive.keysOf(id), `keys of lease ${id}`);
      assert.equal(machine.lessor.timeToLive(id, 0)?.grantedTtl, ttl);
    }
    assert.deepEqual(
      machine.alarms
        .list()
        .map((of) => `${of.alarm}/${of.memberId}`)
        .toSorted(),
      [...naive.alarms].toSorted(),
    );
    assert.deepEqual(
      machine.members
        .list()
        .map(({ id, isLearner, peerUrls, name }) => [id, { isLearner, peerUrls, name }]),
      [...naive.members].toSorted(([a], [b]) => (a < b ? -1 : 1)),
    );
    assert.deepEqual(machine.members.removed, naive.removed);
    assert.equal(await this.#fixture.hash(), naive.kv.hash(naive.kv.revision));
  }

  async finish(): Promise<void> {
    await this.check();
    await this.#fixture.iterations(20);
    await this.check();
    await this.#fixture.machine.close();
  }
}

async function showReply(fixture: MachineFixture, reply: Reply): Promise<Shown> {
  const { revision } = reply;
  switch (reply.kind) {
    case "error":
      return { kind: "error", error: reply.error.text, revision };
    case "op":
      return { kind: "op", op: await showOp(fixture, reply.op), revision };
    case "compaction":
      return { kind: "compaction", revision };
    case "alarm":
      return {
        kind: "alarm",
        alarms: reply.alarms.map((of) => `${of.alarm}/${of.memberId}`),
        revision,
      };
    default:
      return reply;
  }
}

async function showOp(fixture: MachineFixture, op: OpReply): Promise<Shown> {
  const { kind, revision } = op;
  switch (op.kind) {
    case "put":
      return { kind, revision, previous: await showVersion(fixture, op.previous) };
    case "deleteRange": {
      const previous = await Promise.all(op.previous.map((of) => showVersion(fixture, of)));
      return { kind, revision, deleted: op.deleted, previous };
    }
    case "range": {
      const { store } = fixture.machine;
      const rows = await rangeAt(store, queryOf(op.request), op.position);
      return { kind, revision, rows: rows.rows.map(showRecord) };
    }
    case "txn": {
      const responses = await Promise.all(op.responses.map((of) => showOp(fixture, of)));
      return { kind, revision, succeeded: op.succeeded, responses };
    }
  }
}

function queryOf(request: RangeRequest): ReturnType<typeof plainQuery> {
  return plainQuery(toKey(request.key), toRangeEnd(request.rangeEnd));
}

async function showVersion(
  fixture: MachineFixture,
  version: Version | null,
): Promise<string | null> {
  if (version === null) return null;
  const [record] = await fixture.machine.store.records([version]);
  return record === undefined ? "missing" : showRecord(record);
}

function digest(machine: StateMachine, bucket: Bucket): readonly number[] {
  const { count, bytes, low, high } = machine.buffer.totals(bucket);
  return [count, bytes, low, high];
}

describe("StateMachine", () => {
  it("has the same replies and state as the reference model, with crashes that lose unflushed data", async () => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 60, size: "max" }), async (steps) => {
        const run = await Run.begin();
        for (const each of steps) await run.run(each);
        await run.finish();
      }),
      {
        numRuns: Number(process.env["RUNS"] ?? runs(300)),
        seed: SEED,
      },
    );
  });

  it("comes to the same state with any cache size, speed of compaction and waiting clients", async () => {
    const logs = fc.array(anyCommand, { minLength: 1, maxLength: 50, size: "max" });
    await fc.assert(
      fc.property(logs, fc.array(fc.boolean(), { minLength: 1 }), async (log, idle) => {
        const one = await MachineFixture.open({ waits: () => true });
        const other = await MachineFixture.open({
          waits: () => false,
          cacheBytes: 0,
          compactionRows: 1,
        });
        for (const [at, kind] of log.entries()) {
          const index = one.applyData(entryData(at + 1, kind));
          other.applyData(entryData(at + 1, kind));
          const reply = one.replies.get(index);
          if (reply?.kind === "op") reply.pin?.release();
          if (idle[at % idle.length] === true) await other.iterations(1);
        }
        assert.equal(other.replies.size, 0);
        assert.equal(await one.hash(), await other.hash());
        for (const each of [one, other]) {
          for (const inTime = deadline(); each.machine.store.isCompacting; inTime())
            await each.iterations(1);
          await each.machine.buffer.drain();
        }
        const [left, right] = [one, other].map(({ machine }) => ({
          revision: machine.store.revision,
          totals: Object.values(Bucket).map((bucket) => digest(machine, bucket)),
        }));
        assert.deepEqual(left, right);
        assert.deepEqual(await one.live(), await other.live());
        await one.machine.close();
        await other.machine.close();
      }),
      {
        numRuns: Number(process.env["RUNS"] ?? runs(150)),
        seed: SEED,
      },
    );
  });
});
