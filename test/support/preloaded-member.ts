/** For modules that are preloaded into a member. A test talks to them through files named after its data directory. */
const FLAG = "--data-dir=";

/** Undefined in another program. */
export const DATA_DIR = process.argv.find((word) => word.startsWith(FLAG))?.slice(FLAG.length);
