/**
 * Failures of nodes. QUORATE_E2E_NODES names a program that is called with `kill|up|cut|join INDEX`, such as
 * test/support/cluster/node; without it, the tests that need it are skipped. Nodes are named `node1`, `node2` and so on.
 */
import { run } from "../../support/tools.ts";

const PROGRAM = process.env["QUORATE_E2E_NODES"];
/** Why tests of failing nodes are skipped; false if they can run. */
export const NO_NODES: string | false =
  PROGRAM === undefined ? "QUORATE_E2E_NODES names no program that kills and cuts nodes" : false;

/**
 * `kill`: stops the node as a power failure would; `up`: starts it again; `cut`: disconnects its network; `join`: reconnects it.
 */
export async function harm(verb: "kill" | "up" | "cut" | "join", node: string): Promise<void> {
  const index = node.replace(/^node/, "");
  const { code, stderr } = await run([PROGRAM ?? "", verb, index], { timeoutMs: 120_000 });
  if (code !== 0) throw new Error(`${verb} ${node}: ${stderr}`);
}
