/**
 * One cluster, one kube-apiserver, and the same Go clients live through all heavy loads, sick members, and changes of leader.
 * The exit code is 1 if anything is lost, if a floor of age-figures.ts is missed, or if a step cannot be taken. Needs root.
 *
 *   npm run bench -- age [--minutes 60] [--output FOLDER] [--a quorate] [--kubernetes newest|oldest]
 *                        [--only REGEXP] [--scale 1] [--lease-seconds 10] [--revision-bits 32]
 *
 * `--output` gets `figures.json`, the logs, and each member's files and metrics at each measurement. The default is a
 * temporary folder. `--a` can be another checkout. `--scale` multiplies the keys, callers, and watchers of the heavy loads.
 * The revision starts just below 2 to the power of `--revision-bits`. `--only` chooses steps, and takes each at least once.
 */
import { mkdirSync, mkdtempDisposableSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { programAt } from "../support/control-plane.ts";
import { Pki } from "../support/tls.ts";
import { tool } from "../support/tools.ts";
import { complaintsOf } from "./age-figures.ts";
import { live } from "./age-life.ts";
import { cycleOf } from "./age-steps.ts";

const { values: options } = parseArgs({
  options: {
    minutes: { type: "string", default: "60" },
    output: { type: "string" },
    only: { type: "string" },
    a: { type: "string", default: "quorate" },
    kubernetes: { type: "string", default: "newest" },
    scale: { type: "string", default: "1" },
    "lease-seconds": { type: "string", default: "10" },
    "revision-bits": { type: "string", default: "32" },
  },
});

function positive(name: "minutes" | "scale" | "lease-seconds" | "revision-bits"): number {
  const value = Number(options[name]);
  if (!(value > 0)) throw new Error(`--${name} must be a positive number`);
  return value;
}

/** Returns the complaints. */
async function judge(): Promise<string[]> {
  const { kubernetes, a: side } = options;
  if (kubernetes !== "newest" && kubernetes !== "oldest")
    return ["--kubernetes must be newest or oldest"];
  const plan = {
    ...cycleOf(options.only),
    minutes: positive("minutes"),
    scale: positive("scale"),
    leaseSeconds: positive("lease-seconds"),
    revisionLimit: 2 ** positive("revision-bits"),
  };
  const apiServer = tool(programAt(kubernetes, "kube-apiserver"));
  const output = options.output ?? mkdtempSync(join(tmpdir(), "age-"));
  mkdirSync(output, { recursive: true });
  console.log(`${side} grows old under ${apiServer}. The figures and logs are in ${output}.`);
  // Ctrl-C also ends the members and the clients. This process stays, to remove the files and the control groups.
  const interruption = new AbortController();
  process.on("SIGINT", () => interruption.abort());
  using folder = mkdtempDisposableSync(join(tmpdir(), "age-tls-"));
  const tls = new Pki(folder.path);
  const { signal } = interruption;
  return complaintsOf(await live({ ...plan, side, kubernetes, output, tls, signal }));
}

for (const complaint of await judge()) {
  console.error(complaint);
  process.exitCode = 1;
}
