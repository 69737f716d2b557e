/**
 * Fuzzes all parsers from the command line:
 *   node --max-old-space-size=512 test/model/fuzz/run.ts [--seconds 10] [--seed 1] [--only REGEXP]
 * The process has little
 * memory, so an input that takes much of it ends the run.
 */
import { parseArgs } from "node:util";
import { fuzz } from "./fuzz.ts";
import { TARGETS } from "./targets.ts";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "10" },
    seed: { type: "string", default: "1" },
    only: { type: "string", default: "" },
  },
});
for (const [name, target] of Object.entries(TARGETS)) {
  if (!new RegExp(values.only).test(name)) continue;
  const millisecondsMax = Number(values.seconds) * 1000;
  const options = { seed: Number(values.seed), inputsMax: Infinity, millisecondsMax };
  console.log(`${name.padEnd(30)} ${await fuzz(target, options)} inputs`);
}
