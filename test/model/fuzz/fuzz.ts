/** Gives one parser many changed inputs. */
import { Prng } from "../../../src/base/prng.ts";
import { mutate } from "./mutate.ts";
import type { Target } from "./targets.ts";

/** The processor time that one input may take. Unlike the elapsed time, it does not depend on what else the machine does. */
const INPUT_MS_MAX = 2_000;

export interface FuzzOptions {
  readonly seed: number;
  readonly inputsMax: number;
  readonly millisecondsMax: number;
}

/** Returns the number of inputs. Throws an error that contains the input, in base64, if the parser fails. */
export async function fuzz(target: Target, options: FuzzOptions): Promise<number> {
  const random = new Prng(options.seed);
  const samples = await target.samples();
  for (const sample of samples) await target.parse(Buffer.from(sample));
  const began = performance.now();
  let count = 0;
  for (; count < options.inputsMax; count++) {
    if (performance.now() - began > options.millisecondsMax) break;
    const input = mutate(random, samples);
    const kept = Buffer.from(input);
    const before = process.cpuUsage();
    try {
      await target.parse(input);
    } catch (error) {
      if (target.errors.some((type) => error instanceof type)) continue;
      throw new Error(`seed ${options.seed}, input ${count}: ${kept.toString("base64")}`, {
        cause: error,
      });
    }
    const { user, system } = process.cpuUsage(before);
    const tookMs = (user + system) / 1000;
    if (tookMs > INPUT_MS_MAX) {
      throw new Error(`${tookMs.toFixed(0)} ms for input ${count}: ${kept.toString("base64")}`);
    }
  }
  return count;
}
