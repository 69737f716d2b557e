import assert from "node:assert/strict";
import { it } from "node:test";
import { MemberRaftStorage } from "../../../../../node/replica/consensus/raft-storage.ts";
import { BackendBuffer } from "../../../../../src/backend/buffer.ts";
import type { HardState } from "../../../../../src/raft/types.ts";
import type { StateMachine } from "../../../../../src/state-machine/state-machine.ts";
import type { Wal } from "../../../../../src/wal/wal.ts";
import { MemoryBackend } from "../../../../support/memory-backend.ts";
import { until } from "../../../../support/tools.ts";

it("the snapshot for a new member does not wait for the store's next batch", async () => {
  const never = (): void => {};
  const buffer = BackendBuffer.open(new MemoryBackend(), never);
  const machine = { buffer, membership: () => ({}) } as unknown as StateMachine;
  const wal = { term: () => 1 } as unknown as Wal;
  const storage = new MemberRaftStorage(wal, () => machine, {} as HardState, never);
  buffer.seal(7, 1);
  storage.membershipIndex = 7;
  assert.equal(storage.snapshot(), null);
  await until("the store has the change", 10_000, () => buffer.committedIndex === 7, 1);
  assert.equal(storage.snapshot()?.index, 7);
});
