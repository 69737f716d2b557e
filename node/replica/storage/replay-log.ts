/**
 * Applies log entries to a state machine without Raft. This is for work that is done before a member serves clients, such as
 * forcing a new cluster, and for offline commands such as a restore.
 */
import { assertDefined } from "../../../src/base/assert.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import type { Index } from "../../../src/raft/types.ts";
import type { Wal } from "../../../src/wal/wal.ts";
import { systemScheduler } from "../../base/runtime/scheduler.ts";

/** Limits both the entries that are read at once, and the applied data that waits to be written to the store. */
const ENTRIES_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Applies the entries up to `last`. Rejects with "corruption" if an entry is missing, and with the reason of `signal` if it is
 * aborted.
 */
export async function replayLog(
  machine: StateMachine,
  wal: Pick<Wal, "entries">,
  last: number,
  signal: AbortSignal | null,
): Promise<void> {
  while (machine.appliedIndex < last) {
    signal?.throwIfAborted();
    const from = (machine.appliedIndex + 1) as Index;
    const entries = wal.entries(from, (last + 1) as Index, ENTRIES_BYTES_MAX);
    if (entries?.[0] === undefined) {
      throw new QuorateError("corruption", `the log does not hold entry ${from}`);
    }
    for (const entry of assertDefined(entries, "there are entries"))
      await applyEntry(machine, entry);
  }
}

/**
 * Applies every entry of the log, committed or not, because an acknowledged entry may lie after the last known commit index.
 * Applies nothing if the log and the store disagree about the store's last entry, which means that a snapshot has replaced the
 * log.
 */
export async function replayWholeLog(
  machine: StateMachine,
  log: Pick<Wal, "firstIndex" | "lastIndex" | "term" | "entries">,
  signal: AbortSignal | null,
): Promise<void> {
  const applied = machine.appliedIndex as Index;
  if (applied < log.firstIndex() - 1) {
    throw new QuorateError(
      "storage",
      `the store ends at entry ${applied}, but the log starts at ${log.firstIndex()}`,
    );
  }
  if (log.term(applied) === machine.appliedTerm)
    await replayLog(machine, log, log.lastIndex(), signal);
}

/** Applies one entry. Then waits if too much applied data has not been written to the store yet. */
export async function applyEntry(
  machine: StateMachine,
  entry: Parameters<StateMachine["apply"]>[0],
): Promise<void> {
  // A large entry is applied in slices, with an iteration of the event loop between them.
  let isDone = machine.apply(entry);
  while (!isDone) {
    await systemScheduler.turn();
    isDone = machine.resume();
  }
  if (machine.buffer.memoryBytes > ENTRIES_BYTES_MAX) await machine.buffer.drain();
}
