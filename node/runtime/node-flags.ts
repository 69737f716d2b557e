/** The flags of Node with which a member runs. The standalone program has them built in. */

/**
 * The young generation would grow to 134 MB by default, most of it unused. More than 8 MiB for a semispace does not
 * increase throughput. Few objects survive in it, so one thread collects it faster than four that wait for a processor.
 *
 * V8 counts new buffers toward the limit of the old generation, even those that the next minor collection frees. With a limit
 * close to a small heap, every few megabytes of values would start a full collection, which took a third of the processor time.
 * Its own attempt to shrink a small heap, eight seconds after the start, would discard the code that was just optimized.
 * By default the heap may also grow to four times its live size, and its garbage holds as much again in buffers.
 *
 * If the first objects of a literal all survive one minor collection, as a batch does that waits for the disk, V8 would allocate
 * all later ones in the old generation. There they keep their buffers until a full collection, which then runs every second.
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
