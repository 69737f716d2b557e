/** The process of `quorate-operator transfer`, which runs in the Jobs of backups and restores. */
import { runTransfer } from "./transfer.ts";

/** `args`: the arguments after "transfer". Ends the process. */
export async function main(args: readonly string[]): Promise<void> {
  const abort = new AbortController();
  // Only the first signal is handled: a second one ends the process as usual.
  for (const name of ["SIGINT", "SIGTERM"] as const)
    process.once(name, () => abort.abort(new Error(`received ${name}`)));
  const code = await runTransfer(args, {
    print: (line) => void process.stdout.write(`${line}\n`),
    log: (line) => void process.stderr.write(`${line}\n`),
    signal: abort.signal,
    now: () => Date.now(),
  });
  process.exit(code);
}
