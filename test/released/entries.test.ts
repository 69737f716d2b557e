/** The state machines of this build and of the previous release come to the same state with the same entries. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";
import * as fc from "fast-check";
import {
  authRoleGrantPermissionRequest,
  authUserAddRequest,
} from "../../src/api/gen/auth-service.ts";
import {
  command,
  type CommandKind,
  decodeCommand,
  encodeCommand,
  FollowAction,
  followChange,
} from "../../src/api/gen/command.ts";
import {
  encodeCompactionRequest,
  putRequest,
  type RequestOp,
  type TxnRequest,
} from "../../src/api/gen/kv.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import {
  ANONYMOUS_ORIGIN,
  CommandField,
  encodeCommand as encodeEntry,
  INTERNAL_ORIGIN,
  type Origin,
} from "../../src/state-machine/command.ts";
import { StateMachine } from "../../src/state-machine/state-machine.ts";
import {
  NO_RELEASED_BUILD,
  type ReleasedBuild,
  unpackReleasedBuild,
} from "../support/released-build.ts";
import { anyCommand } from "../support/fixtures/commands.ts";
import { deadline } from "../support/deadline.ts";
import { MemoryBackend } from "../support/memory-backend.ts";
import { runs } from "../support/runs.ts";
import { testScheduler } from "../support/fixtures/mvcc.ts";
import { text } from "../support/fixtures/state-machine.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";

type MachineClass = Pick<typeof StateMachine, "open">;

const [READ, WRITE, READ_WRITE] = [0, 1, 2];
const USERS = ["root", "writer", "editor"];

function grant(name: string, permType: number, key: string, end: string): CommandKind {
  const perm = { permType, key: text(key), rangeEnd: text(end) };
  return { kind: "authRoleGrantPermission", value: authRoleGrantPermissionRequest({ name, perm }) };
}

/** Each user has the role of its name. */
const SETUP: readonly CommandKind[] = [
  ...USERS.flatMap((name): CommandKind[] => [
    { kind: "authUserAdd", value: authUserAddRequest({ name }) },
    { kind: "authRoleAdd", value: { name } },
    { kind: "authUserGrantRole", value: { user: name, role: name } },
  ]),
  grant("writer", WRITE, "a", "e"),
  grant("editor", READ_WRITE, "a", "\0"),
  { kind: "authEnable", value: {} },
  { kind: "clusterVersion", value: { version: "3.7.0" } },
];

const changeOfUsers = fc.oneof(
  fc.constantFrom<CommandKind>(
    { kind: "authEnable", value: {} },
    { kind: "authDisable", value: {} },
  ),
  fc
    .tuple(fc.constantFrom(READ, WRITE), fc.constantFrom("a", "c", "d"))
    .map(([type, key]) => grant("writer", type, key, "e")),
);

const step = fc.record({
  kind: fc.oneof({ weight: 20, arbitrary: anyCommand }, changeOfUsers),
  user: fc.constantFrom(...USERS),
  /** Replaces the revision 0 of the ranges in a transaction. */
  latest: fc.constantFrom(0, -1, -2),
});

function withLatest(txn: TxnRequest, revision: number): TxnRequest {
  const convert = ({ request }: RequestOp): RequestOp => {
    if (request?.kind === "requestTxn")
      return { request: { ...request, value: withLatest(request.value, revision) } };
    if (request?.kind !== "requestRange" || request.value.revision !== 0) return { request };
    return { request: { ...request, value: { ...request.value, revision } } };
  };
  return { ...txn, success: txn.success.map(convert), failure: txn.failure.map(convert) };
}

async function open(
  machineClass: MachineClass,
  backend = new MemoryBackend(),
): Promise<StateMachine> {
  const options = {
    backend,
    clock: { now: () => 0 },
    scheduler: testScheduler,
    valueCacheBytes: 1 << 20,
    compactionBatchRevisions: 1000,
    compactionSleepMs: 0,
    onFatal: assert.ifError,
    requestPrefix: 1,
  };
  return await machineClass.open(options);
}

function apply(machine: StateMachine, kind: CommandKind | null, origin: Origin | null): void {
  const data =
    kind === null ? Buffer.alloc(0) : Buffer.from(encodeCommand(command({ ...origin, kind })));
  let isDone = machine.apply({ index: machine.appliedIndex + 1, term: 1, data });
  while (!isDone) isDone = machine.resume();
}

/** Closes the machine, and returns a digest of each bucket of its store. */
async function finish(machine: StateMachine): Promise<unknown> {
  for (const inTime = deadline(); machine.store.isCompacting; inTime()) await testScheduler.turn();
  await machine.close();
  return Object.entries(Bucket).map(([name, bucket]) => {
    const { count, bytes, low, high } = machine.buffer.totals(bucket);
    return [name, count, bytes, low, high].join(" ");
  });
}

describe("entries that this build proposes", { skip: NO_RELEASED_BUILD }, () => {
  let build: ReleasedBuild;
  let released: MachineClass;
  before(async () => {
    build = unpackReleasedBuild(PREVIOUS_RELEASE);
    const url = pathToFileURL(join(build.folder, "src/state-machine/state-machine.ts")).href;
    released = ((await import(url)) as { StateMachine: MachineClass }).StateMachine;
  });
  after(() => build.remove());

  it("have the same effect in the previous release", async () => {
    const property = fc.property(fc.array(step, { maxLength: 60, size: "max" }), async (steps) => {
      const [current, previous] = await Promise.all([open(StateMachine), open(released)]);
      for (const machine of [current, previous])
        for (const kind of SETUP) apply(machine, kind, INTERNAL_ORIGIN);
      for (const { kind, user, latest } of steps) {
        const request: CommandKind =
          kind.kind === "txn" ? { ...kind, value: withLatest(kind.value, latest) } : kind;
        const { enabled, revision } = current.auth;
        const caller = enabled ? { user, authRevision: revision, own: false } : null;
        const origin = ["put", "deleteRange", "txn"].includes(kind.kind) ? caller : INTERNAL_ORIGIN;
        for (const machine of [current, previous]) apply(machine, request, origin);
      }
      assert.deepEqual(await finish(previous), await finish(current));
    });
    await fc.assert(property, { numRuns: runs(200) });
  });

  it("have the same effect in the previous release if they name a caller", async () => {
    const origin = { ...ANONYMOUS_ORIGIN, caller: { user: "admin", address: "10.0.0.1" } };
    const compaction = encodeCompactionRequest({ revision: 3, physical: false });
    const data = encodeEntry(1, 1, CommandField.compaction, compaction, origin);
    assert.deepEqual(decodeCommand(data).caller, origin.caller);
    const compactWith = async (machineClass: MachineClass): Promise<unknown> => {
      const machine = await open(machineClass);
      const put: CommandKind = { kind: "put", value: putRequest({ key: text("a") }) };
      for (const kind of [put, put]) apply(machine, kind, null);
      assert.ok(machine.apply({ index: machine.appliedIndex + 1, term: 1, data }));
      assert.equal(machine.store.compactRevision, 3);
      return await finish(machine);
    };
    assert.deepEqual(await compactWith(released), await compactWith(StateMachine));
  });

  it("leave a store after a promotion from which the previous release continues", async () => {
    const put = (key: string): CommandKind => ({
      kind: "put",
      value: putRequest({ key: text(key) }),
    });
    const promotion: CommandKind = { kind: "promotion", value: { bumpRevision: 1000 } };
    const begin: CommandKind = {
      kind: "follow",
      value: followChange({ action: FollowAction.begin }),
    };
    const continueWith = async (next: MachineClass): Promise<unknown> => {
      const backend = new MemoryBackend();
      const current = await open(StateMachine, backend);
      for (const kind of [put("a"), put("a"), begin, promotion])
        apply(current, kind, INTERNAL_ORIGIN);
      await finish(current);
      const machine = await open(next, backend.crash(0));
      apply(machine, put("b"), null);
      apply(machine, { kind: "compaction", value: { revision: 1004, physical: false } }, null);
      assert.deepEqual([machine.store.revision, machine.store.compactRevision], [1004, 1004]);
      return await finish(machine);
    };
    assert.deepEqual(await continueWith(released), await continueWith(StateMachine));
  });
});
