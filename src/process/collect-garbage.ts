/**
 * Runs V8's garbage collector on demand, for example to give memory back to the system. Starting Node with `--expose-gc` would
 * allow that too. But with that flag, V8 rejects the compiled code that Node ships for its own modules, and every start takes a
 * third longer. So the flag is set only for a moment, while the process runs.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Higher than the number of threads that collect garbage in any process. See `exposeCollector`. */
const EXPOSE_ATTEMPTS_MAX = 100;

type Collect = (options?: NodeJS.GCOptions) => void;

let collect: Collect | null = null;

/** Collects all garbage of this thread, and returns the pages to the system. Blocks the thread. */
export function collectGarbage(): void {
  collect ??= exposeCollector();
  // The only flavor that also empties V8's pool of free pages.
  collect({ type: "major", execution: "sync", flavor: "last-resort" });
}

/**
 * Collects once, and raises the heap size at which the next collection is due, to halfway between the current and the maximum
 * size. A process calls this when it exits, because an allocation that has to wait for a collection can then deadlock Node.
 */
export function postponeCollections(): void {
  collect ??= exposeCollector();
  // Each collection computes the next limit from this percentage. V8 caps the result at the halfway point, so any huge value will
  // do. The value 0 restores V8's default.
  setFlagsFromString("--heap-growing-percent=100000");
  collect();
  setFlagsFromString("--heap-growing-percent=0");
}

/**
 * Returns V8's `gc` function, by setting `--expose-gc`, creating a context, which then has the function, and clearing the flag.
 *
 * All threads share the flag. If another thread clears it before the context is created, this thread must try again. Each thread
 * clears the flag only once, so the number of threads bounds the attempts.
 */
function exposeCollector(): Collect {
  let found: Collect | undefined;
  for (let left = EXPOSE_ATTEMPTS_MAX; found === undefined && left > 0; left--) {
    setFlagsFromString("--expose-gc");
    found = runInNewContext("globalThis.gc") as Collect | undefined;
  }
  setFlagsFromString("--no-expose-gc");
  // A future V8 may ignore flags that are set at run time. It would then collect only on its own schedule.
  return found ?? ((): void => {});
}
