/**
 * V8's garbage collector on demand. The flag `--expose-gc` provides it too, but with that flag V8 rejects the compiled code
 * that Node ships for its own modules, and every start takes a third longer.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Higher than the number of threads that collect garbage in any process. See `exposeCollector`. */
const ATTEMPTS = 100;

type Collect = (options?: NodeJS.GCOptions) => void;

let collect: Collect | null = null;

/** Collects all garbage of this thread, and returns the pages to the system. Blocks the thread. */
export function collectGarbage(): void {
  collect ??= exposeCollector();
  // The only flavor that also empties V8's pool of free pages.
  collect({ type: "major", execution: "sync", flavor: "last-resort" });
}

/** Collects once, and lets the heap grow halfway to its maximum before an allocation has to wait for a collection again. */
export function postponeCollections(): void {
  collect ??= exposeCollector();
  // A collection sets the heap size at which the next one is due. V8 caps this huge growth, and 0 restores its default.
  setFlagsFromString("--heap-growing-percent=100000");
  collect();
  setFlagsFromString("--heap-growing-percent=0");
}

/**
 * Returns V8's `gc` function. Only contexts that are created while `--expose-gc` is set have the function. All threads share that
 * flag, so another thread may clear it too early, and this one must try again. Each thread clears the flag only once, which
 * bounds the attempts.
 */
function exposeCollector(): Collect {
  let found: Collect | undefined;
  for (let left = ATTEMPTS; found === undefined && left > 0; left--) {
    setFlagsFromString("--expose-gc");
    found = runInNewContext("globalThis.gc") as Collect | undefined;
  }
  setFlagsFromString("--no-expose-gc");
  // A later V8 may ignore flags once it runs. It then collects only on its own schedule.
  return found ?? ((): void => {});
}
