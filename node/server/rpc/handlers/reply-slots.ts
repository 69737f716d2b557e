/**
 * Limits how many calls are in progress whose replies grow with the state, or come from the leader. The others wait with only
 * their requests in memory, and their clients take turns.
 *
 * Each method has its own slots, so that a report never waits for a call that needs the leader. Within a method, so do replies
 * of fixed size, short lists, and long lists, since only the last may wait for the account `responses`.
 */
import { SLOTS_BYTES } from "../../../../src/api/memory-budgets.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import { type ServerCall, Status } from "../../../../src/grpc/service.ts";
import { failWith } from "../../../replica/consensus/fail.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { CallContext } from "../context.ts";

/** What a call counts at least, so that at most 128 are in progress. */
export const SLOT_BYTES: number = SLOTS_BYTES / 128;

interface Task {
  readonly call: ServerCall;
  readonly answer: () => void | Promise<void>;
  readonly replyBytes: () => number;
}

/**
 * Runs `answer`, which must answer the call or throw, once the call has a slot. `replyBytes` estimates the memory of the reply,
 * and by default lets four calls run at a time. It is 0 for a reply of fixed size, which waits for nothing but its slot.
 */
export function answerInSlot(
  context: CallContext,
  call: ServerCall,
  answer: Task["answer"],
  replyBytes: Task["replyBytes"] = () => SLOTS_BYTES / 4,
): void {
  const bytes = replyBytes();
  const length = bytes > SLOT_BYTES ? "long" : "short";
  const kind = bytes === 0 ? call.path : `${call.path} ${length}`;
  admit(context.memory.replySlots.of(kind), { call, answer, replyBytes });
}

function admit(slots: MemoryAccount, task: Task): void {
  if (slots.freeBytes > 0 && slots.waitingCount === 0) begin(slots, task);
  else slots.wait({ caller: task.call, resume: () => begin(slots, task) });
}

function begin(slots: MemoryAccount, task: Task): void {
  const { call } = task;
  // The state may have grown while the call waited.
  const bytes = task.replyBytes();
  // A connection counts a call whose caller has left until the service has ended it too.
  if (call.ended) return call.end(Status.cancelled, "");
  call.pull({
    pace: bytes > 0 ? "connection" : null,
    produce: () => void run(slots, task, bytes),
    onWaited: () => admit(slots, task),
  });
}

async function run(slots: MemoryAccount, { call, answer }: Task, bytes: number): Promise<void> {
  const countedBytes = Math.max(bytes, SLOT_BYTES);
  slots.add(countedBytes);
  try {
    if (bytes > 0) await systemScheduler.turn(call);
    await answer();
  } catch (error) {
    failWith(call, error);
  }
  slots.add(-countedBytes);
}
