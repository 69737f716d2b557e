/** The flags of Node with which a member runs. The standalone program has them built in. */

/**
 * The flags that tune V8's garbage collector.
 * - `max-semi-space-size`: by default, the young generation would grow to 134 MB, most of it unused. More than 8 MiB for a
 *   semispace does not increase throughput.
 * - `initial-old-space-size`: V8 counts new buffers toward the limit of the old generation, even those that the next minor
 *   collection frees. With a limit close to a small heap, every few megabytes of values would start a full collection, which took
 *   a third of the processor time.
 * - `heap-growing-percent`: by default, the heap may grow to four times its live size, and its garbage holds as much again in
 *   buffers.
 * - `no-memory-reducer-for-small-heaps`: V8's own attempt to shrink a small heap, eight seconds after the start, would discard
 *   the code that was just optimized.
 * - `no-parallel-scavenge`: few young objects survive, so one thread collects them faster than four that wait for a processor.
 * - `no-allocation-site-pretenuring`: the first objects of a literal may all survive one minor collection, for example in a batch
 *   that waits for the disk. V8 would then allocate all later ones in the old generation. There they keep their buffers until a
 *   full collection, which would then run every second.
 */
export const V8_FLAGS: readonly string[] = [
  "--max-semi-space-size=8",
  "--initial-old-space-size=64",
  "--heap-growing-percent=110",
  "--no-memory-reducer-for-small-heaps",
  "--no-parallel-scavenge",
  "--no-allocation-site-pretenuring",
];
export const NO_WARNINGS = "--disable-warning=ExperimentalWarning";

/**
 * Takes back `V8_FLAGS` if the process was started with them, although the sizes of its heap stay. With those flags, V8 rejects
 * the compiled code that Node ships for its own modules, and a short command takes a fifth longer.
 */
export function resetV8Flags(): void {
  if (!V8_FLAGS.every((flag) => process.execArgv.includes(flag))) return;
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  // Each flag turns something off, or has a number whose default is 0.
  for (const flag of V8_FLAGS) setFlagsFromString(flag.replace("--no-", "--").replace(/=.*/, "=0"));
}
