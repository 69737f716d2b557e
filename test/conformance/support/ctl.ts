/** Compares `quorate ctl` with etcdctl: the same script on new clusters must have the same output. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { run as runCtl } from "../../../node/cli/ctl/ctl.ts";
import { type CtlTool, type Step, transcript } from "./script.ts";
import { commandOf } from "../../support/cluster.ts";
import type { Finished } from "../../support/tools.ts";
import { type TwinOptions, differences, withQuorate } from "./twins.ts";

const COMMAND = [...commandOf("quorate"), "ctl"];

/** Runs a command in this process, which is much faster than starting Node for each. */
async function runHere(args: readonly string[], stdin: string): Promise<Finished> {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const [out, err] = [buffer(stdout), buffer(stderr)];
  const code = await runCtl(args, {
    stdin: Readable.from([Buffer.from(stdin)]),
    stdout,
    stderr,
    isTerminal: false,
    environment: process.env,
    signal: new AbortController().signal,
  });
  stdout.end();
  stderr.end();
  return { code, stdout: String(await out), stderr: String(await err) };
}

export const QUORATE_CTL: CtlTool = { command: COMMAND, run: runHere };

/** Removes the log lines and usage texts that etcdctl prints with its errors. */
function told(block: string): string {
  return block
    .replace(/^\{"level":.*\n?/gm, "")
    .replace(/^(?:NAME|Usage):\n[\s\S]*?(?=^Error:|^exit code)/gm, "")
    .replace(/^Run '.*' for usage\.\n?/gm, "")
    .replace(/^(Error: unknown command \S+).*(?:\n\n?(?:Did you mean.*|\t.*))*\n*/gm, "$1\n")
    .replace(/^\n+(?=Error:)/gm, "")
    // Quorate adds a line with a hint.
    .replace(
      /^(Error: .*)\n(?:Did you mean --|Add --help |Use one of |No member has that ).*/gm,
      "$1",
    )
    // Quorate adds the reason.
    .replace(/(context deadline exceeded): no connection to .*/g, "$1")
    .trimEnd();
}

/** Declares a test: both tools have the same output and exit codes for the script. */
export function sameAsEtcdctl(
  claim: string,
  script: readonly Step[],
  options: TwinOptions = {},
): void {
  it(claim, async () => {
    const transcripts: string[][] = [];
    const play = (tool?: CtlTool): Promise<void> =>
      withQuorate(options, async (cluster) => {
        transcripts.push((await transcript(cluster, script, tool)).map(told));
      });
    await play();
    await play(QUORATE_CTL);
    const [expected = [], actual = []] = transcripts;
    assert.ok(expected.length > 0, "etcdctl said something");
    assert.equal(differences(expected, actual, ["etcdctl", "quorate ctl"]), "");
  });
}
