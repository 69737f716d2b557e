/** Measures how long a command takes to start and to end, which scripts and probes pay for each call. */
import { run, tool } from "../support/tools.ts";
import { COMMAND_ROW } from "./bars.ts";
import { commandOf } from "./comparison.ts";
import { type Figures, sidesInTurn } from "./figures.ts";

const CALLS = 21;

/** The median leaves out the first call, which fills the cache of compiled code. */
export async function compareCommand(figures: Figures): Promise<void> {
  for (let call = 0; call < CALLS; call++) {
    for (const side of sidesInTurn(call)) {
      const name = figures.names[side];
      const ctl = name === "etcd" ? [tool("etcdctl")] : [...commandOf(name), "ctl"];
      const beganMs = performance.now();
      const { code, stderr } = await run([...ctl, "version"]);
      if (code !== 0) throw new Error(`${ctl.join(" ")} version failed: ${stderr}`);
      figures.note(COMMAND_ROW, side, performance.now() - beganMs);
    }
  }
}
