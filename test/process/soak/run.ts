/** `node test/process/soak/run.ts [--records N] [--seed N]`. A run that fails keeps its store. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";

import { Soak } from "./store.ts";

const { values } = parseArgs({
  options: {
    records: { type: "string", default: "20000000" },
    seed: { type: "string", default: "1" },
  },
});
const [records, seed] = [Number(values.records), Number(values.seed)];
if (![records, seed].every((number) => Number.isSafeInteger(number) && number > 0))
  throw new Error("--records and --seed must be positive integers");
const directory = mkdtempSync(join(tmpdir(), "quorate-soak-"));
console.log(`seed ${seed}, store in ${directory}`);
const soak = new Soak(directory, seed);
await soak.run(records, () => {
  const { user, system } = process.cpuUsage();
  const times = {
    seconds: Math.round(process.uptime()),
    cpuSeconds: Math.round((user + system) / 1e6),
  };
  console.log(JSON.stringify({ ...soak.counts, ...times }));
});
rmSync(directory, { recursive: true });
