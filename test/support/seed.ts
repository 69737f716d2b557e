/** The seed of all random input, that of fast-check too. The runner derives it from the commit; `SEED=N` repeats a run. */
import { randomInt } from "node:crypto";
import fc from "fast-check";

export const SEED: number = Number(process.env["SEED"] ?? randomInt(1, 2 ** 28));
if (!Number.isSafeInteger(SEED)) throw new Error("SEED must be an integer");

fc.configureGlobal({ seed: SEED });
