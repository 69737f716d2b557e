/**
 * Waits until another thread changes a shared value. The function also polls, because on a busy machine the promise of
 * `Atomics.waitAsync` can stay pending although the other thread has notified. Such a lost notification then only causes a delay.
 */
const POLL_EVERY_MS = 250;

interface Wait {
  readonly memory: Int32Array;
  readonly slot: number;
  readonly oldValue: number;
  readonly resolve: () => void;
}

/** The thread's pending waits, a few at most. They share a timer, because a timer costs as much as the rest of a wait. */
const waits: Wait[] = [];
let timer: NodeJS.Timeout | null = null;

/**
 * Resolves once the number at `slot` differs from `oldValue`, or when a notification arrives. A notification may belong to an
 * earlier change, so the caller must check the number again.
 */
export function untilChanged(memory: Int32Array, slot: number, oldValue: number): Promise<void> {
  const notified = Atomics.waitAsync(memory, slot, oldValue);
  if (!notified.async) return Promise.resolve();
  timer ??= setTimeout(pollWaits, POLL_EVERY_MS).unref();
  return new Promise((resolve) => {
    const wait = { memory, slot, oldValue, resolve };
    waits.push(wait);
    void notified.value.then(() => endWait(wait));
  });
}

function endWait(wait: Wait): void {
  const at = waits.indexOf(wait);
  if (at >= 0) waits.splice(at, 1);
  wait.resolve();
}

function pollWaits(): void {
  const changed = waits.filter(
    ({ memory, slot, oldValue }) => Atomics.load(memory, slot) !== oldValue,
  );
  for (const wait of changed) endWait(wait);
  timer = waits.length === 0 ? null : setTimeout(pollWaits, POLL_EVERY_MS).unref();
}
