/**
 * Waits until another thread changes a shared value. The function also polls, so that a lost notification only delays the
 * threads.
 */
const LOOK_EVERY_MS = 250;

interface Wait {
  readonly memory: Int32Array;
  readonly slot: number;
  readonly seen: number;
  readonly resolve: () => void;
}

/** The thread's pending waits, a few at most. They share a timer, because a timer costs as much as the rest of a wait. */
const waits: Wait[] = [];
let timer: NodeJS.Timeout | null = null;

/**
 * Resolves once the number at `slot` differs from `seen`, or when a notification arrives. A notification may belong to an earlier
 * change, so the caller must check the number again.
 */
export function untilChanged(memory: Int32Array, slot: number, seen: number): Promise<void> {
  const notified = Atomics.waitAsync(memory, slot, seen);
  if (!notified.async) return Promise.resolve();
  timer ??= setTimeout(look, LOOK_EVERY_MS).unref();
  return new Promise((resolve) => {
    const wait = { memory, slot, seen, resolve };
    waits.push(wait);
    void notified.value.then(() => end(wait));
  });
}

function end(wait: Wait): void {
  const at = waits.indexOf(wait);
  if (at >= 0) waits.splice(at, 1);
  wait.resolve();
}

function look(): void {
  const changed = waits.filter(({ memory, slot, seen }) => Atomics.load(memory, slot) !== seen);
  for (const wait of changed) end(wait);
  timer = waits.length === 0 ? null : setTimeout(look, LOOK_EVERY_MS).unref();
}
